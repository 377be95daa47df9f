using System.Text;
using static System.Buffers.Binary.BinaryPrimitives;
using static System.FormattableString;

namespace Primacy.Export.RowDecoding;

/// <summary>Prints the stored values of a database as text that PostgreSQL reads as the same values.</summary>
/// <param name="bytesMax">The size of the largest value that is printed, without compression.</param>
internal sealed class ValuePrinter(TypeCatalog types, int bytesMax)
{
    const int DimensionsMax = 6;
    const int DepthMax = 32;

    readonly ExtensionPrinter _extensions = new(types.Encoding, 2 * bytesMax);
    readonly Dictionary<uint, string?> _definedLabels = [];
    readonly HashSet<uint> _alteredRelations = [];
    readonly HashSet<uint> _compositeRelations = [.. types.Composites.Values.Select(type => type.Relation)];

    public int BytesMax => bytesMax;

    /// <summary>Forgets a label whose OID another server may have given to another label.</summary>
    public void ForgetLabel(uint oid) => types.Labels.Remove(oid);

    /// <summary>Sets a label as the decoded side has it; null if it must not be printed.</summary>
    public void DefineLabel(uint oid, string? label) => _definedLabels[oid] = label;

    public void DefineElement(uint oid, StoredType type) => types.Elements[oid] = type;

    /// <summary>Forgets a range or composite type whose OID another server has given to another type.</summary>
    public void ForgetType(uint oid)
    {
        types.Bounds.Remove(oid);
        types.Composites.Remove(oid);
    }

    /// <summary>Forgets a composite type that has other fields on another server.</summary>
    public void ForgetFields(uint relation)
    {
        if (_compositeRelations.Contains(relation))
            _alteredRelations.Add(relation);
    }

    /// <summary>Prints a value of a row; null if it is unsupported, malformed or too large, or lacks a chunk.</summary>
    /// <inheritdoc cref="StoredValue.Fetch"/>
    public string? PrintStored(StoredType type, ReadOnlySpan<byte> value, Func<uint, uint, int, byte[]?> findChunk)
    {
        try
        {
            if (type.Length >= 0 || !StoredValue.IsPointer(value))
                return PrintInline(type, value, 0);
            return StoredValue.Measure(value) <= bytesMax && StoredValue.Fetch(value, findChunk) is { } content
                ? Print(type, content, 0)
                : null;
        }
        catch (Exception fault) when (MalformedData.HasCaused(fault))
        {
            return null;
        }
    }

    /// <summary>Prints the only element of an array such as attmissingval; null if that fails.</summary>
    public string? PrintOnlyElement(StoredType type, ReadOnlySpan<byte> array)
    {
        try
        {
            var offset = 0;
            var elements = StoredValue.Unpack(array)[StoredValue.FirstElementAt..];
            return PrintInline(type, StoredValue.Take(elements, ref offset, type), 0);
        }
        catch (Exception fault) when (MalformedData.HasCaused(fault))
        {
            return null;
        }
    }

    string? PrintLabel(uint oid) =>
        _definedLabels.TryGetValue(oid, out var label) ? label : types.Labels.GetValueOrDefault(oid);

    ValueText Begin(string start) => new ValueText(2 * bytesMax).Add(start);

    string? PrintInline(StoredType type, ReadOnlySpan<byte> value, int depth)
    {
        if (type.Length >= 0)
            return Print(type, value, depth);
        return depth < DepthMax && !StoredValue.IsPointer(value) && StoredValue.Measure(value) <= bytesMax
            ? Print(type, StoredValue.Unpack(value), depth + 1)
            : null;
    }

    string? Print(StoredType type, ReadOnlySpan<byte> value, int depth) =>
        type.Output switch
        {
            "textout" or "varcharout" or "bpcharout" or "json_out" or "xml_out" => types.Encoding.Decode(value),
            "nameout" => types.Encoding.Decode(value.TrimEnd((byte)0)),
            "charout" => PrintChar(value[0]),
            "cash_out" => PrintMoney(ReadInt64LittleEndian(value)),
            "enum_out" => PrintLabel(ReadUInt32LittleEndian(value)),
            "jsonb_out" => new JsonbPrinter(types.Encoding, Begin("")).Print(value),
            "tsvectorout" => PrintLexemes(value),
            "array_out" => PrintArray(value, depth),
            "range_out" => PrintRange(value, depth),
            "multirange_out" => PrintRanges(value, depth),
            "record_out" => PrintComposite(value, depth),
            _ => ScalarPrinter.Print(type, value) ?? _extensions.Print(type, value),
        };

    string? PrintChar(byte value) =>
        value switch
        {
            0 => "",
            < 0x80 => $"{(char)value}",
            _ => types.HasOctalChars ? $"\\{Convert.ToString(value, 8)}" : null,
        };

    string PrintMoney(long amount)
    {
        var (scale, point) = types.Money;
        var digits = Invariant($"{amount}").TrimStart('-').PadLeft(scale + 1, '0');
        return $"{(amount < 0 ? "-" : "")}{digits[..^scale]}{point}{digits[^scale..]}";
    }

    /// <summary>See tsearch/ts_type.h of PostgreSQL. The positions of a lexeme follow its text.</summary>
    string? PrintLexemes(ReadOnlySpan<byte> value)
    {
        var (count, text) = (ReadInt32LittleEndian(value), new StringBuilder());
        var data = value[(4 + 4 * count)..];
        for (var i = 0; i < count; i++)
        {
            var entry = ReadInt32LittleEndian(value[(4 + 4 * i)..]);
            var (hasPositions, length, start) = ((entry & 1) != 0, entry >> 1 & 0x7FF, entry >>> 12);
            if (types.Encoding.Decode(data.Slice(start, length)) is not { } lexeme)
                return null;
            lexeme = lexeme
                .Replace("\\", "\\\\", StringComparison.Ordinal)
                .Replace("'", "''", StringComparison.Ordinal);
            text.Append(i == 0 ? "'" : " '").Append(lexeme).Append('\'');
            var at = StoredValue.Align(start + length, sizeof(ushort));
            for (var n = 1; hasPositions && n <= ReadUInt16LittleEndian(data[at..]); n++)
            {
                var position = ReadUInt16LittleEndian(data[(at + n * sizeof(ushort))..]);
                text.Append(n == 1 ? ':' : ',').Append(position & 0x3FFF).Append("DCBA"[position >> 14]);
            }
        }
        return text.ToString();
    }

    /// <summary>See utils/array.h of PostgreSQL. Alignment counts from the header, which was removed.</summary>
    string? PrintArray(ReadOnlySpan<byte> content, int depth)
    {
        ReadOnlySpan<byte> array = [.. new byte[StoredValue.HeaderBytes], .. content];
        var (dimensions, dataAt) = (ReadInt32LittleEndian(array[4..]), ReadInt32LittleEndian(array[8..]));
        if (dimensions == 0)
            return "{}";
        if (
            dimensions > DimensionsMax
            || !types.Elements.TryGetValue(ReadUInt32LittleEndian(array[12..]), out var type)
        )
            return null;
        var (strides, bounds) = ReadDimensions(array[16..], dimensions);
        var (text, nullsAt) = (Begin(bounds), 16 + 8 * dimensions);
        for (var (i, offset) = (0, dataAt == 0 ? nullsAt : dataAt); i < strides[0]; i++)
        {
            text.Separate(i, type.Delimiter).Add(Braces('{', i));
            if (dataAt != 0 && (array[nullsAt + i / 8] >> i % 8 & 1) == 0)
                text.Add("NULL");
            else
                text.Quote(PrintInline(type, StoredValue.Take(array, ref offset, type), depth));
            text.Add(Braces('}', i + 1));
        }
        return text.ToString();

        string Braces(char brace, int index) => new(brace, strides.Count(stride => index % stride == 0));
    }

    /// <summary>Returns the number of elements within the braces of each level, and the bounds if needed.</summary>
    static (int[] Strides, string Bounds) ReadDimensions(ReadOnlySpan<byte> header, int dimensions)
    {
        var (strides, bounds, hasBounds) = (new int[dimensions], "=", false);
        for (var (i, count) = (dimensions - 1, 1); i >= 0; i--)
        {
            var size = ReadInt32LittleEndian(header[(4 * i)..]);
            var first = ReadInt32LittleEndian(header[(4 * (dimensions + i))..]);
            strides[i] = count = checked(count * size);
            bounds = Invariant($"[{first}:{first + size - 1}]{bounds}");
            hasBounds |= first != 1;
        }
        return (strides, hasBounds ? bounds : "");
    }

    /// <summary>See utils/rangetypes.h of PostgreSQL. The bounds are between the type and the flags.</summary>
    string? PrintRange(ReadOnlySpan<byte> content, int depth)
    {
        var offset = 0;
        return types.Bounds.TryGetValue(ReadUInt32LittleEndian(content), out var type)
            ? PrintBounds(type, (RangeParts)content[^1], content[4..^1], ref offset, depth)
            : null;
    }

    /// <summary>
    /// A multirange has its type, the number of ranges, the offsets of all but the first, all flags, and all bounds.
    /// </summary>
    string? PrintRanges(ReadOnlySpan<byte> content, int depth)
    {
        if (!types.Bounds.TryGetValue(ReadUInt32LittleEndian(content), out var type))
            return null;
        var data = content[4..];
        var (count, text) = (ReadInt32LittleEndian(data), Begin("{"));
        var flags = data.Slice(4 * count, count);
        for (var (i, offset) = (0, 4 * count + flags.Length); i < count; i++)
        {
            offset = StoredValue.Align(offset, type.Alignment);
            text.Separate(i).Add(PrintBounds(type, (RangeParts)flags[i], data, ref offset, depth));
        }
        return text.Add("}").ToString();
    }

    string PrintBounds(StoredType type, RangeParts parts, ReadOnlySpan<byte> data, ref int offset, int depth)
    {
        if (parts.HasFlag(RangeParts.Empty))
            return "empty";
        var text = Begin(parts.HasFlag(RangeParts.IncludesLower) ? "[" : "(");
        if (!parts.HasFlag(RangeParts.NoLower))
            text.Quote(PrintInline(type, StoredValue.Take(data, ref offset, type), depth));
        text.Add(",");
        if (!parts.HasFlag(RangeParts.NoUpper))
            text.Quote(PrintInline(type, StoredValue.Take(data, ref offset, type), depth));
        return text.Add(parts.HasFlag(RangeParts.IncludesUpper) ? "]" : ")").ToString();
    }

    /// <summary>A composite is stored like a row, with its type in the header. It lacks newer fields.</summary>
    string? PrintComposite(ReadOnlySpan<byte> content, int depth)
    {
        const int RowAt = 14;
        if (!types.Composites.TryGetValue(ReadUInt32LittleEndian(content[4..]), out var type))
            return null;
        var row = content[RowAt..].ToArray();
        var count = StoredRow.CountColumns(row);
        if (count < type.StoredMin || count > type.Fields.Count || _alteredRelations.Contains(type.Relation))
            return null;
        var (values, text) = (StoredRow.Split(row, type.Fields.Select(field => field.Type)), Begin("("));
        foreach (var (i, (stored, field)) in type.Fields.Index().Where(one => !one.Item.IsDropped).Index())
        {
            text.Separate(i);
            if (stored < count && !values[stored].IsEmpty)
                text.Quote(PrintInline(field.Type, values[stored].Span, depth));
        }
        return text.Add(")").ToString();
    }

    [Flags]
    enum RangeParts
    {
        Empty = 0x01,
        IncludesLower = 0x02,
        IncludesUpper = 0x04,
        NoLower = 0x08,
        NoUpper = 0x10,
    }
}
