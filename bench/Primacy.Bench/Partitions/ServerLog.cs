using System.Globalization;
using System.Text.RegularExpressions;

namespace Primacy.Bench.Partitions;

/// <summary>Reads holds, fences and shutdowns from PostgreSQL's log, so that no judge relies on Primacy.</summary>
internal static partial class ServerLog
{
    public const string HoldMark = "primacy_hold";
    public const string FenceMark = "primacy_fence";

    public static IEnumerable<ServerEvent> Parse(string node, string log) =>
        Line()
            .Matches(log)
            .Select(line => new ServerEvent(
                double.Parse(line.Groups["at"].Value, CultureInfo.InvariantCulture),
                node,
                KindOf(line.Groups["text"].Value)
            ));

    static ServerEventKind KindOf(string text) =>
        Has(text, "shutdown request") ? ServerEventKind.Shutdown
        : Has(text, FenceMark) || Has(text, "read_only") ? ServerEventKind.Fence
        : Has(text, HoldMark) ? ServerEventKind.Hold
        : ServerEventKind.OtherStandbyNames;

    static bool Has(string text, string part) => text.Contains(part, StringComparison.Ordinal);

    [GeneratedRegex(
        """
            ^(?<at>[\d.]+)\ LOG:\ \ (?<text>
                received\ \w+\ shutdown\ request
                | parameter\ "synchronous_standby_names"\ .*
                | parameter\ "default_transaction_read_only"\ changed\ to\ "on")
            """,
        RegexOptions.Multiline | RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Line();
}

internal enum ServerEventKind
{
    Hold,
    Fence,

    /// <summary><c>synchronous_standby_names</c> got a value that is neither a hold nor a fence.</summary>
    OtherStandbyNames,
    Shutdown,
}

internal sealed record ServerEvent(double At, string Node, ServerEventKind Kind);
