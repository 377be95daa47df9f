using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Configuration;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy silence</c> mutes notifications for matching incidents.</summary>
internal static class SilenceCommand
{
    const string Path = "/api/v1/silences";

    static readonly Argument<string[]> Matchers = new("MATCHER")
    {
        Description = "The name of a cluster, or a label matcher such as severity=warning.",
        Arity = ArgumentArity.OneOrMore,
        HelpName = "MATCHER",
        Validators = { ValidateMatchers },
        CompletionSources = { { "cluster=", "verdict=", "alertname=", "severity=" } },
    };

    const string Examples = """
        primacy silence add orders --for 2h --comment 'network switch is being replaced'
            Mute the cluster orders for two hours. Incidents that still fire afterwards are notified then.
        primacy silence add 'cluster=~"test-.*"' severity=warning --until 18:00 -m 'load test'
            Mute warnings of test clusters. Critical incidents are still notified.
        primacy silence list
            List active silences.
        primacy silence expire orders -m 'done'
            End the silences of the cluster orders now; 'silence list' shows the ID of each one.
        """;

    static readonly HelpSection Labels = new(
        "Labels",
        """
        cluster, verdict (no-primary), alertname (NoPrimary), severity (critical or warning), and those of the cluster.
        A matcher is NAME=VALUE, NAME!=VALUE, NAME=~REGEX or NAME!~REGEX. All matchers of a silence must match.
        The name of a cluster alone stands for cluster=NAME.
        """
    );

    static readonly MuteSubcommands<SilenceReport> Subcommands = new(Path, Examples)
    {
        ItemType = json => json.SilenceReport,
        ListType = json => json.IReadOnlyListSilenceReport,
        IdOf = silence => silence.Id,
        IsOf = (silence, cluster) => silence.Matchers.Contains(MatcherSyntax.Cluster(cluster)),
        Columns =
        [
            ("ID", silence => silence.Id),
            ("STATE", silence => silence.State),
            ("MATCHERS", silence => string.Join(' ', silence.Matchers.Select(MatcherSyntax.Write))),
            ("STARTS (UTC)", silence => IncidentsCommand.Time(silence.StartsAt)),
            ("ENDS (UTC)", silence => IncidentsCommand.Time(silence.EndsAt)),
            ("BY", silence => silence.CreatedBy),
            ("COMMENT", silence => silence.Comment),
        ],
    };

    public static Command Create(CliServices services) =>
        new CliCommand("silence", "Mute notifications for matching incidents.", Examples, Labels)
        {
            Subcommands.Add(services, "Add a silence.", Matchers, AddAsync, Labels),
            Subcommands.List(services, "List silences.", "No silences."),
            Subcommands.End(services, "expire", "End silences now.", "The IDs of the silences, or names of clusters."),
        };

    static async Task<int> AddAsync(CommandCall call, MuteTimeOptions times)
    {
        var matchers = call.GetRequiredValue(Matchers);
        if (Array.Find(matchers, MatcherSyntax.IsName) is { } name && !await IsKnownAsync(call, name))
            return ExitCodes.Failed;
        var body = new SilenceBody
        {
            Matchers = [.. matchers.Select(text => MatcherSyntax.Parse(text) ?? MatcherSyntax.Cluster(text))],
            StartsAt = times.GetStart(call),
            EndsAt = times.GetEnd(call),
            Comment = call.GetRequiredValue(SharedOptions.MuteComment),
        };
        return await call.Api.ShowAsync(
            ServiceRequest.Send(HttpMethod.Post, Path, body, ApiJson.Compact.SilenceBody),
            ApiJson.Readable.SilenceReport,
            (screen, silence) => screen.Line($"{silence.Id} until {IncidentsCommand.Time(silence.EndsAt)} UTC")
        );
    }

    /// <summary>Checks that a cluster exists: a silence with a misspelled name would mute nothing.</summary>
    static async Task<bool> IsKnownAsync(CommandCall call, string cluster) =>
        await call.Api.GetAsync($"/api/v1/clusters/{Uri.EscapeDataString(cluster)}", ApiJson.Compact.ClusterReport)
            is { };

    static void ValidateMatchers(ArgumentResult result)
    {
        var unclear = result.Tokens.Select(token => token.Value).Where(text => MatcherSyntax.Parse(text) is null);
        foreach (var text in unclear.Where(text => !MatcherSyntax.IsName(text)))
            result.AddError($"MATCHER must have the form cluster=orders or severity!=warning, got '{text}'");
        if (result.Tokens.Count(token => MatcherSyntax.IsName(token.Value)) > 1)
            result.AddError("all matchers of a silence must match: add a silence for each cluster");
    }
}

/// <summary>
/// Label matchers in the syntax of amtool and PromQL: cluster=orders, severity!=warning, verdict=~"no-.*".
/// </summary>
internal static class MatcherSyntax
{
    static readonly (string Text, bool IsEqual, bool IsRegex)[] Operators =
    [
        ("=~", true, true),
        ("!~", false, true),
        ("!=", false, false),
        ("=", true, false),
    ];

    /// <summary>Parses a matcher; null when the text is not one.</summary>
    public static MatcherReport? Parse(string text)
    {
        var at = text.AsSpan().IndexOfAny('=', '!');
        if (at <= 0)
            return null;
        foreach (var (symbol, isEqual, isRegex) in Operators)
        {
            if (text.AsSpan(at).StartsWith(symbol, StringComparison.Ordinal))
                return new MatcherReport(text[..at].Trim(), Unquoted(text[(at + symbol.Length)..]), isRegex, isEqual);
        }
        return null;
    }

    /// <summary>Returns true for a plain word, which is the name of a cluster.</summary>
    public static bool IsName(string text) => ClusterNames.FindError(text) is null;

    public static MatcherReport Cluster(string name) => new("cluster", name);

    public static string Write(MatcherReport matcher) => matcher.ToMatcher().ToString();

    static string Unquoted(string value) => value is ['"', .. var inner, '"'] ? inner : value;
}
