using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// The short steps of a DBA's work, as docs/server.md describes them.
/// </summary>
internal static class PlannedWork
{
    public static async Task SwitchOverAsync(Site site)
    {
        await site.Manager.SwitchOverAsync(site.DrawStandby());
        await site.WaitUntilWholeAsync();
        await site.Subscriber.FollowPromotionAsync(mayBeAhead: false);
    }

    public static async Task RestartInTurnAsync(Site site)
    {
        foreach (var node in site.Standbys.Append(site.Primary))
        {
            await site.Manager.RestartAsync(node);
            await site.WaitUntilWholeAsync();
        }
    }

    /// <summary>Stops all members for longer than any alert waits.</summary>
    public static Task RestartAllAsync(Site site) =>
        site.Installation.InWindowAsync(
            "power work",
            async () =>
            {
                await StopAllAsync(site);
                await site.DelayAsync(15);
                await site.Manager.BootAsync(site.Primary);
                await site.Manager.ReopenRoutersAsync();
                await site.Shop.WaitForCustomersAsync();
                await Task.WhenAll(site.Standbys.Select(site.Manager.BootAsync));
                await site.WaitUntilWholeAsync();
            }
        );

    /// <summary>Stops the standbys first, so that none of them takes over.</summary>
    public static async Task StopAllAsync(Site site)
    {
        await Task.WhenAll(site.Standbys.Select(site.Manager.StopAsync));
        await site.Manager.StopAsync(site.Primary);
    }

    /// <summary>Adds a column and an index, and rewrites the tables that every customer writes.</summary>
    public static async Task MigrateAsync(Site site)
    {
        var column = $"note_{site.Random.Next(1_000_000)}";
        var addition = $"ALTER TABLE invoices ADD {column} text DEFAULT 'none'";
        await site.Subscriber.QueryAsync(addition);
        await site.QueryAsync(addition);
        await site.QueryAsync($"CREATE INDEX CONCURRENTLY ON invoices ({column})");
        await site.QueryAsync("VACUUM FULL payments, accounts, products");
    }

    /// <summary>Keeps a stopped standby as a way back, which is then not needed.</summary>
    public static Task MigrateWithWayBackAsync(Site site) =>
        site.Installation.InWindowAsync(
            "migration",
            async () =>
            {
                var standby = site.DrawStandby();
                await site.Manager.StopAsync(standby);
                await MigrateAsync(site);
                await site.DelayAsync(10);
                await site.Manager.BootAsync(standby);
                await site.WaitUntilWholeAsync();
            }
        );

    /// <summary>Writes about 60 MB of WAL in one transaction, and keeps a part of the rows.</summary>
    public static Task LoadAsync(Site site) =>
        site.QueryAsync(
            """
            INSERT INTO prices SELECT generate_series(1, 40000) + (SELECT coalesce(max(id), 0) FROM prices), repeat('x', 1400);
            DELETE FROM prices WHERE id % 40 <> 0
            """
        );

    public static async Task AddMemberAsync(Site site)
    {
        site.Stack.Nodes = [.. site.Stack.Nodes, Site.Spare];
        site.Stack.Configure(Site.Spare);
        await site.PrepareHostAsync(Site.Spare);
        await site.Manager.ConfigureUpgradeAsync(Site.Spare, "data");
        await site.Manager.ChangePasswordAsync(Site.Spare, ManagedStack.PasswordOf("postgres"));
        await site.Stack.CloneAsync(Site.Spare, site.Primary);
        await site.WaitUntilWholeAsync();
        await site.Installation.InstallOnMemberAsync(Site.Spare);
        await site.Installation.RepeatInitAsync();
        await site.Installation.InstallCatchUpAsync(Site.Spare);
        await site.Manager.ChangeMembersAsync(retired: null);
    }

    public static async Task RemoveMemberAsync(Site site)
    {
        var node = site.DrawStandby();
        await site.Manager.StopAsync(node);
        await site.Installation.RunAsync(
            $"""
            sed -i -E -e '/name: {node},/d' -e 's|"http://{node}:8008/?"(, )?||' {Installation.Configuration}
            systemctl reload primacy
            """
        );
        await site.Hosts.PowerOffAsync(node);
        site.Stack.Nodes = [.. site.Stack.Nodes.Where(one => one != node)];
        await site.Manager.ChangeMembersAsync(node);
    }

    /// <summary>Replaces the volume of the primary, with the directory of its hooks.</summary>
    public static async Task ReplaceDiskAsync(Site site)
    {
        var node = site.Primary;
        await site.Systems.RootAsync(node, "primacy hooks check");
        await SwitchOverAsync(site);
        await site.Installation.InWindowAsync(
            "new disk",
            async () =>
            {
                await site.Manager.StopAsync(node);
                await site.Systems.PostgresAsync(node, "rm -rf data*");
                await site.Stack.CloneAsync(node, site.Primary);
                await site.WaitUntilWholeAsync();
            }
        );
        await site.Judge.CheckHooksAreMissedAsync([node]);
        await site.Installation.InstallHooksAsync(node);
    }

    /// <summary>Changes the passwords of Primacy's roles and of the superuser, and the token of the page.</summary>
    public static async Task ChangePasswordsAsync(Site site)
    {
        foreach (var (role, file) in ((string, string)[])[("primacy", "orders"), ("primacy_repair", "orders-repair")])
        {
            var password = $"{Guid.NewGuid():N}";
            await site.QueryAsync($"ALTER ROLE {role} PASSWORD '{password}'");
            await site.Installation.RunAsync($"echo {password} >/etc/primacy/{file}.password");
        }
        await site.Installation.AdmitAtPoolersAsync();
        await site.Installation.RunAsync("primacy plan orders --readiness");
        await site.Installation.RunAsync(
            $"echo {Guid.NewGuid():N} >/etc/primacy/admin.token\nsystemctl reload primacy"
        );
        var former = site.SuperuserPassword;
        site.SuperuserPassword = $"new-{Guid.NewGuid():N}";
        await site.QueryAsync($"ALTER ROLE postgres PASSWORD '{site.SuperuserPassword}'");
        foreach (var node in site.Stack.Nodes)
            await site.Manager.ChangePasswordAsync(node, former);
        await site.Installation.WritePasswordAsync();
    }

    /// <summary>The upgrade restarts the service, which would hide how it has grown until then.</summary>
    public static async Task UpgradeServiceAsync(Site site)
    {
        if (site.Installation.IsCurrent)
            await site.Judge.CheckGrowthAsync();
        await site.Installation.UpgradeServiceAsync();
    }

    /// <summary>Removes Primacy, and then uses the manager without it.</summary>
    public static async Task RemovePrimacyAsync(Site site)
    {
        await site.Judge.CheckGrowthAsync();
        await site.Installation.RemoveAsync();
        await site.Judge.CheckRemovalAsync();
        await SwitchOverAsync(site);
    }
}
