using System.Globalization;

namespace Primacy.Topology;

/// <summary>
/// A log sequence number: a byte position in the write-ahead log. It is an unsigned 64-bit number and only comparable
/// within one history. See https://www.postgresql.org/docs/current/datatype-pg-lsn.html.
/// </summary>
internal readonly record struct Lsn(ulong Value) : IComparable<Lsn>
{
    public static bool TryParse(ReadOnlySpan<char> text, out Lsn lsn)
    {
        lsn = default;
        var slash = text.IndexOf('/');
        if (slash < 0 || !TryParseHalf(text[..slash], out var high) || !TryParseHalf(text[(slash + 1)..], out var low))
            return false;
        lsn = new Lsn(((ulong)high << 32) | low);
        return true;
    }

    static bool TryParseHalf(ReadOnlySpan<char> text, out uint half) =>
        uint.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out half) && text.Length <= 8;

    public static Lsn Min(Lsn one, Lsn other) => new(Math.Min(one.Value, other.Value));

    public static Lsn Max(Lsn one, Lsn other) => new(Math.Max(one.Value, other.Value));

    public static Lsn Parse(ReadOnlySpan<char> text) =>
        TryParse(text, out var lsn) ? lsn : throw new FormatException($"'{text}' is not an LSN such as 16/B374D848.");

    /// <summary>
    /// Returns the amount of WAL between an earlier position and this one; 0 if this one is not later.
    /// </summary>
    public ulong BytesSince(Lsn earlier) => Value > earlier.Value ? Value - earlier.Value : 0;

    /// <summary>Returns the start of the WAL segment that contains this position.</summary>
    public Lsn SegmentStart(ulong segmentBytes) => new(Value - Value % segmentBytes);

    public int CompareTo(Lsn other) => Value.CompareTo(other.Value);

    public static bool operator <(Lsn left, Lsn right) => left.Value < right.Value;

    public static bool operator >(Lsn left, Lsn right) => left.Value > right.Value;

    public static bool operator <=(Lsn left, Lsn right) => left.Value <= right.Value;

    public static bool operator >=(Lsn left, Lsn right) => left.Value >= right.Value;

    public override string ToString() => $"{(uint)(Value >> 32):X}/{(uint)Value:X}";
}
