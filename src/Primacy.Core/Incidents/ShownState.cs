using Primacy.Analysis;

namespace Primacy.Incidents;

/// <summary>The state in a cluster's line of <c>primacy status</c>, as one word for a dashboard.</summary>
internal sealed record ShownState
{
    ShownState(string name, string verdict, Severity severity) => (Name, Verdict, Severity) = (name, verdict, severity);

    /// <summary>The same as <see cref="Verdict"/>, unless it names a milder form of that.</summary>
    public string Name { get; }

    /// <summary>The word in the column VERDICT.</summary>
    public string Verdict { get; }

    public Severity Severity { get; }

    public static ShownState Starting => new("starting", "starting", Severity.Info);

    public static ShownState ContainedSplit =>
        new("contained-split", VerdictCode.MultiplePrimaries.Slug, Severity.Critical);

    public static ShownState PossibleLoss =>
        new("possibly-lost-commits", VerdictCode.LostCommits.Slug, Severity.Warning);

    public static IEnumerable<ShownState> All =>
        [.. VerdictCodes.All.Select(Of), Of(VerdictCode.LostCommits), PossibleLoss, ContainedSplit, Starting];

    /// <summary>Returns the state that people see instead of the verdict on the servers, if any.</summary>
    public static ShownState? FindOverriding(IncidentStatus status) =>
        status switch
        {
            { LeadingLoss.IsUnconfirmed: true } => PossibleLoss,
            { LeadingLoss: not null } => Of(VerdictCode.LostCommits),
            { Awaited: AwaitedStep.Start } => Starting,
            _ => null,
        };

    public static ShownState Of(Verdict headline, IncidentStatus status) =>
        FindOverriding(status)
        ?? (headline.Code is VerdictCode.MultiplePrimaries && status.IsContained ? ContainedSplit : Of(headline.Code));

    static ShownState Of(VerdictCode code) => new(code.Slug, code.Slug, code.Severity);
}
