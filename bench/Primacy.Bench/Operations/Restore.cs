using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>A mistaken DELETE, and the restore of docs/restore.md, which must lose only that.</summary>
internal static class Restore
{
    const string Stop = "sh ctl -m fast stop";

    public static async Task RunAsync(Site site)
    {
        await site.Judge.CheckBackupAsync();
        await site.Backups.BackUpAsync();
        await site.DelayAsync(3);
        var target = (await site.QueryAsync("SELECT now()::text"))[0];
        var mistake = (await site.QueryAsync("DELETE FROM addresses RETURNING pg_current_xact_id()::xid::text"))[0];
        await site.DelayAsync(8);
        await site.Installation.InWindowAsync(
            "restore",
            async () =>
            {
                await site.Shop.CloseAsync();
                await site.Subscriber.UnsubscribeAsync();
                await RestorePrimaryAsync(site, target);
                site.Hosts.Write(site.Primary, "shop.txt", Shop.Decisions);
                // Without the service, the exit code 3 also says that the copy may end early. The judge decides that.
                await site.Systems.PostgresAsync(
                    site.Primary,
                    $"PGPASSWORD={site.SuperuserPassword} primacy recover --from ~/lost "
                        + $"--primary 'host={site.Primary} user=postgres' --decisions shop.txt --skip {mistake} --yes"
                        + " || [ $? = 3 ]"
                );
                await site.ReturnToServiceAsync();
                await site.Installation.RunAsync("primacy status");
            }
        );
    }

    static async Task RestorePrimaryAsync(Site site, string target)
    {
        await site.Manager.PauseAsync();
        foreach (var node in site.Standbys)
            await site.Systems.PostgresAsync(node, Stop);
        await site.Systems.PostgresAsync(
            site.Primary,
            $"""
            {Stop}
            rm -rf ~/lost
            cp -a {site.Data}/pg_wal ~/lost
            {Backups.Command} restore --delta --type=time --target='{target}' --target-action=promote
            sh ctl start
            """
        );
        await site.Hosts.UntilAsync(
            async () => (await site.Stack.StateAsync(site.Primary)).Role is NodeRole.Primary,
            "the restore has reached its target"
        );
        // The clones would inherit the target.
        foreach (var name in (string[])["recovery_target_time", "recovery_target_action", "restore_command"])
            await site.QueryAsync($"ALTER SYSTEM RESET {name}");
    }
}
