using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace Primacy.Topology;

/// <summary>
/// A value of synchronous_standby_names, which the server has already validated. See
/// https://www.postgresql.org/docs/current/runtime-config-replication.html#GUC-SYNCHRONOUS-STANDBY-NAMES.
/// </summary>
/// <param name="Required">The number of standbys that a commit waits for.</param>
internal sealed partial record SynchronousStandbys(int Required, EquatableArray<string> Names)
{
    /// <summary>True with ANY. Otherwise commits wait for the first connected standbys in the list.</summary>
    public bool IsQuorum { get; init; }

    /// <summary>Reads "a, b", "2 (a, b)", "FIRST 2 (a, b)" or "ANY 1 (a, *)". A number is also a valid name.</summary>
    public static SynchronousStandbys Parse(string setting)
    {
        string[] tokens = [.. Token().Matches(setting).Select(match => match.Value)];
        var open = Array.IndexOf(tokens, "(");
        EquatableArray<string> names = [.. tokens[(open + 1)..].Where(token => token != ")").Select(Unquote)];
        return open > 0 && int.TryParse(tokens[open - 1], CultureInfo.InvariantCulture, out var required)
            ? new(required, names) { IsQuorum = Ascii.EqualsIgnoreCase(tokens[0], "ANY") }
            : new(Math.Min(1, names.Count), names);
    }

    /// <summary>Checks whether a standby with this application_name can confirm commits. Case is ignored.</summary>
    public bool Includes(string applicationName) => Names.Any(name => name == "*" || IsSameName(name, applicationName));

    public static bool IsSameName(string one, string? other) => one == other || Ascii.EqualsIgnoreCase(one, other);

    /// <summary>
    /// Returns a value with which commits need only these standbys. The other names stay, so that they count again when
    /// they return. With FIRST they come last, because a standby with a dead connection keeps its place.
    /// </summary>
    /// <param name="working">The application_name of each listed standby that confirms commits.</param>
    public string FormatFor(IReadOnlyList<string> working)
    {
        if (working.Count == 0)
            return "";
        var names = IsQuorum ? Names : working.Concat(Names).Distinct(StringComparer.OrdinalIgnoreCase);
        return $"{(IsQuorum ? "ANY" : "FIRST")} {Math.Min(Required, working.Count)} ({string.Join(", ", names.Select(Quote))})";
    }

    public static string Quote(string name) =>
        PlainName().IsMatch(name) ? name : $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    static string Unquote(string token) =>
        token is ['"', .. var name, '"'] ? name.Replace("\"\"", "\"", StringComparison.Ordinal) : token;

    [GeneratedRegex("\"(?:[^\"]|\"\")*\"|[()]|[^\\s,()\"]+")]
    private static partial Regex Token();

    [GeneratedRegex(@"\A(?:\*|(?!(?i:any|first)\z)[A-Za-z_][A-Za-z0-9_]*)\z")]
    private static partial Regex PlainName();
}
