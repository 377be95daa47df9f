using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>The part of a primary's WAL whose commits were acknowledged only after standbys had them.</summary>
/// <param name="Setting">The value of synchronous_standby_names.</param>
/// <param name="From">The position at which that value was first observed.</param>
/// <param name="Senders">The highest number of standbys that were connected since then.</param>
/// <param name="At">The last time at which the primary had that value, or was down.</param>
internal sealed record SynchronousCommits(string Setting, Lsn From, int Senders, DateTimeOffset At)
{
    /// <summary>A primary that was not observed for longer may have continued with another setting.</summary>
    static readonly TimeSpan UnobservedMax = TimeSpan.FromMinutes(1);

    /// <summary>Returns the part after an answer of the primary; null if its commits do not wait.</summary>
    public static SynchronousCommits? After(SynchronousCommits? before, ServerState? primary, DateTimeOffset now) =>
        primary is not { CommitsWaitForStandbys: true, SynchronousStandbyNames: not "" and var setting } ? null
        : before?.Setting == setting
            ? before with
            {
                Senders = Math.Max(before.Senders, primary.Standbys.Count),
                At = now,
            }
        : new(setting, primary.Lsn, primary.Standbys.Count, now);

    /// <summary>Extends the time without a gap. A server that is down cannot continue with another setting.</summary>
    public SynchronousCommits ConfirmedAt(DateTimeOffset now) =>
        now < At || now - At > UnobservedMax ? this : this with { At = now };

    /// <summary>Checks that too few standbys can have WAL after the fork to have confirmed a commit there.</summary>
    public bool Covers(Lsn fork, InstanceId former, ClusterView view, Member successor)
    {
        if (fork < From || view.At - At > UnobservedMax)
            return false;
        var standbys = SynchronousStandbys.Parse(Setting);
        var candidates = view.Members.Where(one => one.Id != former && standbys.Includes(NameOf(one))).ToArray();
        var outsiders = standbys.Names.Contains("*")
            ? Math.Max(0, Senders - candidates.Length)
            : standbys.Names.Count(name =>
                !view.Members.Any(one => name.Equals(NameOf(one), StringComparison.OrdinalIgnoreCase))
            );
        return outsiders + candidates.Count(one => !EndsAtFork(one)) < standbys.Required;

        bool EndsAtFork(Member member) =>
            member.Id == successor.Id
            || member.State?.WalEnd <= fork
            || (member.State is { Upstream.IsStreaming: true } state && state.Timeline == successor.KnownTimeline);

        // One list often names all members, also a primary that was never observed as a standby.
        string NameOf(Member member) => member.LastKnown?.ApplicationName ?? (member.Id == former ? former.Name : "");
    }
}
