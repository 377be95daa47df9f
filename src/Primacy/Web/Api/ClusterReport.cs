using System.Text.Json.Serialization;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Web.Api;

/// <summary>
/// The newest observation of a cluster, as <c>check --output json</c> prints it and <c>/api/v1/clusters/NAME</c>
/// returns it.
/// </summary>
internal sealed record ClusterReport
{
    public required string Cluster { get; init; }

    /// <summary>The code of the headline, "multiple-primaries".</summary>
    public required string Verdict { get; init; }

    /// <summary>The cause, "partition"; null if the verdict has no causes or the cause is unknown.</summary>
    public string? SubKind { get; init; }

    /// <summary>none, info, warning or critical.</summary>
    public required string Severity { get; init; }

    public required string Summary { get; init; }

    /// <summary>The instances that answer as primaries.</summary>
    public required IReadOnlyList<string> Primaries { get; init; }

    /// <summary>The primary to keep; null if there is only one or the evidence does not decide.</summary>
    public string? Keep { get; init; }

    /// <summary>The reason for keeping that one, or for recommending none.</summary>
    public string? KeepReason { get; init; }

    /// <summary>The primary that the incomplete count favours; null unless the decision is open.</summary>
    public string? Leaning { get; init; }

    /// <summary>The damage on each side, and the votes; null unless there is a split.</summary>
    public SplitReport? Split { get; init; }

    public required IReadOnlyList<string> Evidence { get; init; }

    public required IReadOnlyList<DivergenceReport> Divergences { get; init; }

    public required IReadOnlyList<ComparisonReport> Comparisons { get; init; }

    /// <summary>Reports of HA managers.</summary>
    public required IReadOnlyList<ManagerViewReport> Claims { get; init; }

    /// <summary>Members that held WAL of a diverged branch and are not proven to have left it.</summary>
    public required IReadOnlyList<DivergedMemberReport> Strays { get; init; }

    /// <summary>
    /// The shorter interval in milliseconds at which the cluster is checked after a change; null at other times.
    /// </summary>
    public double? AttentionMilliseconds { get; init; }

    /// <summary>The end of the check.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>The duration of the check, including a second read.</summary>
    public required double TookMilliseconds { get; init; }

    public required IReadOnlyList<InstanceReport> Instances { get; init; }

    /// <summary>The addresses at which the application writes; missing if Primacy knows none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<AddressView>? Addresses { get; init; }

    /// <summary>The readiness for a failover.</summary>
    public required FailoverReadinessReport Failover { get; init; }

    /// <summary>The state and the next action.</summary>
    public required StateReport State { get; init; }

    /// <summary>The protection; null without a service, and in its first second.</summary>
    public ProtectionReport? Protection { get; init; }

    /// <summary>The clusters that are other sites of the same database; missing if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? Sites { get; init; }

    public static ClusterReport From(ClusterSnapshot snapshot, IncidentStatus? status = null)
    {
        var headline = snapshot.Assessment.Headline;
        var (keep, reason) = headline.Recommendation.InWords();
        status ??= IncidentStatus.Of(snapshot.Cluster, headline);
        return new ClusterReport
        {
            Cluster = snapshot.Cluster,
            Verdict = headline.Code.Slug,
            SubKind = headline.SubKind?.Slug,
            Severity = headline.Severity.Word,
            Summary = headline.Summary,
            Primaries = [.. headline.Primaries.Select(p => p.Name)],
            Keep = keep,
            KeepReason = reason,
            Leaning = (headline.Recommendation as PrimaryRecommendation.Undecidable)?.TentativeChoice?.Name,
            Split = SplitReport.From(headline.Split, snapshot.View.At),
            Evidence = [.. headline.Evidence.Select(e => e.Text)],
            Divergences = [.. headline.Divergences.Select(DivergenceReport.From)],
            Comparisons = [.. snapshot.View.Evidence.WalComparisons.Select(ComparisonReport.Of)],
            Claims =
            [
                .. snapshot.View.Evidence.ManagerReports.Select(report =>
                    ManagerViewReport.From(snapshot.View, report)
                ),
            ],
            Strays = [.. snapshot.View.DivergedMembers.Select(DivergedMemberReport.From)],
            AttentionMilliseconds = snapshot.AttentionInterval?.TotalMilliseconds,
            At = snapshot.At,
            TookMilliseconds = snapshot.Duration.TotalMilliseconds,
            Instances =
            [
                .. snapshot.View.Members.Select(m =>
                    InstanceReport.From(snapshot.View, m, status.IsStillOpen(m.Id, headline))
                ),
            ],
            Addresses = AddressStatus.OfAll(snapshot.View) is [_, ..] addresses
                ? [.. addresses.Select(AddressView.From)]
                : null,
            Failover = FailoverReadinessReport.From(snapshot.View),
            State = StateReport.From(status),
            Protection = snapshot.Protection is { } protection ? ProtectionReport.Of(protection) : null,
            Sites = snapshot.Sites?.Sites.Related is [_, ..] sites ? [.. sites.Select(site => site.Name)] : null,
        };
    }
}

/// <summary>The extent to which Primacy would fence a losing primary and save its commits.</summary>
/// <param name="Level">protected, partly or watched.</param>
/// <param name="Advice">The one thing to do; null if the cluster is protected.</param>
internal sealed record ProtectionReport(string Level, string? Advice)
{
    /// <summary>The hooks of each member; empty if the cluster is only watched.</summary>
    public IReadOnlyList<HookReport>? Hooks { get; init; }

    /// <summary>The pods of Bitnami's chart that lack the guard; missing if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? UnguardedPods { get; init; }

    public static ProtectionReport Of(Repair.ProtectionState state) =>
        new(state.Level.Word, state.Advice)
        {
            Hooks =
            [
                .. state.Hooks.Select(one => new HookReport(one.Instance.Name, one.Rewind.Word, one.CatchUp.Word)),
            ],
            UnguardedPods = state.UnguardedPods is [] ? null : [.. state.UnguardedPods],
        };
}

/// <summary>The hooks of a member. Each is installed, missing, broken or unknown.</summary>
internal sealed record HookReport(string Instance, string Rewind, string CatchUp);

/// <summary>The state of a cluster and the next action, for people.</summary>
/// <param name="Headline">"Two primaries. Keep db1."</param>
/// <param name="Detail">The cause of a failure, or the announcement of a repair.</param>
/// <param name="Next">The action: "Fence db2".</param>
/// <param name="Command">The command that begins it.</param>
internal sealed record StateReport(string Headline, string? Detail, string? Next, string? Command)
{
    /// <summary>lost-commits or starting if people see that instead of the verdict on the servers; else null.</summary>
    public string? Verdict { get; init; }

    /// <summary>The severity of those lost commits; else null.</summary>
    public string? Severity { get; init; }

    /// <summary>The step under way that will change the state: start, ledger, rejoin or fetch; else null.</summary>
    public string? Awaits { get; init; }

    /// <summary>The open loss whose next action follows that of the verdict; missing if there is none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DeferredLossReport? DeferredLoss { get; init; }

    public static StateReport From(IncidentStatus status) =>
        new(status.Headline, status.Detail ?? status.Refusal, status.Next, status.Command)
        {
            Verdict = ShownState.FindOverriding(status)?.Verdict,
            Severity = status.LeadingLoss?.Severity.Word,
            Awaits = status.Awaited?.Word,
            DeferredLoss = status.DeferredLoss is { } loss ? new(loss.Detail, loss.Next, loss.Command) : null,
        };
}

/// <summary>An open loss during a more urgent verdict, for people.</summary>
/// <param name="Detail">The saved copies.</param>
/// <param name="Next">The action: "Get the rows back".</param>
/// <param name="Command">The command that begins it.</param>
internal sealed record DeferredLossReport(string? Detail, string? Next, string? Command);

/// <summary>The state of one server as an HA manager reports it.</summary>
/// <param name="Instance">The matching instance; null if none or several match.</param>
/// <param name="Role">primary or standby; null if the manager reports neither.</param>
/// <param name="State">The state in the manager's own words.</param>
internal sealed record ClaimedMemberReport(string Name, string? Instance, string? Role, string State)
{
    public static ClaimedMemberReport From(ClusterView view, ReportedMember member) =>
        new(member.Name, view.FindMember(member)?.Id.Name, member.Role?.Word, member.State);
}

/// <summary>The state of a cluster as an HA manager reports it.</summary>
/// <param name="Manager">The manager's name, "Patroni".</param>
/// <param name="Source">The endpoint or server that was queried.</param>
/// <param name="At">The time of the answer, or when the query was given up.</param>
/// <param name="Paused">True if automatic failover is paused.</param>
/// <param name="Fault">The reason why there is no answer; null if there is one.</param>
/// <param name="Members">The servers that the manager knows.</param>
internal sealed record ManagerViewReport(
    string Manager,
    string Source,
    DateTimeOffset At,
    bool Quorum,
    bool Paused,
    string? Fault,
    IReadOnlyList<ClaimedMemberReport> Members
)
{
    public static ManagerViewReport From(ClusterView view, ManagerReport report) =>
        new(
            report.Manager,
            report.Source,
            report.At,
            report.HasQuorum,
            report.IsPaused,
            report.Error,
            [.. report.Members.Select(member => ClaimedMemberReport.From(view, member))]
        );
}

/// <summary>The result of comparing the WAL of two instances.</summary>
/// <param name="At">The end of the comparison.</param>
/// <param name="Found">unknown, same, forked or apart.</param>
/// <param name="Fork">The end of the common WAL; only a bound if apart.</param>
/// <param name="Why">The reason why part of the result is unknown.</param>
internal sealed record ComparisonReport(
    string One,
    string Other,
    DateTimeOffset At,
    string Found,
    string? Fork,
    string? From,
    string? To,
    string? Why
)
{
    public static ComparisonReport Of(WalComparison pair) =>
        new(
            pair.One.Name,
            pair.Other.Name,
            pair.At,
            pair.Relation.Word,
            pair.Fork?.ToString(),
            pair.From?.ToString(),
            pair.To?.ToString(),
            pair.UnknownReason
        );
}

/// <summary>The divergence of two primaries.</summary>
/// <param name="Older">The primary on the older timeline.</param>
/// <param name="Newer">The primary on the newest timeline.</param>
/// <param name="Fork">The LSN where the newer timeline forked off; an upper bound unless exact.</param>
/// <param name="OlderBytes">Bytes of WAL the older one wrote past the fork; a lower bound unless exact.</param>
/// <param name="NewerBytes">Bytes of WAL the newer one wrote past the fork; a lower bound unless exact.</param>
/// <param name="State">unknown, overlap or diverged.</param>
/// <param name="Proof">The evidence for the fork: none, recovery-end, history or wal.</param>
/// <param name="Nested">True if the newer history contains the older one up to the fork.</param>
internal sealed record DivergenceReport(
    string Older,
    string Newer,
    string? Fork,
    bool Exact,
    ulong OlderBytes,
    ulong NewerBytes,
    string State,
    string Proof,
    bool Nested
)
{
    public static DivergenceReport From(Divergence d) =>
        new(
            d.Older.Name,
            d.Newer.Name,
            d.Fork?.ToString(),
            d.IsExact,
            d.OlderBytes,
            d.NewerBytes,
            d.State.Word,
            d.Proof.Word,
            d.IsNested
        );
}

/// <summary>
/// A member with WAL that the branch of another primary lacks, until it is proven to be rewound or rebuilt.
/// </summary>
/// <param name="Against">The primary that lacks this WAL.</param>
/// <param name="Fork">The fork point; an upper bound unless exact.</param>
/// <param name="Reached">The last position that it reached on its own branch.</param>
/// <param name="Bytes">WAL past the fork; a lower bound.</param>
/// <param name="At">Time of that observation.</param>
internal sealed record DivergedMemberReport(
    string Instance,
    string Against,
    string? Fork,
    string Reached,
    ulong Bytes,
    DateTimeOffset At
)
{
    public static DivergedMemberReport From(DivergedMember diverged) =>
        new(
            diverged.Instance.Name,
            diverged.OtherPrimary.Name,
            diverged.Fork?.ToString(),
            diverged.ReachedLsn.ToString(),
            diverged.Bytes,
            diverged.At
        );
}
