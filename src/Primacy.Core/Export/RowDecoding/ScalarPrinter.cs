using System.Globalization;
using System.Text;
using static System.Buffers.Binary.BinaryPrimitives;
using static System.FormattableString;

namespace Primacy.Export.RowDecoding;

/// <summary>Prints the built-in types whose text does not depend on the database.</summary>
internal static class ScalarPrinter
{
    const int PointBytes = 2 * sizeof(double);

    /// <summary>Returns null for another type.</summary>
    public static string? Print(StoredType type, ReadOnlySpan<byte> value) =>
        type.Output switch
        {
            "boolout" => value[0] == 0 ? "f" : "t",
            "int2out" => Invariant($"{ReadInt16LittleEndian(value)}"),
            "int4out" => Invariant($"{ReadInt32LittleEndian(value)}"),
            "int8out" => Invariant($"{ReadInt64LittleEndian(value)}"),
            "oidout" or "xidout" or "cidout" => Invariant($"{ReadUInt32LittleEndian(value)}"),
            "float4out" => Invariant($"{ReadSingleLittleEndian(value)}"),
            "float8out" => Invariant($"{ReadDoubleLittleEndian(value)}"),
            "numeric_out" => PrintNumeric(value),
            "xid8out" => Invariant($"{ReadUInt64LittleEndian(value)}"),
            "pg_lsn_out" => Invariant($"{ReadUInt32LittleEndian(value[4..]):X}/{ReadUInt32LittleEndian(value):X}"),
            "byteaout" => PrintBytes(value),
            "uuid_out" => new Guid(value, bigEndian: true).ToString(),
            "inet_out" or "cidr_out" => PrintAddress(value),
            "macaddr_out" or "macaddr8_out" => string.Join(':', value.ToArray().Select(one => Invariant($"{one:x2}"))),
            "bit_out" or "varbit_out" => PrintBits(value),
            _ => TimePrinter.Print(type, value) ?? PrintShape(type, value),
        };

    public static string PrintBytes(ReadOnlySpan<byte> value) => $"\\x{Convert.ToHexStringLower(value)}";

    /// <summary>Digits have the base 10,000. The weight is the exponent of the first one.</summary>
    public static string PrintNumeric(ReadOnlySpan<byte> value)
    {
        int header = ReadUInt16LittleEndian(value);
        if (header >= 0xC000)
            return header == 0xC000 ? "NaN" : $"{(header == 0xF000 ? "-" : "")}Infinity";
        var isShort = header >= 0x8000;
        var (isNegative, scale, weight) = isShort
            ? ((header & 0x2000) != 0, header >> 7 & 0x3F, (header & 0x3F) - (header & 0x40))
            : (header >= 0x4000, header & 0x3FFF, ReadInt16LittleEndian(value[2..]));
        var digits = value[(isShort ? 2 : 4)..];
        var text = new StringBuilder();
        for (var exponent = Math.Max(weight, 0); exponent * 4 > -scale - 4; exponent--)
        {
            var at = (weight - exponent) * 2;
            var digit = at >= 0 && at < digits.Length ? ReadInt16LittleEndian(digits[at..]) : 0;
            text.Append(digit.ToString(text.Length == 0 ? "0" : "0000", CultureInfo.InvariantCulture));
        }
        var point = text.Length - StoredValue.Align(scale, 4);
        return $"{(isNegative ? "-" : "")}{text.ToString(0, point)}.{text.ToString(point, scale)}".TrimEnd('.');
    }

    /// <summary>The family and the length of the prefix precede the address.</summary>
    static string PrintAddress(ReadOnlySpan<byte> value)
    {
        var bytes = value[2..].ToArray();
        var address =
            bytes.Length == 4
                ? string.Join('.', bytes)
                : string.Join(':', bytes.Chunk(2).Select(Convert.ToHexStringLower));
        return value[1] == 8 * bytes.Length ? address : Invariant($"{address}/{value[1]}");
    }

    static string PrintBits(ReadOnlySpan<byte> value) =>
        string.Concat(value[4..].ToArray().Select(bits => Invariant($"{bits:B8}")))[..ReadInt32LittleEndian(value)];

    /// <summary>See utils/geo_decls.h of PostgreSQL. A path begins with a flag, and a polygon with a box.</summary>
    static string? PrintShape(StoredType type, ReadOnlySpan<byte> value) =>
        type.Output switch
        {
            "point_out" or "box_out" => PrintPoints(value),
            "lseg_out" => $"[{PrintPoints(value)}]",
            "path_out" when ReadInt32LittleEndian(value[4..]) == 0 => $"[{PrintPoints(value[12..])}]",
            "path_out" => $"({PrintPoints(value[12..])})",
            "poly_out" => $"({PrintPoints(value[(4 + 2 * PointBytes)..])})",
            "circle_out" => $"<{PrintPoints(value[..PointBytes])},{PrintDouble(value[PointBytes..])}>",
            "line_out" => $"{{{PrintDouble(value)},{PrintDouble(value[8..])},{PrintDouble(value[16..])}}}",
            _ => null,
        };

    static string PrintPoints(ReadOnlySpan<byte> points) =>
        string.Join(
            ',',
            points.ToArray().Chunk(PointBytes).Select(one => $"({PrintDouble(one)},{PrintDouble(one.AsSpan(8))})")
        );

    static string PrintDouble(ReadOnlySpan<byte> value) => Invariant($"{ReadDoubleLittleEndian(value)}");
}
