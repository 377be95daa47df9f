using System.Buffers;
using System.Text;

namespace Primacy.Metrics.Exposition;

/// <summary>
/// Validates names of metrics and labels for readers without UTF-8 support, and escapes invalid ones. See
/// https://prometheus.io/docs/concepts/data_model/.
/// </summary>
internal static class MetricNames
{
    static readonly SearchValues<char> NameCharacters = SearchValues.Create(
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_:"
    );

    public static bool IsLegacyName(ReadOnlySpan<char> metric) =>
        metric.Length > 0 && !char.IsAsciiDigit(metric[0]) && !metric.ContainsAnyExcept(NameCharacters);

    public static bool IsLegacyLabelName(ReadOnlySpan<char> label) => IsLegacyName(label) && !label.Contains(':');

    /// <summary>Escapes a metric's name for readers without UTF-8 support.</summary>
    public static string EscapeName(string name, NameEscaping escaping = NameEscaping.Underscores)
    {
        if (escaping is NameEscaping.Values && IsLegacyName(name))
            return name;
        var escaped = name.EnumerateRunes().Select((rune, at) => Escape(rune, at, escaping));
        return (escaping is NameEscaping.Values ? "U__" : "") + string.Concat(escaped);
    }

    /// <summary>Escapes a label's name, which, unlike a metric's, may not contain colons.</summary>
    public static string EscapeLabelName(string name, NameEscaping escaping = NameEscaping.Underscores) =>
        EscapeName(name, escaping).Replace(':', '_');

    static string Escape(Rune rune, int at, NameEscaping escaping) =>
        (escaping, rune.Value) switch
        {
            (NameEscaping.Dots or NameEscaping.Values, '_') => "__",
            (NameEscaping.Dots, '.') => "_dot_",
            _ when rune.IsAscii && IsAllowed((char)rune.Value, at) => rune.ToString(),
            (NameEscaping.Dots, _) => "__",
            (NameEscaping.Values, var code) => $"_{code:x}_",
            _ => "_",
        };

    static bool IsAllowed(char c, int at) =>
        c is '_' or ':' || char.IsAsciiLetter(c) || (at > 0 && char.IsAsciiDigit(c));
}

/// <summary>
/// Resolves conflicts between the labels of a metric family and the common labels. Prometheus rejects a whole page if
/// one sample has a label twice.
/// </summary>
internal sealed class LabelNames(IEnumerable<string> common)
{
    const string Exported = "exported_";

    readonly HashSet<string> _common = [.. common];

    /// <summary>True if a name is reserved by Prometheus or Primacy and cannot be used for a label.</summary>
    public static bool IsReserved(string name) =>
        name is "cluster" or "server" or "le"
        || name.StartsWith("__", StringComparison.Ordinal)
        || name.StartsWith(Exported, StringComparison.Ordinal);

    /// <summary>Returns the exported name of a family's own label.</summary>
    public string Exposed(string own) => _common.Contains(own) ? Exported + own : own;

    /// <summary>
    /// Returns the labels of a family that conflict with another label or have a reserved name, before or after
    /// escaping.
    /// </summary>
    /// <param name="isHistogram">Whether "le" is reserved for the buckets.</param>
    public IReadOnlyList<string> Conflicting(IEnumerable<string> own, bool isHistogram)
    {
        var taken = new HashSet<string>(_common.Select(name => MetricNames.EscapeLabelName(name))) { "__name__", "" };
        if (isHistogram)
            taken.Add("le");
        // Names that differ after escaping also differ before it.
        return [.. own.Where(name => !taken.Add(MetricNames.EscapeLabelName(Exposed(name))))];
    }
}
