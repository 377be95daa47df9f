using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Lab.Binaries;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Kubernetes;

/// <summary>The files in the volume of a pod.</summary>
internal sealed class RepmgrFiles(RepmgrSettings settings, PodPlacement place, RepmgrPrograms programs)
{
    public string Data => At("data");

    public string Configuration => At("repmgr.conf");

    public string ServerLog => At("postgresql.log");

    public string DaemonLog => At("repmgrd.log");

    /// <summary>Contains the superuser's password while initdb runs.</summary>
    public string FirstPassword => At("password");

    public bool HasData => File.Exists(Path.Combine(Data, "PG_VERSION"));

    public bool WasPrimary
    {
        get => File.Exists(PrimaryMark);
        set
        {
            if (value)
                programs.Account.WriteFile(PrimaryMark, "");
            else
                File.Delete(PrimaryMark);
        }
    }

    public string Passwords => At("pgpass");

    string PrimaryMark => At("primary-role.lock");

    /// <summary>Writes the files other than those of the data directory.</summary>
    public void Write()
    {
        if (!Directory.Exists(place.Volume))
            programs.Account.CreateDirectory(place.Volume);
        programs.Account.WriteFile(Configuration, RepmgrConfiguration());
        programs.Account.WriteFile(
            Passwords,
            $"*:*:*:{RepmgrSettings.Superuser}:{settings.SuperuserPassword}\n*:*:*:{settings.User}:{settings.Password}\n"
        );
    }

    /// <summary>
    /// Writes the configuration files of the server. They are cloned with the data, so settings of a single pod are
    /// passed on the command line.
    /// </summary>
    public void WriteServerConfiguration()
    {
        programs.Account.WriteFile(Path.Combine(Data, "postgresql.conf"), ServerSettings);
        programs.Account.WriteFile(
            Path.Combine(Data, "pg_hba.conf"),
            """
            host all all 127.0.0.0/8 scram-sha-256
            host replication all 127.0.0.0/8 scram-sha-256

            """
        );
    }

    /// <summary>The settings of the chart where they matter for replication, and minimal resources otherwise.</summary>
    const string ServerSettings = """
        unix_socket_directories = ''
        shared_preload_libraries = 'repmgr'
        password_encryption = 'scram-sha-256'
        shared_buffers = 16MB
        dynamic_shared_memory_type = mmap
        huge_pages = off
        jit = off
        fsync = off
        hot_standby = on
        wal_level = replica
        wal_log_hints = on
        # As in Bitnami's image.
        wal_keep_size = 128MB
        max_wal_senders = 10
        wal_retrieve_retry_interval = 500ms
        log_timezone = 'UTC'
        timezone = 'UTC'

        """;

    /// <summary>See https://www.repmgr.org/docs/current/configuration-file.html.</summary>
    string RepmgrConfiguration() =>
        $"""
            node_id = {settings.NodeId}
            node_name = '{settings.NodeName}'
            conninfo = '{Conninfo} connect_timeout={settings.ConnectTimeout.TotalSeconds}'
            data_directory = '{Data}'
            pg_bindir = '{programs.Postgres.Directory}'
            failover = automatic
            reconnect_attempts = {settings.ReconnectAttempts}
            reconnect_interval = {settings.ReconnectInterval.TotalSeconds}
            monitor_interval_secs = 1
            promote_command = '{programs.Repmgr} standby promote -f {Configuration}'
            follow_command = '{programs.Repmgr} standby follow -f {Configuration} --upstream-node-id=%n'
            event_notifications = 'standby_promote'
            event_notification_command = 'touch {PrimaryMark}'

            """;

    string Conninfo => $"host={place.Address} port={settings.Port} user={settings.User} dbname={settings.Database}";

    string At(string name) => Path.Combine(place.Volume, name);
}

/// <summary>A PostgreSQL installation with repmgr, and the account that runs it.</summary>
internal sealed record RepmgrPrograms(PostgresBinaries Postgres, ServerAccount Account)
{
    public string Repmgr => At("repmgr");

    public string Daemon => At("repmgrd");

    public string At(string program) => Path.Combine(Postgres.Directory, program);

    /// <summary>Returns the newest installed PostgreSQL that has repmgr.</summary>
    public static async Task<RepmgrPrograms> FindAsync(CancellationToken cancellation)
    {
        var account = ServerAccount.Choose();
        foreach (var installed in await new PostgresSearch(account).InstalledAsync(cancellation))
        {
            var programs = new RepmgrPrograms(installed, account);
            if (File.Exists(programs.Repmgr) && File.Exists(programs.Daemon))
                return programs;
        }
        throw new LabException(
            "A lab on Kubernetes requires PostgreSQL with repmgr, which is not installed. "
                + "Install it, for example on Debian 12: apt-get install postgresql-15-repmgr"
        );
    }
}

/// <summary>
/// The settings of the image from its environment variables. See
/// https://github.com/bitnami/containers/tree/main/bitnami/postgresql-repmgr#configuration.
/// </summary>
internal sealed partial class RepmgrSettings(IReadOnlyDictionary<string, string> environment)
{
    public const string Superuser = "postgres";

    /// <summary>The image assigns node IDs from 1000.</summary>
    const int FirstId = 1000;

    /// <summary>The name of the pod.</summary>
    public string NodeName { get; } = Required(environment, "REPMGR_NODE_NAME");

    /// <summary>The DNS name of the pod.</summary>
    public string NetworkName { get; } = Required(environment, "REPMGR_NODE_NETWORK_NAME");

    /// <summary>The DNS name of the initial primary.</summary>
    public string PrimaryHost { get; } = Required(environment, "REPMGR_PRIMARY_HOST");

    /// <summary>The DNS names of all pods, including this one.</summary>
    public IReadOnlyList<string> Partners { get; } =
        Required(environment, "REPMGR_PARTNER_NODES").Split(',', StringSplitOptions.RemoveEmptyEntries);

    public int Port { get; } = Number(environment, "REPMGR_PORT_NUMBER", 5432);

    public string SuperuserPassword { get; } = Required(environment, "POSTGRES_PASSWORD");

    public string User { get; } = environment.GetValueOrDefault("REPMGR_USERNAME", "repmgr");

    public string Password { get; } = Required(environment, "REPMGR_PASSWORD");

    public string Database { get; } = environment.GetValueOrDefault("REPMGR_DATABASE", "repmgr");

    public TimeSpan ConnectTimeout { get; } = TimeSpan.FromSeconds(Number(environment, "REPMGR_CONNECT_TIMEOUT", 5));

    public int ReconnectAttempts { get; } = Number(environment, "REPMGR_RECONNECT_ATTEMPTS", 3);

    public TimeSpan ReconnectInterval { get; } =
        TimeSpan.FromSeconds(Number(environment, "REPMGR_RECONNECT_INTERVAL", 5));

    public int NodeId => FirstId + int.Parse(Ordinal().Match(NodeName).ValueSpan, CultureInfo.InvariantCulture);

    /// <summary>
    /// Returns the pod to clone, or null to start as a primary. Like the image, this can cause a split brain: a former
    /// primary that finds no other primary starts as a primary, even if it could not reach any other pod. See
    /// https://github.com/bitnami/charts/issues/20998.
    /// </summary>
    /// <param name="found">The primary that all responding pods agree on; null for none.</param>
    public string? ChooseUpstream(string? found, bool wasPrimary)
    {
        var primary = found ?? (wasPrimary ? NetworkName : PrimaryHost);
        return primary == NetworkName ? null : primary;
    }

    static string Required(IReadOnlyDictionary<string, string> environment, string name) =>
        environment.TryGetValue(name, out var value) && value is not ""
            ? value
            : throw new LabException($"The environment variable {name} of the container is not set.");

    static int Number(IReadOnlyDictionary<string, string> environment, string name, int defaultValue) =>
        !environment.TryGetValue(name, out var value) ? defaultValue
        : int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number
        : throw new LabException($"The environment variable {name} of the container must be a number, got '{value}'.");

    [GeneratedRegex(@"\d+\z")]
    private static partial Regex Ordinal();
}
