using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>
/// Primacy cannot reach the primary, but standbys still stream from it. This points to a network problem between
/// Primacy and the primary.
/// </summary>
internal static class PrimaryUnreachable
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("primary-unreachable", Severity.Warning, Detect)
        {
            FiresAfter = TimeSpan.FromSeconds(10),
            Title = VerdictTitles.OfSubjects("is unreachable", "are unreachable"),
            NextStep = _ => "Check whether the primary or the network to it is down.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy)
    {
        if (view.Primaries.Count > 0 || view.Unreachable.Count == 0 || StandbyClusters.IsDeclared(view, policy))
            return Detection.None;
        // It answers, with an error that affects clients as well.
        if (WritesBlocked.FindObstacle(view) is not null)
            return Detection.None;
        var streaming = view.Standbys.Where(m => StreamsFromPrimary(view, m)).ToArray();
        if (streaming.Length == 0)
            return view.Standbys.Count > 0 ? Detection.None : new Detection.Undetermined("no standby is reachable");
        var suspects = view.UnreachablePrimaries;
        var names = suspects.Count > 0 ? HumanReadable.List(suspects.Select(m => m.Id)) : "The primary";
        return new Verdict
        {
            Code = VerdictCode.PrimaryUnreachable,
            Summary =
                $"{names} cannot be reached by Primacy, but {HumanReadable.List(streaming.Select(m => m.Id))} still "
                + $"{(streaming.Length == 1 ? "streams" : "stream")} from it.",
            Subjects = [.. suspects.Select(m => m.Id)],
            LazyEvidence = () => [.. view.Unreachable.Select(MemberEvidence.Unanswered), .. streaming.Select(Stream)],
        };
    }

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
