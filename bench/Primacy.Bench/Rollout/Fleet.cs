using CliWrap;
using CliWrap.Buffered;
using Primacy.Bench.Operations;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rollout;

/// <summary>The hosts of a roll-out, which the scripts in <c>eng/rollout</c> create and set up.</summary>
internal sealed class Fleet(IReadOnlyList<FleetCluster> clusters, Timeline timeline)
{
    /// <summary>The host of Ansible, etcd and Alertmanager.</summary>
    public const string Control = "control";
    public const string Watcher = "watcher";

    /// <summary>The address of this process.</summary>
    public const string Outside = "10.77.0.1";

    /// <summary>The directory that each host has as <c>/shared</c>.</summary>
    public const string Shared = "/run/hosts/shared";

    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(5);

    public IReadOnlyList<FleetCluster> Clusters => clusters;

    public string[] Members { get; } = [.. clusters.SelectMany(one => one.Members)];

    public string[] Hosts => [Control, Watcher, .. Members];

    public string AddressOf(string host) => $"10.77.0.{Array.IndexOf(Hosts, host) + 2}";

    public static async Task UntilAsync(Func<Task<bool>> condition, string what)
    {
        if (!await Polling.UntilAsync(async () => await condition(), Deadline, TimeProvider.System, default))
            throw new LabException($"Timed out after {Deadline.TotalSeconds} s: {what}.");
    }

    public static Task UntilAsync(Func<bool> condition, string what) =>
        UntilAsync(() => Task.FromResult(condition()), what);

    public async Task CreateAsync(string system, string webhook)
    {
        var names = Hosts.Select(host => $"{AddressOf(host)} {host}").Prepend("127.0.0.1 localhost");
        await File.WriteAllLinesAsync($"{Shared}/hosts", names);
        foreach (var script in (string[])["set-up", "certificate"])
            File.Copy($"eng/rollout/{script}", $"{Shared}/{script}");
        foreach (var host in Hosts)
            (await ControlAsync("create", host, AddressOf(host), system)).Require();
        await Task.WhenAll(Hosts.Select(BootAsync));
        await RunAsync(Control, $"/shared/set-up control {webhook}");
        await RunAsync(Watcher, "/shared/set-up service");
        await Parallel.ForEachAsync(clusters, async (cluster, _) => await SetUpAsync(cluster));
    }

    public async Task BootAsync(string host)
    {
        timeline.Add(host, "boots");
        (await ControlAsync("boot", host)).Require();
    }

    public async Task PowerOffAsync(string host)
    {
        timeline.Add(host, "loses its power");
        (await ControlAsync("power-off", host)).Require();
    }

    /// <summary>Runs a command as root, logs it, and returns its output; throws if it fails.</summary>
    public async Task<string> RunAsync(string host, string command)
    {
        timeline.Add($"{host}#", command);
        var result = await TryAsync(host, command);
        timeline.Add(
            $"{host}#",
            $"exit code {result.ExitCode}\n{result.Output}".TrimEnd().ReplaceLineEndings("\n\t| ")
        );
        return result.Require();
    }

    public static Task<ShellResult> TryAsync(string host, string command) => ControlAsync("run", host, command);

    /// <summary>Runs statements as postgres on a member, and returns their rows.</summary>
    public static async Task<string> SqlAsync(string host, string sql, string database = "postgres") =>
        (await TrySqlAsync(host, sql, database)).Require().Trim();

    public static Task<ShellResult> TrySqlAsync(string host, string sql, string database = "postgres") =>
        TryAsync(host, $"cd / && runuser -u postgres -- psql -XqAt -v ON_ERROR_STOP=1 {database} <<'END'\n{sql}\nEND");

    /// <summary>Waits until all other members stream from a writable primary, and returns that primary.</summary>
    public static async Task<string> WaitUntilWholeAsync(FleetCluster cluster)
    {
        const string Sql = """
            SELECT count(*) FROM pg_stat_replication
             WHERE state = 'streaming' AND usename IN ('replicator', 'repmgr') AND NOT pg_is_in_recovery()
               AND current_setting('default_transaction_read_only') = 'off'
            """;
        string? primary = null;
        await UntilAsync(
            async () =>
            {
                foreach (var member in cluster.Members)
                {
                    if ((await TrySqlAsync(member, Sql)).Output.Trim() == $"{cluster.Members.Length - 1}")
                        primary = member;
                }
                return primary is not null;
            },
            $"all members of {cluster.Name} follow one primary"
        );
        return primary!;
    }

    public async Task SaveLogsAsync(string directory)
    {
        foreach (var host in Hosts)
        {
            var log = await TryAsync(host, "journalctl --output short-unix; cat /var/log/postgresql/*.log");
            await File.WriteAllTextAsync(Path.Combine(directory, $"{host}.log"), log.Output);
        }
    }

    async Task SetUpAsync(FleetCluster cluster)
    {
        foreach (var (index, member) in cluster.Members.Index())
        {
            var manager = cluster.Manager is PeerKind.Patroni ? "patroni" : "repmgr";
            await RunAsync(member, $"/shared/set-up {manager} {cluster.Name} {index + 1} {cluster.Members[0]}");
        }
        await SqlAsync(await WaitUntilWholeAsync(cluster), Application.SchemaOf(cluster));
    }

    static async Task<ShellResult> ControlAsync(string verb, string host, params string[] arguments)
    {
        var result = await CliWrap
            .Cli.Wrap("sh")
            .WithArguments(["-c", """exec eng/rollout/host "$@" 2>&1""", "host", verb, host, .. arguments])
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync()
            .Task.WaitAsync(4 * Deadline);
        return new(host, $"{verb} {string.Join(' ', arguments)}", result.ExitCode, result.StandardOutput);
    }
}

/// <param name="Tenants">The number of schemas in the application's database.</param>
internal sealed record FleetCluster(string Name, PeerKind Manager, int Size = 2, int Tenants = 1)
{
    public string[] Members => [.. Enumerable.Range(1, Size).Select(number => $"{Name}-{number}")];
}
