using Primacy.Failovers;
using Primacy.Topology;

namespace Primacy.Web.Api;

/// <summary>The expected result of a failover at this moment.</summary>
/// <param name="Status">ready, at-risk, not-ready or unknown.</param>
/// <param name="Summary">The best standby and the loss, in one sentence.</param>
/// <param name="Rewindable">True if the primary's settings allow pg_rewind; null if unknown.</param>
/// <param name="Candidates">The standbys that could take over, best first.</param>
/// <param name="Obstacles">Conditions that would make a failover fail or cause damage.</param>
internal sealed record FailoverReadinessReport(
    string Status,
    string Summary,
    bool? Rewindable,
    IReadOnlyList<FailoverCandidateReport> Candidates,
    IReadOnlyList<FailoverObstacleReport> Obstacles
)
{
    public static FailoverReadinessReport From(ClusterView view)
    {
        var readiness = FailoverReadiness.Of(view);
        return new(
            readiness.Status.Word,
            readiness.Summary,
            readiness.IsRewindable,
            [.. readiness.Candidates.Select(FailoverCandidateReport.From)],
            [
                .. readiness.Obstacles.Select(one => new FailoverObstacleReport(
                    one.Code,
                    one.Instance.Name,
                    one.Problem,
                    one.Fix
                )),
            ]
        );
    }

    /// <summary>Returns the faults of archiving, which are also shown where readiness is not asked for.</summary>
    public IEnumerable<string> ArchivingProblems() =>
        Obstacles
            .Where(one => one.Code.StartsWith(ArchivingObstacles.Prefix, StringComparison.Ordinal))
            .Select(one => one.Problem);
}

/// <summary>A standby that could take over; see <see cref="FailoverCandidate"/>.</summary>
internal sealed record FailoverCandidateReport(
    string Instance,
    bool Synchronous,
    ulong LossBytes,
    double? LossSeconds,
    IReadOnlyList<SlotReport> Slots
)
{
    public static FailoverCandidateReport From(FailoverCandidate candidate) =>
        new(
            candidate.Member.Id.Name,
            candidate.IsSynchronous,
            candidate.LossBytes,
            candidate.LossSeconds,
            [.. candidate.Slots.Select(slot => new SlotReport(slot.Original.Name, slot.Survives, slot.LagBytes))]
        );
}

/// <summary>A logical slot of the primary on a standby; see <see cref="SlotCopy"/>.</summary>
internal sealed record SlotReport(string Name, bool Survives, ulong? LagBytes)
{
    public string Describe() =>
        LagBytes is { } lag ? $"{Name}: {Analysis.HumanReadable.Bytes(lag)} behind" : $"{Name}: lost";
}

/// <summary>An obstacle to a failover, with the setting or command that removes it.</summary>
internal sealed record FailoverObstacleReport(string Code, string Instance, string Problem, string Fix);
