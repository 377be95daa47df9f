using CliWrap.Buffered;

namespace Primacy.Peers.Kubernetes;

/// <summary>The chart in <c>eng/node/postgresql-ha</c> on a real node: its database pods and its application.</summary>
/// <param name="readLog">Returns the lines that explain a failure.</param>
internal sealed class DatabaseRelease(KubernetesNode node, Func<IEnumerable<string>> readLog)
{
    public const string Chart = "eng/node/postgresql-ha/chart";

    /// <summary>Holds a container that has chosen to start as a primary.</summary>
    public const string StartHold = "hold";

    const string RoleSql =
        "SELECT CASE WHEN pg_is_in_recovery() THEN (SELECT status FROM pg_stat_wal_receiver) ELSE 'primary' END";

    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(6);
    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    public static string[] Pods { get; } =
    [.. Enumerable.Range(0, 3).Select(number => $"orders-postgresql-ha-postgresql-{number}")];

    public ApplicationLog Application { get; } = new(node.LogPath("application"));

    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    public Task LoadImageAsync() =>
        Task.WhenAll(
            node.RunAsync("eng/node/image", "postgresql-ha"),
            node.RunAsync("kubectl", "create", "namespace", "shop")
        );

    /// <summary>Installs or upgrades the release.</summary>
    public Task ApplyAsync(params string[] arguments) =>
        node.RunAsync(["helm", "upgrade", "--install", "orders", Chart, "--namespace", "shop", .. arguments]);

    public async Task WaitUntilWholeAsync()
    {
        var since = Now;
        await UntilAsync(() => HasWholeCommit(since), "a commit with two standbys");
        await KubectlAsync("wait", "--for", "condition=Ready", "pod", "--all", "--timeout", "5m");
    }

    public bool HasWholeCommit(DateTimeOffset since) => Application.Commits(since).Any(one => one.Standbys == 2);

    /// <summary>Returns "primary" or the status of the WAL receiver for each pod; empty if it has neither.</summary>
    public Task<string[]> ReadRolesAsync() =>
        Task.WhenAll(Pods.Select(async pod => (await TrySqlAsync(pod, RoleSql)).StandardOutput.Trim()));

    /// <summary>Returns the primary, and fails unless the two others stream.</summary>
    public async Task<string> FindPrimaryAsync()
    {
        var roles = await ReadRolesAsync();
        return roles.Order(StringComparer.Ordinal).ToArray() is ["primary", "streaming", "streaming"]
            ? Pods[Array.IndexOf(roles, "primary")]
            : throw Failure($"The pods are: {string.Join(", ", roles)}.");
    }

    /// <summary>Returns how often the primary has each row that was ever acknowledged.</summary>
    public async Task<(long Mark, int Count)[]> CountRowsAsync()
    {
        var commits = Application.Commits();
        var marks = await SqlAsync(await FindPrimaryAsync(), "SELECT mark FROM orders");
        var counts = marks.Split('\n').CountBy(ApplicationLog.Number).ToDictionary();
        return [.. commits.Select(one => (one.Mark, counts.GetValueOrDefault(one.Mark)))];
    }

    /// <summary>Lets a primary acknowledge rows that no standby gets.</summary>
    public async Task LagAsync(string primary)
    {
        var senders = await SqlAsync(primary, "SELECT pid FROM pg_stat_replication");
        // Primacy's own reads of the WAL are short, so one of the senders may have ended since the query.
        const string Freeze = "for pid; do kill -STOP $pid || [ ! -e /proc/$pid ]; done";
        await KubectlAsync(["exec", primary, "--", "sh", "-ec", Freeze, "freeze", .. senders.Split('\n')]);
        var frozen = Now;
        await UntilAsync(() => Application.Commits(frozen) is not [], "a commit that no standby gets");
    }

    /// <summary>Ends process 1 of a container. If the next one chooses to be a primary, its start is held.</summary>
    public async Task KillAndHoldAsync(string pod)
    {
        await KubectlAsync("exec", pod, "--", "touch", $"/volume/{StartHold}");
        // The command may end with its container.
        await TryInPodAsync(pod, "kill", "-INT", "1");
    }

    /// <summary>Ends a pod's container as the kernel does when memory runs out. Its process 1 cannot do that.</summary>
    public async Task KillFromOutsideAsync(string pod)
    {
        var container = await KubectlAsync(
            "get",
            "pod",
            pod,
            "--output=jsonpath={.status.containerStatuses[0].containerID}"
        );
        await node.RunAsync("ctr", "tasks", "kill", "--signal", "SIGKILL", container.Split('/')[^1]);
    }

    /// <summary>Checks whether another pod finds a pod's name in DNS.</summary>
    public async Task<bool> HasNameAsync(string pod) =>
        (
            await TryInPodAsync("application", "getent", "hosts", $"{pod}.orders-postgresql-ha-postgresql-headless")
        ).IsSuccess;

    /// <summary>Returns the lines of a pod's present and previous container.</summary>
    public IEnumerable<string> ReadLog(string pod) => node.ReadLogs($"shop_{pod}_*");

    /// <summary>Creates a file on all volumes, which changes what the image's script does.</summary>
    public void Mark(string file) => Array.ForEach(InAllVolumes(file), path => File.WriteAllText(path, ""));

    public void Unmark(string file) => Array.ForEach(InAllVolumes(file), File.Delete);

    public Task<string> KubectlAsync(params string[] arguments) =>
        node.RunAsync(["kubectl", "--namespace", "shop", .. arguments]);

    public Task<BufferedCommandResult> TryInPodAsync(string pod, params string[] command) =>
        node.TryRunAsync(["kubectl", "--namespace", "shop", "exec", pod, "--", .. command]);

    public Task<string> SqlAsync(string pod, string sql) => KubectlAsync(["exec", pod, "--", .. Psql(sql)]);

    public Task<BufferedCommandResult> TrySqlAsync(string pod, string sql) => TryInPodAsync(pod, Psql(sql));

    public Task UntilAsync(Func<bool> condition, string what) => UntilAsync(() => Task.FromResult(condition()), what);

    public async Task UntilAsync(Func<Task<bool>> condition, string what)
    {
        for (var end = Now + Deadline; !await condition(); await Task.Delay(Pause, TimeProvider.System))
        {
            if (Now > end)
                throw Failure($"Waited {Deadline.TotalMinutes} min for: {what}.\n{await KubectlAsync("get", "pods")}");
        }
    }

    public InvalidOperationException Failure(string message) =>
        new($"{message}\n{string.Join('\n', readLog().TakeLast(100))}");

    static string[] Psql(string sql) => ["psql", "-h", "/tmp", "-Atc", sql];

    string[] InAllVolumes(string file) =>
        [
            .. Directory
                .GetDirectories(Path.Combine(node.Directory, "state/volumes"))
                .Select(volume => Path.Combine(volume, file)),
        ];
}
