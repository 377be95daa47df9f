using System.Buffers;
using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// Prints a geometry or geography as PostGIS does, in extended well-known binary (EWKB). Both forms have the same
/// bytes for coordinates. See liblwgeom/gserialized.txt of PostGIS for the two versions of the stored form.
/// </summary>
internal ref struct GeometryPrinter
{
    const int HasZ = 0x01;
    const int HasM = 0x02;
    const int HasBox = 0x04;
    const int IsGeodetic = 0x08;

    /// <summary>Two flags: the second version, and its further flags.</summary>
    const int IsExtended = 0x50;
    const int DepthMax = 200;

    readonly ArrayBufferWriter<byte> _output = new();
    readonly int _flags;
    ReadOnlySpan<byte> _rest;

    GeometryPrinter(int flags, ReadOnlySpan<byte> content)
    {
        _flags = flags;
        _rest = content;
    }

    readonly int Dimensions => 2 + int.PopCount(_flags & (HasZ | HasM));

    public static string Print(ReadOnlySpan<byte> value)
    {
        // The reference system has 21 bits, with a sign.
        var (system, flags) = (ReadInt32BigEndian(value) << 3 >> 11, value[3]);
        var printer = new GeometryPrinter(flags, value[4..]);
        if ((flags & IsExtended) == IsExtended)
            printer.Take(sizeof(ulong));
        if ((flags & HasBox) != 0)
            printer.Take(2 * sizeof(float) * ((flags & IsGeodetic) != 0 ? 3 : printer.Dimensions));
        printer.AddShape(Math.Max(system, 0), 0);
        return Convert.ToHexString(printer._output.WrittenSpan);
    }

    void AddShape(int system, int depth)
    {
        var (shape, count) = ((Shape)ReadInt32LittleEndian(Take(4)), ReadInt32LittleEndian(Take(4)));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(depth, DepthMax);
        AddHeader(shape, system);
        switch (shape)
        {
            case Shape.Point when count == 0:
                // The coordinates of an empty point are NaN.
                for (var i = 0; i < Dimensions; i++)
                    _output.Write<byte>([0, 0, 0, 0, 0, 0, 0xF8, 0x7F]);
                break;
            case Shape.Point:
                _output.Write(Take(Dimensions * sizeof(double)));
                break;
            case Shape.Triangle when count > 0:
                Add(1);
                AddPoints(count);
                break;
            case Shape.Line or Shape.Arcs:
                AddPoints(count);
                break;
            case Shape.Polygon:
                var sizes = Take(StoredValue.Align(checked(4 * count), 8));
                Add(count);
                for (var ring = 0; ring < count; ring++)
                    AddPoints(ReadInt32LittleEndian(sizes[(4 * ring)..]));
                break;
            default:
                Add(count);
                for (var i = 0; i < count; i++)
                    AddShape(0, depth + 1);
                break;
        }
    }

    readonly void AddHeader(Shape shape, int system)
    {
        const byte LittleEndian = 1;
        var number = shape switch
        {
            >= Shape.Point and < Shape.Polyhedron => (int)shape,
            Shape.Polyhedron => 15,
            Shape.Triangles => 16,
            Shape.Triangle => 17,
            _ => throw new ArgumentOutOfRangeException(nameof(shape)),
        };
        _output.Write<byte>([LittleEndian]);
        // The three highest bits announce Z, M and the reference system.
        Add(number | Math.Sign(_flags & HasZ) << 31 | Math.Sign(_flags & HasM) << 30 | Math.Sign(system) << 29);
        if (system != 0)
            Add(system);
    }

    void AddPoints(int count)
    {
        Add(count);
        _output.Write(Take(checked(count * Dimensions * sizeof(double))));
    }

    readonly void Add(int number)
    {
        WriteInt32LittleEndian(_output.GetSpan(sizeof(int)), number);
        _output.Advance(sizeof(int));
    }

    ReadOnlySpan<byte> Take(int count)
    {
        var taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }

    /// <summary>The stored numbers of shapes. Those in between are collections.</summary>
    enum Shape
    {
        Point = 1,
        Line = 2,
        Polygon = 3,
        Arcs = 8,
        Polyhedron = 13,
        Triangle = 14,
        Triangles = 15,
    }
}
