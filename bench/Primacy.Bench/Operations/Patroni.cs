using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Patroni 4 behind HAProxy, with a permanent slot for the subscriber.</summary>
internal sealed class Patroni(Site site, StackOptions options)
    : ClusterManager(site, new PatroniStack(site.Hosts, options))
{
    const string Control = "patronictl -c patroni.yml";

    /// <summary>Without ignore_slots, Patroni drops the slots with which a subscription copies its tables.</summary>
    const string DynamicSettings = $$"""
        ttl: 24
        loop_wait: 3
        retry_timeout: 10
        slots: { {{Subscriber.Slot}}: { type: logical, database: {{Site.Database}}, plugin: pgoutput } }
        ignore_slots: [{ type: logical }]
        postgresql: { recovery_conf: { restore_command: "pgbackrest --stanza=orders archive-get %f %p" } }
        """;

    public override string FileName => "patroni.yml";

    public override bool KeepsLogicalSlots => true;

    public override Task PrepareHostAsync(string node) =>
        Systems.RunQuietlyAsync(node, "ln -sf \"$PWD/patroni.yml\" /etc/patroni/config.yml");

    public override async Task CreateAsync()
    {
        await Stack.StartAsync();
        await Stack.StartRouterAsync();
        // A slot cannot decode WAL that is older than its publication.
        await Site.QueryAsync(Subscriber.Publication);
        Hosts.Write(Site.Primary, "dynamic.yml", DynamicSettings);
        await ControlAsync("edit-config --force --quiet --apply dynamic.yml");
    }

    public override Task ChangeMembersAsync(string? retired) => Stack.ResetRouterAsync(Site.Primary);

    /// <summary>Patroni restarts a new standby once more, to copy the slot.</summary>
    public override async Task WaitUntilReadyAsync()
    {
        foreach (var node in Stack.Nodes)
            await Hosts.UntilAsync(() => Site.Subscriber.HasSlotAsync(node), $"{node} has the subscriber's slot");
        await Stack.PrepareAsync(Site.Primary);
    }

    public override Task PauseAsync() => ControlAsync("pause --wait");

    public override Task ResumeAsync() => ControlAsync("resume --wait");

    public override async Task StopAsync(string node)
    {
        Site.Note($"Patroni is stopped on {node}");
        await Hosts.SignalAsync(node, HostSignal.Terminate, "patroni");
        await Hosts.UntilAsync(async () => !await Hosts.IsRunningAsync(node, "patroni"), $"Patroni ends on {node}");
    }

    public override Task SuspendAsync(string node) => Hosts.SignalAsync(node, HostSignal.Stop, "patroni");

    public override Task ContinueAsync(string node) => Hosts.SignalAsync(node, HostSignal.Continue, "patroni");

    public override Task RestartAsync(string node) => ControlAsync($"restart orders {node} --force", "Success");

    public override Task SwitchOverAsync(string candidate) =>
        ControlAsync($"switchover --candidate {candidate} --force", "Successfully");

    public override async Task ReinitializeAsync(string node)
    {
        await Hosts.UntilAsync(async () => await Stack.LeaderAsync() == Site.Primary, $"{Site.Primary} is the leader");
        await ControlAsync($"reinit orders {node} --force --wait", "Success");
    }

    public override Task ConfigureUpgradeAsync(string node, string formerData) =>
        Systems.PostgresAsync(
            node,
            $"sed -i -e '/^  data_dir:/s|/{formerData}$|/{Site.Data}|' "
                + $"-e 's|^  bin_dir: .*|  bin_dir: {Site.ProgramsOf(Site.Version)}|' patroni.yml\n"
                + $"sed -i 's|~/{formerData} |~/{Site.Data} |' ctl"
        );

    /// <summary>Follows Patroni's manual: the keys of the former system are removed.</summary>
    public override async Task StartUpgradedAsync(string formerData)
    {
        await Systems.PostgresAsync(
            Site.Primary,
            $"cp {formerData}/patroni.dynamic.json {Site.Data}\n"
                + $"printf 'orders\\nYes I am aware\\n' | {Control} remove orders"
        );
        await BootAsync(Site.Primary);
        await Hosts.UntilAsync(async () => await Stack.LeaderAsync() == Site.Primary, $"{Site.Primary} is the leader");
    }

    public override async Task ChangePasswordAsync(string node, string former)
    {
        await Systems.PostgresAsync(node, $"sed -i 's/{former}/{Site.SuperuserPassword}/' patroni.yml");
        await Hosts.SignalAsync(node, HostSignal.Hangup, "patroni");
    }

    /// <summary>patronictl also exits with 0 if Patroni refuses a request.</summary>
    async Task ControlAsync(string arguments, string success = "")
    {
        var output = await Systems.PostgresAsync(Site.Primary, $"{Control} {arguments}");
        if (!output.Contains(success, StringComparison.Ordinal))
            throw new Lab.LabException($"patronictl {arguments} has failed: {output}");
    }
}
