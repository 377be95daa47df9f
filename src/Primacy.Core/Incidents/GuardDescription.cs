using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Explains that a member is down because the guard has refused to start it.</summary>
internal static class GuardDescription
{
    /// <summary>
    /// Adds each refusal to the state of a cluster. Its step replaces one that only waits for the member or asks why it
    /// is down. An outage, a split and the rows of a loss still come first.
    /// </summary>
    public static IncidentStatus AddTo(IncidentStatus status, ClusterView view, Verdict headline)
    {
        var takesNext =
            headline.Severity is not Severity.Critical
            && (status.Awaited is AwaitedStep.Rejoin || status is { Action: NextAction.None, Command: null });
        foreach (var (member, reason) in FindRefused(view))
        {
            var (cause, step) = Describe(view, member, reason);
            var retry = reason.CanPass ? " It keeps trying." : "";
            var text = $"The guard has refused to start {member}: {cause}.{retry}{(takesNext ? "" : $" {step}")}";
            status = status with { Detail = $"{text} {status.Detail ?? status.Refusal}".TrimEnd() };
            if (takesNext)
                status = status with { Next = step, Command = null };
            takesNext = false;
        }
        return status;
    }

    static IEnumerable<(InstanceId Member, GuardReason Reason)> FindRefused(ClusterView view) =>
        view
            .Members.SelectMany(one => one.State?.Usage?.GuardRefusals ?? [])
            .SelectMany(refusal => FindSender(view, refusal).Select(member => (member.Id, refusal.Reason)))
            .DistinctBy(one => one.Id);

    /// <summary>
    /// Returns the stopped member that a refusal is about, or nothing if that is ambiguous. A proxy or a second network
    /// may have changed the address or the port, so each only narrows the choice.
    /// </summary>
    static Member[] FindSender(ClusterView view, GuardRefusal refusal)
    {
        Member[] members = [.. view.Members];
        members = Prefer(members, one => refusal.Address == (one.KnownAddress ?? one.Instance.Host));
        members = Prefer(members, one => one.Instance.Port == refusal.Port);
        return Array.FindAll(members, one => one.State is null) is [var only] ? [only] : [];

        static Member[] Prefer(Member[] all, Predicate<Member> matches) =>
            Array.FindAll(all, matches) is [_, ..] found ? found : all;
    }

    static (string Cause, string Step) Describe(ClusterView view, InstanceId member, GuardReason reason)
    {
        var primary = view.Primaries is [var only] ? only.Id.Name : "the new primary";
        var log = $"Read the guard's message in the system log of {member}";
        var rejoin = view.Primaries is [var kept]
            ? PlatformAdvice.Rejoin(view.Platform, member, kept.Instance, RejoinLogin.Of(view, member, kept.Instance))
            : "Restore one primary first.";
        return reason switch
        {
            GuardReason.NewPrimaryDisputed => (
                $"not all other members follow {primary}",
                $"Make the other standbys follow {primary}."
            ),
            GuardReason.NewPrimaryUnused => (
                $"no client has committed on {primary} yet, so {member} may be the better copy",
                $"If {primary} is the one to keep, send the clients there."
            ),
            GuardReason.OtherPrimarySilent => (
                "there was another primary, which does not respond to the guard now",
                $"Check that the other primary runs, and that {member} can log in there."
            ),
            GuardReason.NotCompared => ($"it cannot read the WAL of {primary}", $"{log}, and remove the cause."),
            GuardReason.Alone => (
                "no other member has responded to it",
                $"Check that {member} can log in to the other members."
            ),
            GuardReason.OtherPrimaryGone => (
                "the other primary is fenced or gone, and only a person may start the old one after that",
                $"If {member} is the one to keep, start it again."
            ),
            GuardReason.Replaced => ($"{primary} has replaced it", rejoin),
            GuardReason.NeedsChoice => (
                $"it cannot decide whether to keep {member} or {primary}",
                $"{log}, and decide. If you keep {primary}: {rejoin}"
            ),
            GuardReason.OtherCluster => (
                "its data belongs to another cluster than that of the other members",
                $"Check the data directory of {member}: it or the other members were initialized again."
            ),
            _ => ("its rejoin has failed", $"{log}, which has the cause and the next command."),
        };
    }
}
