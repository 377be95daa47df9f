using Npgsql;
using Primacy.Lab.Binaries;
using Primacy.Lab.Networking;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab;

/// <summary>
/// A cluster of real PostgreSQL servers on this machine, with fault injection. A lab that was started is removed when
/// this object is disposed or the process ends; one that was attached to keeps running.
/// </summary>
internal sealed partial class LabCluster : IAsyncDisposable
{
    public const string SuperuserRole = "postgres";
    public const string MonitorRole = "primacy";
    public const string RepairRole = "primacy_repair";

    /// <summary>The owner of the clients' database.</summary>
    public const string ShopRole = "shop";
    public const string ShopDatabase = "shop";

    readonly LabDirectory _directory;
    readonly ServerAccount _account;
    readonly TimeProvider _time;
    readonly IReadOnlyList<PostgresServer> _servers;
    LabManifest _manifest;
    bool _isOwned;

    LabCluster(LabDirectory directory, LabManifest manifest, ServerAccount account, TimeProvider time)
    {
        _directory = directory;
        _manifest = manifest;
        _account = account;
        _time = time;
        Network = manifest.Subnet is { } subnet
            ? new NamespaceNetwork(directory, subnet, time)
            : new LabProxy(directory, manifest.ProxyCommand, time);
        var binaries = new PostgresBinaries(
            manifest.PostgresMajor,
            manifest.PostgresVersion,
            manifest.PostgresDirectory
        );
        Instances = directory.Instances(manifest);
        _servers =
        [
            .. Instances.Select(instance => new PostgresServer(
                instance,
                binaries,
                account,
                Network.CommandPrefix(instance.Number),
                time
            )),
        ];
    }

    public ILabNetwork Network { get; }

    public string Name => _manifest.Name;

    public string Directory => _directory.Path;

    public string PostgresVersion => _manifest.PostgresVersion;

    public string PostgresDirectory => _manifest.PostgresDirectory;

    public int PostgresMajor => _manifest.PostgresMajor;

    /// <summary>The password of all roles.</summary>
    public string Password => _manifest.Password;

    /// <summary>A libpq password file (.pgpass) for all instances.</summary>
    public string PasswordFile => _directory.PasswordFile;

    /// <summary>The instances in the order of their numbers, from 1.</summary>
    public IReadOnlyList<LabInstance> Instances { get; }

    /// <summary>Attaches to a running lab, after removing labs whose owner was killed.</summary>
    public static async Task<LabCluster> AttachAsync(
        string name,
        string? baseDirectory,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var registry = await LabRegistry.OpenAsync(baseDirectory, time);
        using var held = await registry.LockAsync(cancellationToken);
        await registry.SweepAsync(progress: null, cancellationToken);
        var (directory, manifest) = registry.Find(name);
        return new LabCluster(directory, manifest, ServerAccount.Choose(), time);
    }

    /// <summary>Returns Npgsql's connection string for an instance, through the proxy.</summary>
    public string ConnectionString(int number, string user = MonitorRole, string database = "postgres") =>
        new NpgsqlConnectionStringBuilder
        {
            Host = ServerOf(number).Instance.Host,
            Port = ServerOf(number).Instance.Port,
            Username = user,
            Password = Password,
            Database = database,
            SslMode = SslMode.Disable,
        }.ConnectionString;

    /// <summary>Returns a libpq connection string for all instances, through the proxy, without the password.</summary>
    public string Conninfo(string user = MonitorRole)
    {
        var hosts = string.Join(',', Instances.Select(instance => instance.Host));
        var ports = string.Join(',', Instances.Select(instance => instance.Port));
        return $"host={hosts} port={ports} user={user} dbname=postgres";
    }

    /// <summary>Runs SQL as superuser, without the proxy.</summary>
    public async Task ExecuteAsync(int number, string sql, CancellationToken cancellationToken = default)
    {
        await using var connection = await OpenAsync(number, cancellationToken);
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync(cancellationToken);
    }

    /// <summary>Creates a database for clients, and its owner.</summary>
    public async Task CreateShopAsync(int primary, CancellationToken cancellationToken)
    {
        await ExecuteAsync(primary, $"CREATE ROLE {ShopRole} LOGIN PASSWORD '{Password}'", cancellationToken);
        await ExecuteAsync(primary, $"CREATE DATABASE {ShopDatabase} OWNER {ShopRole}", cancellationToken);
    }

    /// <summary>
    /// Returns the first column of the first row, as superuser and without the proxy; default when it is missing or
    /// null.
    /// </summary>
    public async Task<T?> QueryScalarAsync<T>(int number, string sql, CancellationToken cancellationToken = default)
    {
        await using var connection = await OpenAsync(number, cancellationToken);
        await using var command = new NpgsqlCommand(sql, connection);
        await using var reader = await command.ExecuteReaderAsync(cancellationToken);
        var hasValue = await reader.ReadAsync(cancellationToken) && !await reader.IsDBNullAsync(0, cancellationToken);
        return hasValue ? await reader.GetFieldValueAsync<T>(0, cancellationToken) : default;
    }

    /// <summary>Lets the lab outlive this process, until it is removed.</summary>
    public void Keep()
    {
        if (_manifest is { ProxyCommand: null, Subnet: null })
            throw new InvalidOperationException("The proxy runs in this process, so the lab cannot outlive it.");
        _manifest = _manifest with { IsKept = true };
        _directory.Write(_manifest);
        _isOwned = false;
    }

    /// <summary>Stops the lab in any state, and removes its data.</summary>
    public async Task RemoveAsync(CancellationToken cancellationToken)
    {
        _isOwned = false;
        await Network.DisposeAsync();
        await LabRemoval.RemoveAsync(_directory, _time, cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        if (_isOwned)
            await RemoveAsync(CancellationToken.None);
        else
            await Network.DisposeAsync();
    }

    async Task<NpgsqlConnection> OpenAsync(int number, CancellationToken cancellationToken)
    {
        var instance = ServerOf(number).Instance;
        var settings = new NpgsqlConnectionStringBuilder
        {
            Host = instance.SocketDirectory,
            Port = instance.RealPort,
            Username = SuperuserRole,
            Database = "postgres",
            ApplicationName = "primacy lab",
            Pooling = false,
        };
        var connection = new NpgsqlConnection(settings.ConnectionString);
        try
        {
            await connection.OpenAsync(cancellationToken);
            return connection;
        }
        catch (Exception)
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    public PostgresServer ServerOf(int number) =>
        _servers.FirstOrDefault(server => server.Instance.Number == number)
        ?? throw new LabException(
            $"The lab '{Name}' has no instance {number}: its instances are 1 to {_servers.Count}."
        );

    /// <summary>Generous, because frozen servers are not queried, and others may be slow on a busy machine.</summary>
    static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The timeline of a primary is that of its current WAL file, since the last checkpoint may be from an earlier one;
    /// that of a standby is the received one. See https://www.postgresql.org/docs/current/functions-admin.html.
    /// </summary>
    const string StatusSql = """
        SELECT NOT pg_is_in_recovery(),
            CASE WHEN pg_is_in_recovery()
                THEN coalesce((SELECT received_tli FROM pg_stat_wal_receiver),
                    (SELECT timeline_id FROM pg_control_checkpoint()))
                ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END,
            CASE WHEN pg_is_in_recovery()
                THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
                ELSE pg_current_wal_lsn() END::text,
            EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')
        """;

    /// <summary>Returns the status of all instances, queried without the proxy.</summary>
    public async Task<LabStatus> StatusAsync(CancellationToken cancellationToken = default)
    {
        var routes = _directory.ReadRoutes();
        return new LabStatus
        {
            Name = Name,
            PostgresVersion = PostgresVersion,
            Directory = Directory,
            IsProxyRunning = await Network.IsUpAsync(cancellationToken),
            Conninfo = Conninfo(),
            PasswordFile = PasswordFile,
            Instances = await Task.WhenAll(_servers.Select(server => StatusAsync(server, routes, cancellationToken))),
        };
    }

    async Task<InstanceStatus> StatusAsync(PostgresServer server, Routes routes, CancellationToken cancellationToken)
    {
        var instance = server.Instance;
        var status = new InstanceStatus
        {
            Number = instance.Number,
            Name = instance.Name,
            State = server.Processes switch
            {
                { AreRunning: false } => InstanceState.Down,
                { AreFrozen: true } => InstanceState.Frozen,
                _ => InstanceState.Starting,
            },
            IsPartitioned = routes.IsPartitioned(instance.Number),
            Port = instance.Port,
            RealPort = instance.RealPort,
            ProcessId = server.Processes.Postmaster,
        };
        return status.State == InstanceState.Starting ? await AskAsync(status, routes, cancellationToken) : status;
    }

    async Task<InstanceStatus> AskAsync(InstanceStatus status, Routes routes, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(StatusTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            await using var connection = await OpenAsync(status.Number, either.Token);
            await using var command = new NpgsqlCommand(StatusSql, connection);
            await using var reader = await command.ExecuteReaderAsync(either.Token);
            await reader.ReadAsync(either.Token);
            var isPrimary = reader.GetBoolean(0);
            var upstream = isPrimary ? null : routes.UpstreamOf(status.Number);
            return status with
            {
                State = InstanceState.Running,
                IsPrimary = isPrimary,
                Timeline = reader.GetInt32(1),
                Lsn = reader.GetString(2),
                Upstream = upstream is { } number ? LabInstance.NameOf(number) : null,
                IsStreaming = isPrimary ? null : reader.GetBoolean(3),
            };
        }
        catch (Exception silent) when (silent is NpgsqlException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return status;
        }
    }
}

/// <summary>An error in a lab, with a message for the user: the problem, the place and the solution.</summary>
internal sealed class LabException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Another process took a port after it was picked, so a retry with other ports may succeed.</summary>
    public bool IsPortTaken { get; init; }
}

/// <summary>The result of a rejoin: the primary, and the instances that were copied from it.</summary>
internal sealed record RejoinResult(LabInstance Primary, IReadOnlyList<LabInstance> Copied);
