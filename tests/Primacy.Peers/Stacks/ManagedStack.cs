using System.Globalization;
using System.Text.RegularExpressions;
using Npgsql;

namespace Primacy.Peers.Stacks;

/// <summary>PostgreSQL servers with an HA manager and a router. The first primary is db1.</summary>
internal abstract partial class ManagedStack(StackHosts hosts, StackOptions options)
{
    public const int Port = 5432;
    public const string ApplicationRole = "orders_owner";

    /// <summary>The timestamps in the log are read by <see cref="Starts"/>.</summary>
    protected static readonly IReadOnlyDictionary<string, string> Settings = new Dictionary<string, string>
    {
        ["shared_buffers"] = "16MB",
        ["dynamic_shared_memory_type"] = "sysv",
        ["fsync"] = "off",
        ["jit"] = "off",
        ["wal_log_hints"] = "on",
        ["wal_keep_size"] = "128MB",
        ["log_line_prefix"] = "%n ",
    };

    protected static readonly IReadOnlyList<string> AccessRules =
    [
        "local all all trust",
        "local replication all trust",
        "host all all all scram-sha-256",
        "host replication all all scram-sha-256",
    ];

    public StackHosts Hosts => hosts;

    public StackOptions Options => options;

    public IReadOnlyList<string> Nodes { get; } = [.. Enumerable.Range(1, options.Nodes).Select(n => $"db{n}")];

    /// <summary>The port of the usual route, on the host of the router.</summary>
    public abstract int RouterPort { get; }

    /// <summary>The value of <c>managers</c> in Primacy's configuration.</summary>
    public abstract string ManagersSetting { get; }

    /// <summary>The commands in the mapping <c>repair</c> of Primacy's configuration.</summary>
    public virtual IEnumerable<string> CommandSettings => [];

    public static string PasswordOf(string role) => $"secret-of-{role}";

    /// <summary>Starts the servers and managers, and waits until all standbys stream.</summary>
    public abstract Task StartAsync();

    public abstract Task StartRouterAsync();

    /// <summary>Starts the programs of a node that do not run, as its supervisor would.</summary>
    public abstract Task BootAsync(string node);

    /// <summary>Returns the primary that a quorum names, if the manager has one.</summary>
    public virtual Task<string?> LeaderAsync() => Task.FromResult<string?>(null);

    /// <summary>Does what the manager's manual prescribes for a cluster without a primary.</summary>
    public abstract Task RestorePrimaryAsync(IReadOnlyList<ServerState> servers);

    /// <summary>Stops the writes on a server that is to be rejoined.</summary>
    public abstract Task StopAsync(string node);

    /// <summary>Makes a node a standby with the manager's own tools.</summary>
    public abstract Task RejoinAsync(string node, string primary);

    /// <summary>Makes the router look for the primary again.</summary>
    public virtual Task ResetRouterAsync() => Task.CompletedTask;

    public static NpgsqlConnection Connection(string host, int port, string role, string database) =>
        new(
            new NpgsqlConnectionStringBuilder
            {
                Host = host,
                Port = port,
                Username = role,
                Password = PasswordOf(role),
                Database = database,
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

    public Task WaitForStandbysAsync(string primary) =>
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

    /// <summary>Creates the application's table, and the roles of the manual, on db1.</summary>
    protected async Task CreateSchemaAsync()
    {
        await CreateRoleAsync(ApplicationRole, "");
        await CreateRoleAsync("primacy", "REPLICATION IN ROLE pg_monitor, pg_read_all_data");
        var groups = options.MayAlterSystem ? "pg_monitor" : ApplicationRole;
        await CreateRoleAsync("primacy_repair", $"IN ROLE pg_signal_backend, {groups}");
        if (options.Database != "postgres")
            await QueryAsync("db1", $"CREATE DATABASE {options.Database} OWNER {ApplicationRole}");
        if (options.PrimacyDatabase != "postgres")
            await QueryAsync("db1", $"CREATE DATABASE {options.PrimacyDatabase}");
        await QueryAsync(
            "db1",
            $"CREATE TABLE commits (mark text PRIMARY KEY); ALTER TABLE commits OWNER TO {ApplicationRole}",
            options.Database
        );
        if (options.MayAlterSystem)
            await QueryAsync(
                "db1",
                """
                GRANT ALTER SYSTEM ON PARAMETER default_transaction_read_only, synchronous_standby_names TO primacy_repair;
                GRANT EXECUTE ON FUNCTION pg_reload_conf() TO primacy_repair
                """,
                options.PrimacyDatabase
            );
    }

    protected Task CreateRoleAsync(string role, string rights) =>
        QueryAsync("db1", $"CREATE ROLE {role} LOGIN PASSWORD '{PasswordOf(role)}' {rights}");

    async Task<ServerState> StateAsync(string node)
    {
        // A standby on another branch is listed as streaming for a moment, but does not replay the primary's WAL.
        const string Facts = """
            SELECT 'primary' WHERE NOT pg_is_in_recovery()
            UNION ALL SELECT 'fenced'
            WHERE current_setting('default_transaction_read_only')::bool
                OR current_setting('synchronous_standby_names') LIKE '%primacy_fence%'
                OR EXISTS (SELECT FROM pg_database WHERE NOT datallowconn AND NOT datistemplate)
            UNION ALL SELECT application_name FROM pg_stat_replication
            WHERE state = 'streaming' AND sent_lsn - replay_lsn BETWEEN 0 AND 65536
            """;
        try
        {
            // No fence closes a template, and a session there is not mistaken for one of the application.
            var facts = await QueryAsync(node, Facts, "template1");
            var role = facts.Contains("primary") ? NodeRole.Primary : NodeRole.Standby;
            return new(node, role, facts.Contains("fenced"), [.. Nodes.Intersect(facts)]);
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
