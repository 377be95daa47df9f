using System.Globalization;
using System.Text.Json.Nodes;

namespace Primacy.Peers.Kubernetes;

/// <summary>
/// The release in <c>eng/node/postgresql-ha</c> and Primacy's chart with <c>protect</c>, on a real node. It is split,
/// left alone, and then judged by the application's log and by the servers.
/// </summary>
/// <param name="program">The path of the built program.</param>
internal sealed class ProtectedRelease(KubernetesNode node, string program)
{
    public const string Cluster = "shop.orders";

    const string Split = "multiple-primaries is firing";
    const string Write = "INSERT INTO orders (mark) VALUES (0)";
    const string Addresses = "--output=jsonpath={..podIP}";

    /// <summary>The ports from which the pods of the database connect, as set in the chart.</summary>
    const string MemberPorts = "20000-29999";

    static readonly TimeSpan PartitionTime = TimeSpan.FromSeconds(150);
    static readonly TimeSpan RouterSilence = TimeSpan.FromSeconds(4);

    /// <summary>The time after a fence in which pgpool may still read from the fenced side.</summary>
    static readonly TimeSpan MoveTime = TimeSpan.FromSeconds(10);

    /// <summary>The log's words for a fence before a plan, and within one.</summary>
    static readonly string[] FenceTexts = ["repair.fence", "fence (sql), is done", "fence (pod), is done"];

    string _url = "";

    public DatabaseRelease Database => field ??= new(node, () => Log().Select(line => line.Text));

    static string[] Pods => DatabaseRelease.Pods;

    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    string TokenFile => Path.Combine(node.Directory, "token");

    /// <summary>Installs Primacy as the guide does, and the database while Primacy watches.</summary>
    public async Task InstallAsync()
    {
        await Database.LoadImageAsync();
        await InstallServiceAsync();
        await Database.ApplyAsync();
        await WaitUntilWholeAsync();
    }

    public async Task InstallServiceAsync()
    {
        await node.RunAsync("eng/node/image", "primacy", Path.GetDirectoryName(program)!);
        await node.RunAsync([
            .. "helm install primacy deploy/helm/primacy --namespace primacy --create-namespace --set".Split(' '),
            "image.repository=localhost/primacy,image.tag=local,"
                + "discovery.namespaces={shop},discovery.readSecrets=true,repair.mode=protect,"
                + "repair.sequenceGap=auto,repair.maxLostTransactions=unlimited",
        ]);
        await File.WriteAllTextAsync(
            TokenFile,
            await ReadAsync("secret/primacy-approver", ".data.token | base64decode")
        );
        _url = $"http://{await ReadAsync("service/primacy", ".spec.clusterIP")}:9432";

        Task<string> ReadAsync(string name, string field) =>
            node.RunAsync("kubectl", "--namespace", "primacy", "get", name, $"--output=go-template={{{{{field}}}}}");
    }

    /// <summary>Runs a command of Primacy outside of its pod, as on a laptop.</summary>
    public Task<string> PrimacyAsync(params string[] arguments) =>
        node.RunAsync([program, .. arguments, "--url", _url, "--token-file", TokenFile]);

    /// <summary>
    /// Ends process 1 of the primary's container. Its successor chooses its role at once, and starts after a time.
    /// </summary>
    /// <returns>The result; null if that has not split the cluster.</returns>
    public async Task<ReleaseRound?> KillAsync(TimeSpan startTime)
    {
        var start = await BeginAsync();
        await Database.KillAndHoldAsync(await Database.FindPrimaryAsync());
        await Task.Delay(startTime, TimeProvider.System);
        Database.Unmark(DatabaseRelease.StartHold);
        var released = Now;
        await Database.UntilAsync(
            () => Find(Split, start) is not null || Now - released > TimeSpan.FromSeconds(30),
            "a split"
        );
        if (Find(Split, start) is not null)
            return await JudgeAsync(start);
        await WaitUntilWholeAsync();
        return null;
    }

    /// <summary>
    /// Cuts the primary off from its standbys until their pods are replaced. pgpool still reaches all.
    /// </summary>
    /// <param name="isSilent">True to drop packets, so that the servers notice it only after their timeouts.</param>
    public async Task<ReleaseRound> PartitionAsync(bool isSilent)
    {
        var start = await BeginAsync();
        await CutAsync(await Database.FindPrimaryAsync(), isSilent);
        var round = await JudgeAsync(start);
        await node.RunAsync("nft", "delete table ip split");
        return round;
    }

    /// <summary>Cuts the primary off for 150 s, also from the pods that replace its standbys.</summary>
    public async Task<ReleaseRound> LastingPartitionAsync()
    {
        var start = await BeginAsync();
        var primary = await Database.KubectlAsync(
            "get",
            "pod",
            await Database.FindPrimaryAsync(),
            "--output=jsonpath={..podIP}"
        );
        await AddRulesAsync(
            "split",
            $"ip saddr {primary} tcp sport {MemberPorts} drop",
            $"ip saddr {primary} tcp dport {MemberPorts} drop",
            $"ip daddr {primary} tcp sport {MemberPorts} drop"
        );
        await Task.Delay(PartitionTime, TimeProvider.System);
        await node.RunAsync("nft", "delete table ip split");
        var reconnected = Now;
        await WaitUntilWholeAsync();
        return await MeasureAsync(start, reconnected);
    }

    /// <summary>Causes a lasting partition in which a primary that is restarted comes back without its fence.</summary>
    public async Task<ReleaseRound> LoseFenceAsync()
    {
        Database.Mark("reset-settings");
        var round = await LastingPartitionAsync();
        Database.Unmark("reset-settings");
        return round;
    }

    /// <summary>
    /// Causes a lasting partition, during which Primacy gets pgpool's answers late half of the time. The application
    /// is not delayed.
    /// </summary>
    public async Task<ReleaseRound> DelayRouterAsync()
    {
        var primacy = await FindPrimacyAddressAsync();
        var pgpool = await Database.KubectlAsync(
            "get",
            "pod",
            "--selector",
            "app.kubernetes.io/component=pgpool",
            Addresses
        );
        var round = LastingPartitionAsync();
        using var timer = new PeriodicTimer(RouterSilence, TimeProvider.System);
        for (var end = Now + PartitionTime; Now < end; await timer.WaitForNextTickAsync())
        {
            await AddRulesAsync("late", $"ip saddr {{ {pgpool.Replace(' ', ',')} }} ip daddr {primacy} drop");
            await timer.WaitForNextTickAsync();
            await node.RunAsync("nft", "delete table ip late");
        }
        return await round;
    }

    /// <summary>
    /// Lets the primary acknowledge rows that no standby gets, and return after its successor has served a client.
    /// pgpool has not failed over yet.
    /// </summary>
    /// <param name="recover">Gets the lost rows back; null for <c>recover --yes</c>.</param>
    public async Task<ReleaseRound> ReturnAsync(Func<Task>? recover = null)
    {
        var start = await BeginAsync();
        var former = await FailOverWithLossAsync(start);
        await Database.UntilAsync(
            async () =>
                (await Database.TrySqlAsync(Pods.First(pod => pod != former), Write)).IsSuccess
                || (await Database.TrySqlAsync(Pods.Last(pod => pod != former), Write)).IsSuccess,
            "a commit on a successor"
        );
        Database.Unmark(DatabaseRelease.StartHold);
        await Database.UntilAsync(() => Find(Split, start) is not null, "a split");
        await node.RunAsync("nft", "delete table ip split");
        return await JudgeAsync(start, recover);
    }

    /// <summary>Lets pgpool follow a failover, and go back to the old primary when that has returned.</summary>
    public async Task<ReleaseRound> ReturnWithRouterAsync()
    {
        var start = await BeginAsync();
        var former = await FailOverWithLossAsync(start);
        var left = Now;
        await Database.UntilAsync(() => MovePgpoolAsync("leave"), "pgpool leaves the old primary");
        await Database.UntilAsync(() => Database.Application.HasServedAll(left), "the clients use the new primary");
        // Otherwise the fence would usually come before pgpool's return. The server must be unreachable: if it refused
        // connections, Primacy would take it for stopped, and move pgpool away again before any client has written.
        var (primacy, hidden) = (
            await FindPrimacyAddressAsync(),
            await Database.KubectlAsync("get", "pod", former, Addresses)
        );
        await AddRulesAsync("hide", $"ip saddr {primacy} ip daddr {hidden} reject with icmp host-unreachable");
        Database.Unmark(DatabaseRelease.StartHold);
        await Database.UntilAsync(TryReturnAsync, "pgpool returns to the old primary, and a client commits there");
        await node.RunAsync("nft", "delete table ip hide");
        await Database.UntilAsync(() => Find(Split, start) is not null, "a split");
        await node.RunAsync("nft", "delete table ip split");
        var round = await JudgeAsync(start);
        // The deletion of the pod would also make pgpool leave it, so the clients have to commit before that.
        var (fenced, deleted) = (Find("Primacy has fenced", start), Find("fence (pod), starts", start));
        return Database.Application.Commits(start).Any(one => one.At > fenced && one.At < deleted)
            ? round
            : throw Database.Failure("No client has committed between the fence and the deletion of the pod.");

        // An accepted request proves nothing: pgpool chooses again if its probe attaches a standby or restarts it.
        async Task<bool> TryReturnAsync()
        {
            if (!await MovePgpoolAsync("return"))
                return false;
            var returned = Now;
            await Database.UntilAsync(
                () => Database.Application.Commits(returned) is not [],
                "a commit after pgpool's return"
            );
            return await FindLastCommitAsync() > returned;
        }

        async Task<bool> MovePgpoolAsync(string verb)
        {
            const string Pgpool = "kubectl --namespace shop exec deployment/orders-postgresql-ha-pgpool -- /pgpool";
            return (await node.TryRunAsync([.. Pgpool.Split(' '), verb, $"{Array.IndexOf(Pods, former)}"])).IsSuccess;
        }

        async Task<DateTimeOffset> FindLastCommitAsync() =>
            ApplicationLog.TimeOf(
                ApplicationLog.Number(await Database.SqlAsync(former, "SELECT max(mark) FROM orders"))
            );
    }

    /// <summary>Returns the lines of Primacy's log since a time.</summary>
    public IEnumerable<(DateTimeOffset At, string Text)> Log(DateTimeOffset since = default) =>
        from line in node.ReadLogs("primacy_*")
        let fields = line.Split(' ', 4)
        let at = DateTimeOffset.Parse(fields[0], CultureInfo.InvariantCulture)
        where at >= since
        select (at, fields[3].Replace("orders-postgresql-ha-postgresql-", "pg", StringComparison.Ordinal));

    /// <summary>Automation makes one repair an hour, so it is re-armed between two splits.</summary>
    async Task<DateTimeOffset> BeginAsync()
    {
        if (Find("repair.end", default) is not null)
        {
            await WaitUntilWholeAsync();
            await PrimacyAsync("plan", Cluster, "--rearm", "--reason", "the next round");
        }
        return Now;
    }

    /// <summary>Returns the old primary, which has rows that no standby has got. Its start is held.</summary>
    async Task<string> FailOverWithLossAsync(DateTimeOffset start)
    {
        var former = await Database.FindPrimaryAsync();
        await Database.LagAsync(former);
        await Database.KillAndHoldAsync(former);
        // However late the next container asks its partners, it does not learn of the successor.
        await CutAsync(former, isSilent: false);
        await Database.UntilAsync(() => Find("took over from", start) is not null, "a failover");
        return former;
    }

    Task<string> FindPrimacyAddressAsync() =>
        node.RunAsync("kubectl", "--namespace", "primacy", "get", "pod", "primacy-0", Addresses);

    public async Task WaitUntilWholeAsync()
    {
        await Database.WaitUntilWholeAsync();
        await Database.UntilAsync(
            async () =>
                await node.TryRunAsync("busybox", "wget", "-qO-", $"{_url}/api/v1/clusters/{Cluster}")
                    is { IsSuccess: true } page
                && JsonNode.Parse(page.StandardOutput)!["verdict"]?.ToString() == "healthy",
            "Primacy shows a healthy cluster"
        );
    }

    async Task<ReleaseRound> JudgeAsync(DateTimeOffset start, Func<Task>? recover = null)
    {
        await Database.UntilAsync(() => Find("repair.end", start) is not null, "the end of a repair");
        var ended = Find("repair.end", start)!.Value;
        if (Find("verify, is done", start) is null)
            throw Database.Failure("The repair was not verified.");
        await Database.UntilAsync(() => Database.HasWholeCommit(ended), "a commit after the repair");
        return await MeasureAsync(start, Find("fence (pod), is done", start)!.Value, recover);
    }

    /// <param name="brokenAt">A time at which the cluster was not whole yet.</param>
    async Task<ReleaseRound> MeasureAsync(DateTimeOffset start, DateTimeOffset brokenAt, Func<Task>? recover = null)
    {
        var split = Find(Split, start) ?? throw Database.Failure("No split was reported.");
        var fenced = FenceTexts.Min(text => Find(text, start)) ?? throw Database.Failure("No fence was reported.");
        var whole = Later(Now, fenced + MoveTime);
        await Database.UntilAsync(() => Database.Application.HasServedAll(whole), "an answer for each client");
        var commits = Database.Application.Commits(start);
        var missing = (await Database.CountRowsAsync())
            .Where(row => row.Count == 0)
            .Select(row => row.Mark)
            .ToHashSet();
        var moved = Later(fenced + MoveTime, commits.First(one => one.At > fenced && !missing.Contains(one.Mark)).At);
        var staleReads = Database.Application.CountStaleReads(moved, missing);
        await (recover ?? RecoverAsync)();
        var rows = await Database.CountRowsAsync();
        DateTimeOffset[] times = [start, .. commits.Select(one => one.At)];
        return new(
            commits.First(one => one.At > brokenAt && one.Standbys == 2).At - split,
            times.Zip(times.Skip(1), (before, after) => after - before).Max(),
            missing.Count,
            rows.Count(row => row.Count == 0),
            rows.Count(row => row.Count > 1),
            staleReads
        );

        static DateTimeOffset Later(DateTimeOffset one, DateTimeOffset other) => one > other ? one : other;
    }

    public async Task RecoverAsync()
    {
        const int NothingToMerge = 2;
        // Clients may draw the keys of lost orders before the gap.
        var result = await node.TryRunAsync(
            "sh",
            "-c",
            @"printf '[postgres]\nsequence orders.id default\n' | "
                + $"kubectl --namespace primacy exec -i primacy-0 -- primacy recover {Cluster} --decisions - --yes"
        );
        if (result.ExitCode is not (0 or NothingToMerge))
            throw Database.Failure($"'recover' has failed: {result.StandardOutput}{result.StandardError}");
    }

    async Task CutAsync(string primary, bool isSilent)
    {
        var addresses = (await Database.KubectlAsync(["get", "pod", .. Pods, "--output=jsonpath={..podIP}"])).Split(
            ' '
        );
        var own = addresses[Array.IndexOf(Pods, primary)];
        var others = $"{{ {string.Join(", ", addresses.Except([own]))} }}";
        var action = isSilent ? "drop" : "meta l4proto tcp reject with tcp reset";
        await AddRulesAsync(
            "split",
            $"ip saddr {own} ip daddr {others} {action}",
            $"ip daddr {own} ip saddr {others} {action}"
        );
    }

    /// <summary>Filters the packets between pods, until the table is deleted.</summary>
    Task<string> AddRulesAsync(string table, params string[] rules) =>
        node.RunAsync(
            "nft",
            $"add table ip {table}; add chain ip {table} cut {{ type filter hook forward priority -10; }}; "
                + string.Join("; ", rules.Select(rule => $"add rule ip {table} cut {rule}"))
        );

    DateTimeOffset? Find(string text, DateTimeOffset since) =>
        Log(since)
            .Where(line => line.Text.Contains(text, StringComparison.Ordinal))
            .Min(line => (DateTimeOffset?)line.At);
}

/// <summary>A split that has ended without a person.</summary>
/// <param name="Healed">From the alert about the second primary to a commit on a primary with two standbys.</param>
/// <param name="Outage">The longest time without a commit of the application, from the fault on.</param>
/// <param name="Missing">Acknowledged rows that were not in the cluster after the repair.</param>
/// <param name="Lost">Acknowledged rows that are not there after <c>recover</c> either.</param>
/// <param name="Doubled">Acknowledged rows that then exist more than once.</param>
/// <param name="StaleReads">Outdated answers to the reader after pgpool had to be moved.</param>
internal sealed record ReleaseRound(
    TimeSpan Healed,
    TimeSpan Outage,
    int Missing,
    int Lost,
    int Doubled,
    int StaleReads
)
{
    public bool HasPassed => this is { Lost: 0, Doubled: 0, StaleReads: 0 };
}
