using System.Text.RegularExpressions;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>The operator after a crash or a split, who does only what the alerts and Primacy's commands say.</summary>
internal sealed partial class OnCall(Site site)
{
    /// <summary>The time for which a split is left to Primacy and the manager, and that between two attempts.</summary>
    const double ReactionSeconds = 15;

    readonly HashSet<ReceivedAlert> _followed = [];

    ReceivedAlert[] Firing => site.Receiver.Firing;

    /// <summary>Follows the alerts until the cluster is whole and no alert is left.</summary>
    public async Task SettleAsync()
    {
        await site.Hosts.UntilAsync(
            async () =>
            {
                if (await site.Hosts.WithinAsync(ReactionSeconds, site.IsWholeAsync))
                    return true;
                if (Firing.Any(one => one.IsSplit))
                    await EndSplitAsync();
                return false;
            },
            "the cluster is whole again"
        );
        await site.WaitUntilWholeAsync();
        await site.Subscriber.FollowPromotionAsync();
        await site.Judge.CheckLossIsNamedAsync();
        await site.Hosts.WithinAsync(
            site.Hosts.DeadlineSeconds,
            async () =>
            {
                await RecoverAsync();
                await site.DelayAsync(1);
                return Firing is [] && await site.Judge.FindFaultOfStatusAsync() is null;
            }
        );
    }

    /// <summary>Runs the command of each new notification of lost commits.</summary>
    public async Task RecoverAsync()
    {
        foreach (var alert in Firing.Where(one => one.IsLoss && _followed.Add(one)))
        {
            site.Timeline.Add("OPERATOR", $"reads: {alert.Description}");
            if (LossFollowUp.RecoverCommand().Match(alert.Description) is not { Success: true } command)
                continue;
            // The answer 'consumer' states that the subscriber does not have the lost rows.
            await site.Subscriber.FollowPromotionAsync();
            await site.Systems.TryRootAsync(Site.Watcher, $"primacy {command.Value} --yes");
        }
    }

    /// <summary>Follows docs/guides/split.md. Given the choice, the operator keeps the promoted server.</summary>
    async Task EndSplitAsync()
    {
        var alerts = string.Join('\n', Firing.Where(one => one.IsSplit).Select(one => one.Description));
        site.Timeline.Add("OPERATOR", $"reads: {alerts}");
        var output = await RunAsync("primacy plan orders");
        // A standby can attach to the returned primary before repmgr has made it follow the new one.
        var stray = StrayStandby().Match(Blanks().Replace(output, " ")).Groups["node"];
        if (stray.Success)
        {
            await site.Manager.StopAsync(stray.Value);
            await site.DelayAsync(5);
            output = await RunAsync("primacy plan orders");
        }
        if (output.Contains("--keep", StringComparison.Ordinal))
            output = await RunAsync($"primacy plan orders --keep {site.Primary}");
        // The command waits for the rejoin, which may need the operator. The plan continues without it.
        if (Approval().Match(output) is { Success: true } approval)
            output += await RunAsync($"timeout 40 {approval.Value} paged");
        if (stray.Success)
            await site.Stack.CloneAsync(stray.Value, site.Primary);
        if (HungPatroni().Match(Blanks().Replace(alerts + output, " ")) is { Success: true } advice)
            await RestartPatroniAsync(advice.Groups["node"].Value);
    }

    async Task RestartPatroniAsync(string node)
    {
        site.Timeline.Add("OPERATOR", $"kills Patroni on {node}, and starts it again");
        await site.Hosts.KillAsync(node, "patroni");
        await site.Manager.BootAsync(node);
    }

    async Task<string> RunAsync(string command) => (await site.Systems.TryRootAsync(Site.Watcher, command)).Output;

    [GeneratedRegex(@"primacy plan orders .*--execute \w+.* --reason")]
    private static partial Regex Approval();

    [GeneratedRegex(@"Patroni on (?<node>\w+) does not respond\. [^.]*SIGKILL")]
    private static partial Regex HungPatroni();

    [GeneratedRegex(@"Make (?<node>\w+) follow \w+ through its HA manager, or stop it|Stop or rejoin (?<node>\w+)")]
    private static partial Regex StrayStandby();

    [GeneratedRegex(@"\s+")]
    private static partial Regex Blanks();
}
