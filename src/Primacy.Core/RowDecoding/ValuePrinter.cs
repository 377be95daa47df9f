using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using static System.Buffers.Binary.BinaryPrimitives;
using static System.FormattableString;

namespace Primacy.RowDecoding;

/// <summary>Prints stored values as text that PostgreSQL reads as the same values.</summary>
/// <param name="types">The types that arrays may consist of, by their OIDs.</param>
/// <param name="labels">The labels of all enums, by their OIDs.</param>
/// <param name="isUtf8">False for a database in another encoding, of which only ASCII is printed.</param>
internal sealed class ValuePrinter(Dictionary<uint, StoredType> types, Dictionary<uint, string> labels, bool isUtf8)
{
    const long MicrosecondsPerDay = 86_400_000_000;
    const int JsonDepthMax = 200;
    const int DimensionsMax = 6;

    static readonly DateTime Epoch = new(2000, 1, 1, 0, 0, 0, DateTimeKind.Utc);
    static readonly StoredType Numeric = new("numeric_out", -1, 4);

    /// <summary>Forgets a label whose OID another server may have given to another label.</summary>
    public void ForgetLabel(uint oid) => labels.Remove(oid);

    /// <summary>Prints a value of a row; null if it is not supported or malformed, or a chunk is missing.</summary>
    /// <inheritdoc cref="StoredValue.Fetch"/>
    public string? PrintStored(StoredType type, ReadOnlySpan<byte> value, Func<uint, uint, int, byte[]?> findChunk)
    {
        try
        {
            if (type.Length >= 0)
                return Print(type, value);
            if (!StoredValue.IsPointer(value))
                return Print(type, StoredValue.Unpack(value));
            return StoredValue.Fetch(value, findChunk) is { } content ? Print(type, content) : null;
        }
        catch (Exception fault) when (MalformedData.HasCaused(fault))
        {
            return null;
        }
    }

    /// <summary>Prints the content of a value; null if its type or its range is not supported.</summary>
    public string? Print(StoredType type, ReadOnlySpan<byte> value) =>
        type.Output switch
        {
            "boolout" => value[0] == 0 ? "f" : "t",
            "int2out" => Invariant($"{ReadInt16LittleEndian(value)}"),
            "int4out" => Invariant($"{ReadInt32LittleEndian(value)}"),
            "int8out" => Invariant($"{ReadInt64LittleEndian(value)}"),
            "oidout" => Invariant($"{ReadUInt32LittleEndian(value)}"),
            "float4out" => Invariant($"{ReadSingleLittleEndian(value)}"),
            "float8out" => Invariant($"{ReadDoubleLittleEndian(value)}"),
            "numeric_out" => PrintNumeric(value),
            "textout" or "varcharout" or "bpcharout" or "json_out" or "xml_out" => PrintText(value),
            "nameout" => PrintText(value.TrimEnd((byte)0)),
            "byteaout" => PrintBytes(value),
            "uuid_out" => new Guid(value, bigEndian: true).ToString(),
            "enum_out" => labels.GetValueOrDefault(ReadUInt32LittleEndian(value)),
            "jsonb_out" => PrintJson(value),
            "array_out" => PrintArray(value),
            "inet_out" or "cidr_out" => PrintAddress(value),
            "bit_out" or "varbit_out" => PrintBits(value),
            "point_out" => Invariant($"({ReadDoubleLittleEndian(value)},{ReadDoubleLittleEndian(value[8..])})"),
            "tsvectorout" => PrintLexemes(value),
            _ => PrintTime(type, value),
        };

    public static string PrintBytes(ReadOnlySpan<byte> value) => $"\\x{Convert.ToHexStringLower(value)}";

    public static string? PrintTimestamp(long microseconds, string zone = "+00") =>
        microseconds switch
        {
            long.MinValue => "-infinity",
            long.MaxValue => "infinity",
            // The years 1 to 9999.
            < -730_119 * MicrosecondsPerDay or >= 2_921_940 * MicrosecondsPerDay => null,
            _ => PrintTimestamp(Epoch.AddTicks(microseconds * TimeSpan.TicksPerMicrosecond), zone),
        };

    /// <summary>Every exported row has one, and a custom format takes several times as long.</summary>
    static string PrintTimestamp(DateTime time, string zone)
    {
        var text = time.ToString("O", CultureInfo.InvariantCulture).AsSpan();
        return string.Concat(text[..10], " ", text[11..26].TrimEnd('0').TrimEnd('.'), zone);
    }

    static string? PrintTime(StoredType type, ReadOnlySpan<byte> value) =>
        type.Output switch
        {
            "date_out" => PrintTimestamp(
                ReadInt32LittleEndian(value) switch
                {
                    int.MinValue => long.MinValue,
                    int.MaxValue => long.MaxValue,
                    var days => Math.Clamp(days, -3_000_000, 3_000_000) * MicrosecondsPerDay,
                }
            )
                ?.Split(' ')[0],
            "timestamp_out" => PrintTimestamp(ReadInt64LittleEndian(value), zone: ""),
            "timestamptz_out" => PrintTimestamp(ReadInt64LittleEndian(value)),
            "time_out" => PrintClock(ReadInt64LittleEndian(value)),
            "timetz_out" when ReadInt32LittleEndian(value[8..]) is var west =>
                $"{PrintClock(ReadInt64LittleEndian(value))}{(west > 0 ? '-' : '+')}{PrintClock(Math.Abs(west) * 1_000_000L)}",
            "interval_out" when ReadInt64LittleEndian(value) is not (long.MinValue or long.MaxValue) and var time =>
                Invariant($"{ReadInt32LittleEndian(value[12..])} mons {ReadInt32LittleEndian(value[8..])} days ")
                    + $"{(time < 0 ? '-' : '+')}{PrintClock(Math.Abs(time))}",
            _ => null,
        };

    static string PrintClock(long microseconds)
    {
        var (minutes, rest) = Math.DivRem(microseconds, 60_000_000);
        return Invariant($"{minutes / 60:00}:{minutes % 60:00}:{rest / 1_000_000m:00.######}");
    }

    string? PrintText(ReadOnlySpan<byte> value) =>
        isUtf8 || Ascii.IsValid(value) ? Encoding.UTF8.GetString(value) : null;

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

    /// <summary>See tsearch/ts_type.h of PostgreSQL. The positions of a lexeme follow its text.</summary>
    string? PrintLexemes(ReadOnlySpan<byte> value)
    {
        var (count, text) = (ReadInt32LittleEndian(value), new StringBuilder());
        var data = value[(4 + 4 * count)..];
        for (var i = 0; i < count; i++)
        {
            var entry = ReadInt32LittleEndian(value[(4 + 4 * i)..]);
            var (hasPositions, length, start) = ((entry & 1) != 0, entry >> 1 & 0x7FF, entry >>> 12);
            if (PrintText(data.Slice(start, length)) is not { } lexeme)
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

    /// <summary>Digits have the base 10,000. The weight is the exponent of the first one.</summary>
    static string PrintNumeric(ReadOnlySpan<byte> value)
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

    /// <summary>See utils/array.h of PostgreSQL. Alignment counts from the header, which was removed.</summary>
    string? PrintArray(ReadOnlySpan<byte> content)
    {
        ReadOnlySpan<byte> array = [.. new byte[StoredValue.HeaderBytes], .. content];
        var (dimensions, dataAt) = (ReadInt32LittleEndian(array[4..]), ReadInt32LittleEndian(array[8..]));
        if (dimensions > DimensionsMax || !types.TryGetValue(ReadUInt32LittleEndian(array[12..]), out var type))
            return null;
        var (sizes, bounds, nullsAt) = (new int[dimensions], new StringBuilder(), 16 + 8 * dimensions);
        var (count, hasBounds) = (Math.Sign(dimensions), false);
        for (var i = 0; i < dimensions; i++)
        {
            sizes[i] = ReadInt32LittleEndian(array[(16 + 4 * i)..]);
            count = checked(count * sizes[i]);
            var first = ReadInt32LittleEndian(array[(16 + 4 * (dimensions + i))..]);
            bounds.Append(CultureInfo.InvariantCulture, $"[{first}:{first + sizes[i] - 1}]");
            hasBounds |= first != 1;
        }
        var (items, offset) = (new List<string>(), dataAt == 0 ? nullsAt : dataAt);
        for (var i = 0; i < count; i++)
        {
            if (dataAt != 0 && (array[nullsAt + i / 8] >> i % 8 & 1) == 0)
            {
                items.Add("NULL");
                continue;
            }
            var item = StoredValue.Take(array, ref offset, type);
            if (Print(type, type.Length < 0 ? StoredValue.Unpack(item) : item) is not { } text)
                return null;
            text = text.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal);
            items.Add($"\"{text}\"");
        }
        for (var i = dimensions - 1; i >= 0; i--)
            items = [.. items.Chunk(sizes[i]).Select(some => $"{{{string.Join(',', some)}}}")];
        return $"{(hasBounds ? $"{bounds}=" : "")}{items.SingleOrDefault("{}")}";
    }

    string? PrintJson(ReadOnlySpan<byte> value)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(buffer, new() { MaxDepth = JsonDepthMax + 1 }))
        {
            if (!TryWriteContainer(json, value))
                return null;
        }
        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    /// <summary>See utils/jsonb.h of PostgreSQL. An object has all keys first, and then all values.</summary>
    bool TryWriteContainer(Utf8JsonWriter json, ReadOnlySpan<byte> container)
    {
        const uint Count = 0x0FFFFFFF;
        var header = ReadUInt32LittleEndian(container);
        var (count, isScalar, isObject) = ((int)(header & Count), (header >> 28 & 1) != 0, (header >> 29 & 1) != 0);
        if (count > container.Length)
            return false;
        var entries = new (uint Kind, int Start, int End)[isObject ? 2 * count : count];
        var data = container[(4 + 4 * entries.Length)..];
        for (var (i, start) = (0, 0); i < entries.Length; start = entries[i++].End)
        {
            var entry = ReadUInt32LittleEndian(container[(4 + 4 * i)..]);
            entries[i] = (entry >> 28 & 7, start, (int)(entry & Count) + (entry >> 31 == 0 ? start : 0));
        }
        if (isScalar)
            return TryWriteEntry(json, data, entries[0]);
        if (isObject)
            json.WriteStartObject();
        else
            json.WriteStartArray();
        for (var i = 0; i < count; i++)
        {
            if ((isObject ? PrintText(data[entries[i].Start..entries[i].End]) : "") is not { } key)
                return false;
            if (isObject)
                json.WritePropertyName(key);
            if (!TryWriteEntry(json, data, entries[isObject ? count + i : i]))
                return false;
        }
        if (isObject)
            json.WriteEndObject();
        else
            json.WriteEndArray();
        return true;
    }

    bool TryWriteEntry(Utf8JsonWriter json, ReadOnlySpan<byte> data, (uint Kind, int Start, int End) entry)
    {
        var aligned = StoredValue.Align(entry.Start, 4);
        switch (entry.Kind)
        {
            case 0 when PrintText(data[entry.Start..entry.End]) is { } text:
                json.WriteStringValue(text);
                return true;
            case 1:
                json.WriteRawValue(PrintNumeric(StoredValue.Unpack(StoredValue.Take(data, ref aligned, Numeric))));
                return true;
            case 2 or 3:
                json.WriteBooleanValue(entry.Kind == 3);
                return true;
            case 4:
                json.WriteNullValue();
                return true;
            default:
                return entry.Kind == 5
                    && json.CurrentDepth < JsonDepthMax
                    && TryWriteContainer(json, data[aligned..entry.End]);
        }
    }
}
