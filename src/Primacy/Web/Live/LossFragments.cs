using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Saving;
using Primacy.Web.Api;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>Creates the fragments about the open losses of a cluster, and about those that have just ended.</summary>
internal sealed class LossFragments(
    ActiveMutes mutes,
    ShownIncidents shown,
    TimeProvider time,
    LossRegistry? losses = null
)
{
    /// <summary>Limits the size of the page. Further losses appear as these are closed.</summary>
    const int ShownMax = 4;

    static readonly TimeSpan OutcomeKept = TimeSpan.FromHours(12);

    public PageFragment[] Of(string cluster)
    {
        var now = time.GetUtcNow();
        var all = losses?.Of(cluster) ?? [];
        var open = (losses?.FiringOf(cluster) ?? []).Reverse();
        var ended = all.Where(one => one.FiredAt is not null && now - one.ResolvedAt < OutcomeKept)
            .MaxBy(one => one.ResolvedAt);
        if (ended is not null)
            ended = losses?.LedgerOf(cluster).FindCurrentEnd(ended);
        return
        [
            .. from incident in open.Append(ended).Take(ShownMax).OfType<Incident>()
            let section = new LossSection(shown.OfLoss(incident))
            let muted = section.IsOpen ? MuteRow.Describe(mutes.FindMute(section.Incident, now)) : null
            select new PageFragment(section.Incident.Key, () => Templates.Of(section with { Muted = muted })),
        ];
    }
}
