using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>
/// Primacy cannot reach the primary, but standbys still stream from it, or the application's address leads to it. This
/// points to a network problem between Primacy and the primary.
/// </summary>
internal static class PrimaryUnreachable
{
    /// <summary>A shorter time without a message is normal even for a busy primary.</summary>
    public static TimeSpan PauseMax => TimeSpan.FromSeconds(3);

    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("primary-unreachable", Severity.Warning, Detect)
        {
            Title = VerdictTitles.OfSubjects("is unreachable", "are unreachable"),
            NextStep = verdict =>
                verdict.Has(CauseCode.AddressLeadsTo)
                    ? "Check the network to the primary. Promote no standby while it has the clients."
                    : "Check whether the primary or the network to it is down.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Primaries.Count > 0 || view.Unreachable.Count == 0 || StandbyClusters.IsDeclared(view, policy))
            return Detection.None;
        // It answers, with an error that affects clients as well.
        if (WritesBlocked.FindObstacle(view) is not null)
            return Detection.None;
        // The application cannot reach it either, which is reported as an outage.
        if (AddressFaults.FindBesideSilentPrimary(view) is not null)
            return Detection.None;
        var streaming = view.Standbys.Where(m => StreamsFromPrimary(view, m)).ToArray();
        if (AddressFaults.FindServedBySilentPrimary(view) is { } address)
            return DescribeServing(view, address, streaming);
        if (streaming.Length == 0)
            return view.Standbys.Count > 0 ? Detection.None : new Detection.Undetermined("no standby is reachable");
        var suspects = view.UnreachablePrimaries;
        var names = suspects.Count > 0 ? HumanReadable.List(suspects.Select(m => m.Id)) : "The primary";
        var (standbys, isOne) = (HumanReadable.List(streaming.Select(m => m.Id)), streaming.Length == 1);
        return new Verdict
        {
            Code = VerdictCode.PrimaryUnreachable,
            Summary = IsSilentToAll(view)
                ? $"{names} cannot be reached by Primacy, and {standbys} {(isOne ? "has" : "have")} received nothing "
                    + "from it since. It is idle, or its host is down."
                : $"{names} cannot be reached by Primacy, but {standbys} still "
                    + $"{(isOne ? "streams" : "stream")} from it.",
            Subjects = [.. suspects.Select(m => m.Id)],
            LazyEvidence = () => [.. view.Unreachable.Select(MemberEvidence.Unanswered), .. streaming.Select(Stream)],
        };
    }

    static Verdict DescribeServing(ClusterView view, AddressStatus address, Member[] streaming)
    {
        var primary = address.Member!.Id;
        var replication = NoPrimary.IsLostToStandbys(view) ? " No standby streams from it." : "";
        return new()
        {
            Code = VerdictCode.PrimaryUnreachable,
            Summary = $"{primary} cannot be reached by Primacy, but {address.Name} {address.Sentence}.{replication}",
            Subjects = [.. view.UnreachablePrimaries.Select(m => m.Id)],
            Causes = [new(CauseCode.AddressLeadsTo, [primary])],
            LazyEvidence = () => [.. view.Unreachable.Select(MemberEvidence.Unanswered), .. streaming.Select(Stream)],
        };
    }

    /// <summary>
    /// Checks that no standby has had a message from the primary since about its last answer to Primacy. A WAL
    /// receiver reports that it streams from a dead host until wal_receiver_timeout.
    /// </summary>
    internal static bool IsSilentToAll(ClusterView view) =>
        view.UnreachablePrimaries is [var primary]
        && primary.Newest?.Failure is ProbeFailure.TimedOut or ProbeFailure.Unreachable or ProbeFailure.NameNotFound
        && !IsHeardAfter(view, primary.LastKnown!.SeenAt)
        && view.Standbys.Where(m => StreamsFromPrimary(view, m))
            .All(m => m.State!.Upstream!.SecondsSinceMessage >= PauseMax.TotalSeconds);

    /// <summary>Checks that a standby has had a message from the primary clearly after a time.</summary>
    internal static bool IsHeardAfter(ClusterView view, DateTimeOffset time) =>
        view.Standbys.Any(m =>
            StreamsFromPrimary(view, m)
            && m.State!.Upstream!.SecondsSinceMessage < (m.Newest!.At - time - PauseMax).TotalSeconds
        );

    /// <summary>A standby that streams from another standby proves nothing about the primary.</summary>
    static bool StreamsFromPrimary(ClusterView view, Member standby) =>
        standby.State is { Upstream.IsStreaming: true }
        && (view.Replication.UpstreamOf(standby) is not { } upstream || view.IsUnreachable(upstream));

    static EvidenceItem Stream(Member member)
    {
        var upstream = member.State!.Upstream!;
        var lastMessage = upstream.SecondsSinceMessage is { } seconds
            ? $", last message {HumanReadable.Elapsed(TimeSpan.FromSeconds(Math.Max(0, seconds)))} ago"
            : "";
        return new(member.Id, $"{member.Id} streams from {upstream.Host}:{upstream.Port}{lastMessage}.");
    }
}
