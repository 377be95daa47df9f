using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Npgsql;

namespace Primacy.Peers.Stacks;

/// <summary>PostgreSQL servers with a router and a way to fail over. The first primary is db1.</summary>
internal abstract partial class ManagedStack(StackHosts hosts, StackOptions options)
{
    public const int Port = 5432;

    /// <summary>The port of every router. It is that of the shipped configuration of HAProxy.</summary>
    public const int RouterPort = 5000;
    public const string ApplicationRole = "orders_owner";

    /// <summary>
    /// The differences from PostgreSQL's defaults: they save memory and waiting, allow pg_rewind, and give
    /// <see cref="Starts"/> its timestamps.
    /// </summary>
    protected IReadOnlyDictionary<string, string> Settings { get; } =
        new Dictionary<string, string>
        {
            ["shared_buffers"] = "16MB",
            ["dynamic_shared_memory_type"] = "sysv",
            ["fsync"] = "off",
            ["wal_log_hints"] = "on",
            ["wal_retrieve_retry_interval"] = "500ms",
            ["archive_mode"] = options.Archives ? "on" : "off",
            ["archive_command"] = "/bin/true",
            ["log_line_prefix"] = "%n ",
        }
            .ExceptBy(options.Settings.Keys, one => one.Key)
            .Concat(options.Settings)
            .ToDictionary();

    protected IReadOnlyList<string> AccessRules { get; } =
    [
        .. options.FirstAccessRules,
        "local all all trust",
        "local replication all trust",
        "host all all all scram-sha-256",
        "host replication all all scram-sha-256",
    ];

    public StackHosts Hosts => hosts;

    public StackOptions Options => options;

    public IReadOnlyList<string> Nodes { get; set; } = [.. Enumerable.Range(1, options.Nodes).Select(n => $"db{n}")];

    /// <summary>The hosts with a server that only votes, and is not among the nodes.</summary>
    public virtual IReadOnlyList<string> Witnesses => [];

    /// <summary>False if the clients use HAProxy with Primacy's checks instead of the usual router.</summary>
    protected bool HasRouter { get; private set; }

    /// <summary>The passwords that a pooler gets when it is configured, by role.</summary>
    public Dictionary<string, string> RouterLogins { get; } =
        ((string[])[ApplicationRole, "primacy"]).ToDictionary(role => role, PasswordOf);

    public IEnumerable<string> Clusters => Nodes.Select(ClusterOf).Distinct();

    public virtual string ClusterOf(string node) => "orders";

    public string[] MembersOf(string cluster) => [.. Nodes.Where(node => ClusterOf(node) == cluster)];

    /// <summary>Returns the value of <c>managers</c> in Primacy's configuration.</summary>
    public abstract string ManagersSetting(string cluster);

    /// <summary>The commands in the mapping <c>repair</c> of Primacy's configuration.</summary>
    public virtual IEnumerable<string> CommandSettings(string executable) => [];

    public static string PasswordOf(string role) => $"secret-of-{role}";

    /// <summary>Starts the servers and managers, and waits until all standbys stream.</summary>
    public abstract Task StartAsync();

    public Task StartRouterAsync()
    {
        HasRouter = true;
        return LaunchRouterAsync("db1");
    }

    /// <summary>Writes the files of a node's manager, and those with which its server is started.</summary>
    public virtual void Configure(string node)
    {
        string[] superusers = ["postgres", "repmgr"];
        WriteControl(node, $"-k {hosts.Home(node)} -c cluster_name={node}");
        hosts.Write(node, ".pgpass", string.Concat(superusers.Select(one => $"*:*:*:{one}:{PasswordOf(one)}\n")));
    }

    /// <summary>Starts the programs of a node that do not run, as its supervisor would.</summary>
    public abstract Task BootAsync(string node);

    /// <summary>Returns the primary that a quorum names, if the manager has one.</summary>
    public virtual Task<string?> LeaderAsync() => Task.FromResult<string?>(null);

    /// <summary>Does what the manager's manual prescribes for a cluster without a primary.</summary>
    public abstract Task RestorePrimaryAsync(IReadOnlyList<ServerState> servers);

    /// <summary>Makes a node without data a standby, with the manager's own tools.</summary>
    public abstract Task CloneAsync(string node, string primary);

    /// <summary>Replaces a failed primary, unless the manager does that by itself.</summary>
    public virtual Task FailOverAsync(string failed) => Task.CompletedTask;

    public virtual Task SwitchOverAsync(string primary, string candidate) => throw new NotSupportedException();

    public virtual Task RestartAsync(string primary) => hosts.RunAsync(primary, "sh ctl restart");

    public virtual Task KillManagerAsync(string node) => Task.CompletedTask;

    /// <summary>Makes the manager and the router of a settled cluster ready for another failover.</summary>
    public virtual Task PrepareAsync(string primary) => Task.CompletedTask;

    /// <summary>Waits until the router can cope with the return of servers that are down.</summary>
    public virtual Task WaitForDetachAsync(IReadOnlyList<string> stopped) => Task.CompletedTask;

    /// <summary>Restarts the router without its saved state, as a restart of its pod does.</summary>
    public async Task ResetRouterAsync(string primary)
    {
        if (!HasRouter)
            return;
        await hosts.KillAsync(StackHosts.Router);
        await LaunchRouterAsync(primary);
    }

    /// <summary>Starts PostgreSQL unless it runs.</summary>
    public Task StartServerAsync(string node) => hosts.RunAsync(node, "sh ctl status >/dev/null || sh ctl start");

    /// <summary>Fills more segments than are retained by default, and makes a checkpoint.</summary>
    public async Task RecycleWalAsync(string primary)
    {
        const string Switch = "SELECT pg_logical_emit_message(false, 'lab', '')::text, pg_switch_wal()";
        // Patroni's default for wal_keep_size is eight segments.
        for (var left = options.Manager is PeerKind.Patroni ? 10 : 2; left > 0; left--)
            await QueryAsync(primary, Switch);
        await WaitForFlushAsync(primary);
        await QueryAsync(primary, "CHECKPOINT");
    }

    /// <summary>Fills the current segment up to its last 400 kB, and lets the standbys receive that.</summary>
    public async Task ApproachSegmentEndAsync(string primary)
    {
        const string Fill = """
            SELECT pg_logical_emit_message(false, 'lab', repeat('x', 16 * 1024 * 1024 - 400000 - file_offset))::text
              FROM pg_walfile_name_offset(pg_current_wal_insert_lsn())
            """;
        await QueryAsync(primary, Fill);
        await WaitForFlushAsync(primary);
    }

    async Task WaitForFlushAsync(string primary)
    {
        var end = (await QueryAsync(primary, "SELECT pg_current_wal_lsn()::text"))[0];
        var behind = $"SELECT application_name FROM pg_stat_replication WHERE flush_lsn < '{end}'";
        await hosts.UntilAsync(
            async () => !(await QueryAsync(primary, behind)).Intersect(Nodes).Any(),
            "the standbys have the WAL"
        );
    }

    public static NpgsqlConnection Connection(string host, int port, string role, string database) =>
        new(
            new NpgsqlConnectionStringBuilder
            {
                Host = host,
                Port = port,
                Username = role,
                Password = PasswordOf(role),
                Database = database,
                // The lab's own statements must not wait for a standby.
                Options = role is "postgres" ? "-c synchronous_commit=local" : null,
                Pooling = false,
                SslMode = SslMode.Disable,
                GssEncryptionMode = GssEncryptionMode.Disable,
                // Callers stop waiting instead: Npgsql's cancel request would block on a frozen server.
                CommandTimeout = 0,
                ["Server Compatibility Mode"] = "NoTypeLoading",
            }.ConnectionString
        );

    /// <summary>Returns the first column of a query, which a superuser runs on the server's socket.</summary>
    public async Task<List<string>> QueryAsync(string node, string sql, string database = "postgres")
    {
        return await ReadAsync().WaitAsync(TimeSpan.FromSeconds(60), hosts.Cancellation);

        async Task<List<string>> ReadAsync()
        {
            await using var connection = Connection(hosts.Home(node), Port, "postgres", database);
            await connection.OpenAsync(hosts.Cancellation);
            await using var command = new NpgsqlCommand(sql, connection);
            await using var reader = await command.ExecuteReaderAsync();
            List<string> values = [];
            while (await reader.ReadAsync())
                values.Add(reader.GetString(0));
            return values;
        }
    }

    /// <summary>Returns the state of the server on each host that is switched on.</summary>
    public async Task<IReadOnlyList<ServerState>> StatesAsync() =>
        await Task.WhenAll(Nodes.Where(hosts.IsOn).Select(StateAsync));

    /// <summary>
    /// Returns the listed standbys that agree. A primary lists one that has left until wal_sender_timeout.
    /// </summary>
    public virtual async Task<List<string>> FollowersAsync(ServerState primary)
    {
        List<string> followers = [];
        foreach (var node in primary.Standbys.Where(hosts.IsOn))
        {
            var senders = await QueryAsync(
                node,
                "SELECT coalesce(sender_host, '') FROM pg_stat_wal_receiver",
                "template1"
            );
            if (senders.Contains(hosts.Address(primary.Node)))
                followers.Add(node);
        }
        return followers;
    }

    public virtual Task WaitForStandbysAsync(string primary) =>
        hosts.UntilAsync(
            async () => (await StateAsync(primary)).Standbys.Count == Nodes.Count - 1,
            $"all standbys stream from {primary}"
        );

    /// <summary>Returns each moment at which a server began to accept connections, from the servers' logs.</summary>
    public IReadOnlyList<ServerStart> Starts()
    {
        List<ServerStart> starts = [];
        foreach (var node in Nodes)
        {
            var isPromoted = false;
            foreach (Match line in StartLine().Matches(hosts.Read(node, "server.log")))
            {
                var (isReady, isStandby) = (line.Groups["ready"].Success, line.Groups["standby"].Success);
                var kind = isPromoted ? StartKind.Promotion : StartKind.Primary;
                var at = double.Parse(line.Groups["at"].Value, CultureInfo.InvariantCulture);
                if (isReady)
                    starts.Add(new(at, node, isStandby ? StartKind.Standby : kind));
                isPromoted = !isReady;
            }
        }
        return [.. starts.OrderBy(start => start.At)];
    }

    /// <summary>Returns when a server was stopped without writing its buffers, as Patroni does to demote it.</summary>
    public IEnumerable<double> ImmediateShutdowns(string node) =>
        from line in hosts.Read(node, "server.log").Split('\n')
        where line.EndsWith(" LOG:  received immediate shutdown request", StringComparison.Ordinal)
        select double.Parse(line.Split(' ')[0], CultureInfo.InvariantCulture);

    protected abstract Task LaunchRouterAsync(string primary);

    /// <summary>Returns a command for Primacy's configuration that runs on a member, as with ssh.</summary>
    protected string Remote(string command) =>
        JsonSerializer.Serialize<string[]>(["sh", hosts.RemoteShell, "{instance}", command]);

    /// <summary>Writes the script <c>ctl</c> of a node, which calls pg_ctl for its server.</summary>
    protected void WriteControl(string node, string serverOptions) =>
        hosts.Write(node, "ctl", $"exec pg_ctl -s -w -t 170 -D ~/data -l ~/server.log -o \"{serverOptions}\" \"$@\"\n");

    /// <summary>Creates and starts db1, for a stack whose manager does not do that.</summary>
    protected async Task InitializeAsync(string libraries)
    {
        foreach (var node in Nodes)
            Configure(node);
        await CreateServerAsync("db1", libraries);
        await CreateSchemaAsync();
    }

    /// <summary>Creates and starts an empty server on a configured node.</summary>
    protected async Task CreateServerAsync(string node, string libraries)
    {
        await hosts.RunAsync(node, "initdb -D data -U postgres --no-sync --locale=C -E UTF8");
        var settings = new Dictionary<string, string>(Settings)
        {
            ["listen_addresses"] = "*",
            ["shared_preload_libraries"] = libraries,
        };
        if (options.KeepsWal)
            settings["wal_keep_size"] = "1GB";
        if (options.IsSynchronous)
            settings["synchronous_standby_names"] = $"ANY 1 ({string.Join(", ", Nodes)})";
        hosts.Write(
            node,
            "data/postgresql.conf",
            string.Concat(settings.Select(one => $"{one.Key} = '{one.Value}'\n"))
        );
        hosts.Write(node, "data/pg_hba.conf", string.Join('\n', AccessRules));
        await StartServerAsync(node);
        await QueryAsync(node, $"ALTER ROLE postgres PASSWORD '{PasswordOf("postgres")}'");
    }

    /// <summary>Creates the application's role and table on db1.</summary>
    protected async Task CreateSchemaAsync()
    {
        await CreateRoleAsync(ApplicationRole, "");
        if (options.Database != "postgres")
            await QueryAsync("db1", $"CREATE DATABASE {options.Database} OWNER {ApplicationRole}");
        // A key would reject a doubled row before the judge could find it.
        var key = options.FollowsUpLosses ? "" : " PRIMARY KEY";
        await QueryAsync(
            "db1",
            $"CREATE TABLE commits (mark text{key}); ALTER TABLE commits OWNER TO {ApplicationRole}",
            options.Database
        );
    }

    protected Task CreateRoleAsync(string role, string rights, string node = "db1") =>
        QueryAsync(node, $"CREATE ROLE {role} LOGIN PASSWORD '{PasswordOf(role)}' {rights}");

    public async Task<ServerState> StateAsync(string node)
    {
        // A standby on another branch is listed as streaming for a moment, but does not replay the primary's WAL.
        const string Facts = """
            SELECT 'primary' WHERE NOT pg_is_in_recovery()
            UNION ALL SELECT 'fenced'
            WHERE current_setting('default_transaction_read_only')::bool
                OR current_setting('synchronous_standby_names') LIKE '%primacy_fence%'
                OR EXISTS (SELECT FROM pg_database WHERE NOT datallowconn AND NOT datistemplate)
            UNION ALL SELECT 'hanging' FROM pg_stat_activity
            WHERE wait_event = 'SyncRep' AND query_start < now() - interval '1 s'
            UNION ALL SELECT application_name FROM pg_stat_replication
            WHERE state = 'streaming' AND sent_lsn - replay_lsn BETWEEN 0 AND 1048576
            """;
        try
        {
            // No fence closes a template, and a session there is not mistaken for one of the application.
            var facts = await QueryAsync(node, Facts, "template1")
                .WaitAsync(TimeSpan.FromSeconds(options.TimeoutSeconds));
            var role = facts.Contains("primary") ? NodeRole.Primary : NodeRole.Standby;
            return new(node, role, facts.Contains("fenced"), [.. Nodes.Intersect(facts)])
            {
                HasHangingCommits = facts.Contains("hanging"),
            };
        }
        catch (Exception e) when (StackHosts.IsConnectionError(e))
        {
            return new(node, NodeRole.Down, IsFenced: false, []);
        }
    }

    [GeneratedRegex(
        @"^(?<at>[\d.]+) LOG:  (selected new timeline ID|(?<ready>database system is ready to accept (?<standby>read)?))",
        RegexOptions.Multiline
    )]
    private static partial Regex StartLine();
}

internal enum NodeRole
{
    Down,
    Primary,
    Standby,
}

internal sealed record ServerState(string Node, NodeRole Role, bool IsFenced, IReadOnlyList<string> Standbys)
{
    /// <summary>True if a commit has waited for a synchronous standby for over a second.</summary>
    public bool HasHangingCommits { get; init; }

    public override string ToString() =>
        $"{Node} {Role}{(IsFenced ? " fenced" : "")}{(Standbys is [] ? "" : $" of {string.Join('+', Standbys)}")}";
}

internal enum StartKind
{
    Primary,
    Standby,
    Promotion,
}

internal sealed record ServerStart(double At, string Node, StartKind Kind);
