using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>
/// Describes a completed failover as an incident that is already resolved. It is stored and delivered like any other,
/// but is never open, neither here nor at a receiver.
/// </summary>
internal static class FailoverRecord
{
    /// <param name="loss">The branch of the former primary; null after a split.</param>
    public static Incident Of(PrimarySuccession succession, ClusterView view, Member successor, Loss? loss)
    {
        var former = succession.Primary!;
        var at = successor.LastKnown!.RoleSince > former.SeenAt ? successor.LastKnown.RoleSince : view.At;
        var since = former.SeenAt < at ? former.SeenAt : at;
        var course = loss is null
            ? "after both had accepted writes; the incident of the split has the details"
            : $"after at most {HumanReadable.Elapsed(at - since)} without a primary; " + DescribeLoss(loss);
        var time = Promotion.Of(view, successor)?.Time ?? new(at, at);
        var promoted =
            time.Length > TimeSpan.Zero
                ? $"between {time.From:HH:mm:ss} and {time.Until:HH:mm:ss}"
                : $"at {time.From:HH:mm:ss}";
        var catchUp = CatchUpReceipt.Describe(loss) is { } received ? $" It {received}." : "";
        var failure = succession.FirstFailure is { } reason
            ? new Cause(CauseCode.ProbeFailed, [former.Instance], $"First failed probe: {former.Instance} {reason}.")
            : null;
        return Record(
            view,
            since,
            at,
            new Verdict
            {
                Code = VerdictCode.Failover,
                Summary = $"{successor.Id} took over from {former.Instance} {promoted} UTC, {course}.{catchUp}",
                Primaries = [successor.Id],
                Subjects = [former.Instance],
                Causes = failure is null ? [] : [failure],
                Evidence = [.. EvidenceOf(former, failure, view, successor)],
            }
        );
    }

    /// <summary>Describes the promotion of a site.</summary>
    /// <param name="view">The members of all sites.</param>
    /// <param name="loss">The branch of the other site's primary.</param>
    public static Incident OfSite(ClusterView view, Member successor, Loss loss)
    {
        var at = successor.LastKnown!.RoleSince;
        var since = loss.Branch.SeenAt < at ? loss.Branch.SeenAt.Value : at;
        return Record(
            view,
            since,
            at,
            new Verdict
            {
                Code = VerdictCode.Failover,
                Summary =
                    $"The site {view.Cluster} was promoted at {at:HH:mm:ss} UTC, and {successor.Id} took over from "
                    + $"{loss.Instance}; {DescribeLoss(loss)}. Start the other site only as a standby.",
                Primaries = [successor.Id],
                Subjects = [loss.Instance],
                Evidence =
                [
                    MemberEvidence.Primary(view, successor),
                    .. view.Members.Where(one => one.State is null).Select(MemberEvidence.Unanswered),
                ],
            }
        );
    }

    /// <summary>Returns an incident that has ended with the promotion.</summary>
    static Incident Record(ClusterView view, DateTimeOffset since, DateTimeOffset at, Verdict verdict) =>
        new()
        {
            Key = Incident.KeyOf(view.Cluster, VerdictCode.Failover, since),
            Cluster = view.Cluster,
            Phase = IncidentPhase.Resolved,
            Since = since,
            FiredAt = at,
            LastSeen = at,
            ResolvedAt = at,
            Verdict = verdict,
        };

    public static bool IsOfSite(Verdict record) =>
        record.Subjects is [var former] && RemoteMembers.Split(former) is { };

    /// <summary>The former primary may have written more after its last answer, so positions prove nothing.</summary>
    static string DescribeLoss(Loss loss) =>
        loss switch
        {
            { Branch.WasSynchronous: true } => "it has all synchronous commits",
            { Fork: null } => "the loss is not known",
            { Bytes: > 0 } => $"at least {HumanReadable.Bytes(loss.Bytes)} of WAL were lost",
            _ => $"it has the WAL that {loss.Instance} had at its last response",
        };

    static IEnumerable<EvidenceItem> EvidenceOf(
        LastKnownState former,
        Cause? failure,
        ClusterView view,
        Member successor
    )
    {
        yield return new(
            former.Instance,
            $"{former.Instance} last responded as a primary at {former.SeenAt:HH:mm:ss.fff} UTC, "
                + $"and had reached {former.Lsn} on {HumanReadable.Timeline(former.Timeline)}."
        );
        if (failure?.Sentence is { } sentence)
            yield return new(former.Instance, sentence);
        yield return MemberEvidence.Primary(view, successor);
        foreach (var report in view.Evidence.ManagerReports.Where(report => report.IsFresh(view.At)))
        {
            if (report.IsPaused)
                yield return new(null, $"{report.DisplayName} was paused, so this was not its automatic failover.");
            else if (report.Members.FirstOrDefault(one => view.FindMember(one)?.Id == successor.Id) is { } reported)
                yield return new(
                    successor.Id,
                    $"{report.DisplayName} reported {successor.Id} as \"{reported.State}\" at {report.At:HH:mm:ss.fff} UTC."
                );
        }
    }
}
