using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace Primacy.Metrics.Exposition;

/// <summary>An exposition format for metrics.</summary>
/// <param name="IsOpenMetrics">OpenMetrics 1.0 if true, otherwise Prometheus' text format 0.0.4.</param>
/// <param name="AllowsUtf8">
/// Whether names may contain any character, in quotes; otherwise invalid characters are replaced by underscores.
/// </param>
internal readonly record struct ExpositionFormat(bool IsOpenMetrics, bool AllowsUtf8)
{
    /// <summary>The replacement of invalid characters in names without UTF-8.</summary>
    public NameEscaping Escaping { get; init; }

    /// <summary>True if names that are valid everywhere are written as they are.</summary>
    public bool KeepsLegacyNames => AllowsUtf8 || Escaping is not NameEscaping.Dots;

    /// <summary>The default format.</summary>
    public static ExpositionFormat Text => default;

    public string ContentType =>
        (IsOpenMetrics ? "application/openmetrics-text; version=1.0.0" : "text/plain; version=0.0.4")
        + "; charset=utf-8"
        + (
            AllowsUtf8 ? "; escaping=allow-utf-8"
            : Escaping is NameEscaping.Underscores ? ""
            : $"; escaping={(Escaping is NameEscaping.Dots ? "dots" : "values")}"
        );
}

/// <summary>
/// Schemes that replace invalid characters in names. See https://prometheus.io/docs/instrumenting/escaping_schemes/.
/// </summary>
internal enum NameEscaping
{
    /// <summary>Every invalid character becomes an underscore.</summary>
    Underscores,

    /// <summary>A dot becomes "_dot_", an underscore "__", and so does every other invalid character.</summary>
    Dots,

    /// <summary>Invalid characters become their code in underscores, after the prefix "U__".</summary>
    Values,
}

/// <summary>
/// Selects the exposition format by the Accept header. See
/// https://prometheus.io/docs/instrumenting/content_negotiation/.
/// </summary>
internal static class FormatNegotiation
{
    /// <summary>
    /// Returns the supported format with the highest preference. If none matches, returns the text format, which is
    /// more useful to people than an error.
    /// </summary>
    public static ExpositionFormat Choose(StringValues accept)
    {
        var best = ExpositionFormat.Text;
        var bestQuality = 0.0;
        if (!MediaTypeHeaderValue.TryParseList(accept, out var preferences))
            return best;
        foreach (var preference in preferences)
        {
            var quality = preference.Quality ?? 1;
            // Of equal preferences the first one wins.
            if (quality > bestQuality && Match(preference) is { } match)
                (best, bestQuality) = (match, quality);
        }
        return best;
    }

    static ExpositionFormat? Match(MediaTypeHeaderValue preference)
    {
        var scheme = Parameter(preference, "escaping");
        var allowsUtf8 = scheme is "allow-utf-8";
        var escaping = scheme switch
        {
            "dots" => NameEscaping.Dots,
            "values" => NameEscaping.Values,
            _ => NameEscaping.Underscores,
        };
        return (preference.MediaType.Value, Parameter(preference, "version")) switch
        {
            ("application/openmetrics-text", null or "1.0.0" or "0.0.1") => new(IsOpenMetrics: true, allowsUtf8)
            {
                Escaping = escaping,
            },
            ("text/plain", null or "0.0.4" or "1.0.0") => new(IsOpenMetrics: false, allowsUtf8) { Escaping = escaping },
            ("*/*" or "text/*", _) => ExpositionFormat.Text,
            _ => null,
        };
    }

    static string? Parameter(MediaTypeHeaderValue preference, string name) =>
        preference
            .Parameters.FirstOrDefault(p => p.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
            ?.GetUnescapedValue()
            .Value;
}
