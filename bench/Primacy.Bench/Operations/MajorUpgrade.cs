using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// pg_upgrade into a new data directory, as in docs/server.md. The standbys are cloned again.
/// </summary>
internal static class MajorUpgrade
{
    public const int NewVersion = 17;

    public static async Task RunAsync(Site site)
    {
        await site.Judge.CheckBackupAsync();
        await site.Installation.InWindowAsync(
            "major upgrade",
            async () =>
            {
                await site.Shop.CloseAsync();
                await site.Subscriber.UnsubscribeAsync();
                await UpgradeServersAsync(site);
                site.Shop.Open();
                await site.Subscriber.SubscribeAsync();
                await site.Backups.BackUpAsync();
            }
        );
        // 'init' would rightly report a standby that Patroni is restarting.
        if (site.Manager.KeepsLogicalSlots)
            await site.Subscriber.WaitForSlotCopiesAsync();
        await site.Judge.CheckHooksAreMissedAsync(site.Stack.Nodes);
        foreach (var node in site.Stack.Nodes)
            await site.Installation.InstallHooksAsync(node);
        await site.Installation.RepeatInitAsync();
        await site.Installation.RunAsync("primacy plan orders --readiness");
    }

    static async Task UpgradeServersAsync(Site site)
    {
        await site.Manager.BeginUpgradeAsync();
        await PlannedWork.StopAllAsync(site);
        var (programs, data) = (Site.ProgramsOf(site.Version), site.Data);
        (site.Version, site.Data) = (NewVersion, $"data{NewVersion}");
        foreach (var node in site.Stack.Nodes)
        {
            await site.UseVersionAsync(node, NewVersion);
            await site.Manager.ConfigureUpgradeAsync(node, data);
        }
        await site.Systems.PostgresAsync(
            site.Primary,
            $"""
            initdb -D {site.Data} --no-sync --locale=C -E UTF8 -A trust >/dev/null
            pg_upgrade --link --no-sync -b {programs} -B {Site.ProgramsOf(
                NewVersion
            )} -d {data} -D {site.Data} >upgrade.log
            """
        );
        foreach (var node in site.Stack.Nodes)
            site.Backups.Configure(node);
        await site.Systems.PostgresAsync(site.Primary, $"{Backups.Command} stanza-upgrade --no-online");
        await site.Manager.StartUpgradedAsync(data);
        await site.Hosts.UntilAsync(
            async () => (await site.Stack.StateAsync(site.Primary)).Role is NodeRole.Primary,
            "the upgraded primary runs"
        );
        foreach (var node in site.Stack.Nodes)
            await site.Systems.PostgresAsync(node, $"rm -rf {data}");
        foreach (var node in site.Standbys)
            await site.Stack.CloneAsync(node, site.Primary);
        await site.WaitUntilWholeAsync();
    }
}
