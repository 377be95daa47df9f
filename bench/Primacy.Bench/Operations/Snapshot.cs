using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// The return of the primary to a snapshot, as in docs/server.md. All later commits come back.
/// </summary>
internal static class Snapshot
{
    const string Stop = "sh ctl -m fast stop";

    /// <param name="isPromoted">True to begin a new timeline, as a restore does.</param>
    public static async Task RevertAsync(Site site, bool isPromoted)
    {
        await site.Judge.CheckBackupAsync();
        await site.Installation.InWindowAsync(
            "snapshot",
            async () =>
            {
                await site.Subscriber.UnsubscribeAsync();
                await site.Manager.PauseAsync();
                await site.Systems.PostgresAsync(site.Primary, $"{Stop}\ncp -a {site.Data} snapshot\nsh ctl start");
                await site.Hosts.UntilAsync(site.IsWholeAsync, "the standbys stream again");
                await site.Manager.ReopenRoutersAsync();
                await site.Shop.WaitForCustomersAsync();
                await site.DelayAsync(5);
                await site.Shop.CloseAsync();
                await StartSnapshotAsync(site, isPromoted);
                await site.Judge.CheckLossIsNamedAsync();
                await site.Installation.RunAsync("primacy recover orders --yes");
                if (!isPromoted)
                    await site.Backups.ResetAsync();
                foreach (var node in site.Standbys)
                    await site.Systems.PostgresAsync(node, Stop);
                await site.ReturnToServiceAsync();
                await site.Backups.BackUpAsync();
            }
        );
    }

    static async Task StartSnapshotAsync(Site site, bool isPromoted)
    {
        var recovery = isPromoted
            ? "touch snapshot/recovery.signal; echo \"restore_command = 'false'\" >>snapshot/postgresql.auto.conf"
            : "";
        await site.Systems.PostgresAsync(
            site.Primary,
            $"{Stop}\n{recovery}\nrm -rf {site.Data}\nmv snapshot {site.Data}\nsh ctl start"
        );
        await site.Hosts.UntilAsync(
            async () => (await site.Stack.StateAsync(site.Primary)).Role is NodeRole.Primary,
            "the snapshot runs"
        );
        await site.QueryAsync("ALTER SYSTEM RESET restore_command");
    }
}
