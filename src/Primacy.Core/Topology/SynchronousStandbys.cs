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
    /// <summary>Reads "a, b", "2 (a, b)", "FIRST 2 (a, b)" or "ANY 1 (a, *)". A number is also a valid name.</summary>
    public static SynchronousStandbys Parse(string setting)
    {
        string[] tokens = [.. Token().Matches(setting).Select(match => match.Value)];
        var open = Array.IndexOf(tokens, "(");
        EquatableArray<string> names = [.. tokens[(open + 1)..].Where(token => token != ")").Select(Unquote)];
        return open > 0 && int.TryParse(tokens[open - 1], CultureInfo.InvariantCulture, out var required)
            ? new(required, names)
            : new(Math.Min(1, names.Count), names);
    }

    /// <summary>Checks whether a standby with this application_name can confirm commits. Case is ignored.</summary>
    public bool Includes(string applicationName) =>
        Names.Any(name => name == "*" || name == applicationName || Ascii.EqualsIgnoreCase(name, applicationName));

    static string Unquote(string token) =>
        token is ['"', .. var name, '"'] ? name.Replace("\"\"", "\"", StringComparison.Ordinal) : token;

    [GeneratedRegex("\"(?:[^\"]|\"\")*\"|[()]|[^\\s,()\"]+")]
    private static partial Regex Token();
}
