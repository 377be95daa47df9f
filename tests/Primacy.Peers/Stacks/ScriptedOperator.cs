using System.Text.RegularExpressions;
using Primacy.Lab;

namespace Primacy.Peers.Stacks;

/// <summary>
/// The person on call. In both arms, they leave a cluster alone for the reaction time. Then they follow Primacy's
/// advice if it has any, and else use the manager's tools as "multiple-primaries" in the manual describes.
/// </summary>
internal sealed partial class ScriptedOperator(StackRun run)
{
    const int RepairSecondsMax = 60;

    readonly List<string> _actions = [];
    bool _hasApproved;

    public IReadOnlyList<string> Actions => _actions;

    ManagedStack Stack => run.Stack;

    /// <summary>Returns true when the cluster has settled, after at most this many interventions.</summary>
    public async Task<bool> AttendAsync(int rounds)
    {
        _hasApproved = false;
        for (var round = 0; !await WatchAsync(); round++)
        {
            if (round == rounds)
                return false;
            try
            {
                await InterveneAsync();
            }
            catch (Exception e) when (e is LabException || StackHosts.IsConnectionError(e))
            {
                run.Timeline.Add("OPERATOR", $"failed: {e.Message}");
            }
        }
        return true;
    }

    /// <summary>Waits for the reaction time, and longer while Primacy takes steps.</summary>
    async Task<bool> WatchAsync()
    {
        var reaction = Stack.Options.ReactionSeconds;
        if (await run.Hosts.WithinAsync(reaction, run.IsSettledAsync))
            return true;
        for (var end = Timeline.Now + RepairSecondsMax; Timeline.Now < end && IsRepairing(reaction); )
        {
            if (await run.Hosts.WithinAsync(1, run.IsSettledAsync))
                return true;
        }
        return false;
    }

    bool IsRepairing(int seconds) =>
        run.Primacy?.Actions.LastOrDefault() is { Text: not ("repair.decline" or "repair.interrupted") } last
        && Timeline.Now - last.At < seconds;

    async Task InterveneAsync()
    {
        var servers = await Stack.StatesAsync();
        run.Timeline.Add("OPERATOR", $"sees {string.Join(", ", servers)}");
        var primaries = servers.Where(server => server.Role is NodeRole.Primary).ToList();
        if (primaries is [])
        {
            Record("restore a primary");
            await Stack.RestorePrimaryAsync(servers);
            return;
        }
        var kept = await ChooseAsync(primaries);
        if (run.Primacy is { } primacy)
        {
            if (primaries.Count > 1 && !_hasApproved && await TryApproveAsync(primacy, kept.Node))
                return;
            if (kept.IsFenced)
            {
                Record("lift the fence");
                await primacy.PlanAsync("--reopen", "--reason", "the only primary is fenced");
            }
        }
        await RepairByHandAsync(kept, servers);
    }

    /// <summary>Keeps the leader; else the only primary with commits since the promotion; else the newest.</summary>
    async Task<ServerState> ChooseAsync(List<ServerState> primaries)
    {
        var leader = await Stack.LeaderAsync();
        var promotions = Stack.Starts().Where(start => start.Kind is StartKind.Promotion).ToList();
        var since = promotions.LastOrDefault()?.At ?? 0;
        return primaries.MaxBy(server =>
            (
                server.Node == leader,
                run.Clients.Any(client => client.HasCommitted(server.Node, since)),
                promotions.FindLastIndex(start => start.Node == server.Node)
            )
        )!;
    }

    /// <summary>Approves the plan, or without one a plan that keeps the recommended or the chosen primary.</summary>
    async Task<bool> TryApproveAsync(PrimacyService primacy, string chosen)
    {
        string[][] requests =
        [
            [],
            ["--keep", await primacy.FieldAsync("", "keep") ?? chosen],
        ];
        foreach (var words in requests)
        {
            if (Hash().Match(await primacy.PlanAsync(words)) is not { Success: true } hash)
                continue;
            Record("approve the plan");
            _hasApproved = true;
            // The command follows the repair to its end, which may need another intervention.
            _ = primacy.PlanAsync([.. words, "--execute", hash.Groups[1].Value, "--reason", "paged"]);
            return true;
        }
        return false;
    }

    async Task RepairByHandAsync(ServerState kept, IReadOnlyList<ServerState> servers)
    {
        var strays = servers.Select(server => server.Node).Except([kept.Node, .. kept.Standbys]).ToList();
        await Task.WhenAll(strays.Select(Stack.StopAsync));
        var stopped = Timeline.Now;
        if (!await run.Hosts.WithinAsync(1, () => Task.FromResult(run.RoutesTo(kept.Node, stopped))))
        {
            Record("reset the router");
            await Stack.ResetRouterAsync();
        }
        foreach (var node in strays)
        {
            Record($"rejoin {node}");
            await Stack.RejoinAsync(node, kept.Node);
        }
    }

    void Record(string action)
    {
        _actions.Add(action);
        run.Timeline.Add("OPERATOR", action);
    }

    [GeneratedRegex("--execute ([0-9a-f]{16})")]
    private static partial Regex Hash();
}
