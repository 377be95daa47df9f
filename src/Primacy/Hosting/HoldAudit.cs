using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Hosting;

/// <summary>
/// Writes the holds that guards report to the log and the audit log. The service is absent during a hold, so it can
/// only report one afterwards.
/// </summary>
internal sealed class HoldAudit(SnapshotFeed feed, MuteService audit, TimeProvider time)
{
    /// <summary>The entries that are searched for a hold that was reported before a restart of the service.</summary>
    const int EntriesMax = 1000;

    static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    readonly Dictionary<(string Cluster, InstanceId Member), GuardStatus> _reported = [];

    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(stop))
        {
            foreach (var (cluster, snapshot) in feed.Newest)
            {
                foreach (var member in snapshot.View.Members)
                {
                    if (member.State?.Usage?.Guard is { LastHold.End: not null } status)
                        Report(cluster, member.Id, status);
                }
            }
        }
    }

    void Report(string cluster, InstanceId member, GuardStatus status)
    {
        if (_reported.GetValueOrDefault((cluster, member)) == status)
            return;
        var text = status.DescribeLastHold(member)!;
        try
        {
            if (!audit.ReadAudit(null, EntriesMax).Any(one => (one.Target, one.Reason) == (cluster, text)))
                audit.RecordAudit(AuditEntry.HoldAction, cluster, text, RepairRun.Automation);
            _reported[(cluster, member)] = status;
        }
        catch (JournalException)
        {
            // The next round tries again, and the watchers report the journal's fault.
        }
    }
}
