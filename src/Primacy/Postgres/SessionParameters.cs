namespace Primacy.Postgres;

/// <summary>The purpose and the time limits of a connection, and the server settings that follow from them.</summary>
/// <param name="ConnectTimeout">The time limit for connecting, including the login.</param>
/// <param name="StatementTimeout">The time limit for each statement, which the server enforces.</param>
internal sealed record SessionParameters(SessionKind Kind, TimeSpan ConnectTimeout, TimeSpan StatementTimeout)
{
    /// <summary>The application_name of connections that read WAL. Probes do not take them for standbys.</summary>
    public const string WalReaderName = "primacy examination";

    /// <summary>
    /// The time after which the connection fails if the host does not acknowledge a packet; null for the default of
    /// the system, which is several minutes.
    /// </summary>
    public TimeSpan? NetworkTimeout { get; init; }

    /// <summary>True to connect as a WAL sender if the server is full. That needs REPLICATION.</summary>
    public bool EntersFullServer { get; init; }

    /// <summary>True if this session decides when <see cref="ServerSessions"/> leave its server.</summary>
    public bool IsProbe { get; init; }

    public bool IsWalSender => Kind is SessionKind.Replication or SessionKind.Standby;

    /// <inheritdoc cref="PostgresConnection.Abandoned"/>
    public AbandonedLogins? Abandoned { get; init; }

    /// <summary>Called when the socket is connected, before the login.</summary>
    public Action? OnHostReached { get; init; }

    /// <summary>
    /// Returns the parameters of the startup message. They override settings of the role and the database that would
    /// make queries fail or change the format of their results.
    /// </summary>
    public IEnumerable<(string Name, string Value)> ForStartup(ConnectionSettings settings)
    {
        yield return ("user", settings.User);
        yield return ("database", settings.Database);
        yield return ("application_name", IsWalSender ? WalReaderName : settings.ApplicationName);
        yield return ("client_encoding", "UTF8");
        if (Kind is SessionKind.Application)
        {
            // PgBouncer rejects the other parameters.
            if (!string.IsNullOrEmpty(settings.Options))
                yield return ("options", settings.Options);
            yield break;
        }
        yield return ("DateStyle", "ISO, MDY");
        if (Kind is not SessionKind.Scraping)
        {
            yield return ("search_path", "pg_catalog");
            yield return ("TimeZone", "UTC");
        }
        else if (settings.TimeZone is { } zone)
        {
            yield return ("TimeZone", zone);
        }
        if (IsWalSender)
            yield return ("replication", Kind is SessionKind.Standby ? "true" : "database");
        // The last value of a setting wins. A database's owner could otherwise set "role" there: its functions would
        // then pass as the session's own, and could switch back to Primacy's role.
        yield return ("options", $"-c role=none {settings.Options} {OwnOptions()}");
    }

    /// <summary>
    /// The timeout ends abandoned queries on the server. The keepalives end a session that Primacy has given up in a
    /// partition, which would otherwise stay for two hours. Standbys reject serializable transactions.
    /// </summary>
    string OwnOptions()
    {
        var milliseconds = (int)Math.Clamp(StatementTimeout.TotalMilliseconds, 1, int.MaxValue);
        var ofKind = Kind is SessionKind.Scraping ? "default_transaction_read_only=on" : "extra_float_digits=1";
        return $@"-c statement_timeout={milliseconds} -c default_transaction_isolation=read\ committed -c {ofKind}"
            + $" -c tcp_keepalives_idle={ServerSocket.KeepAliveSeconds} -c tcp_keepalives_interval={ServerSocket.KeepAliveSeconds}";
    }
}

internal enum SessionKind
{
    /// <summary>Primacy's own statements, which only find objects of pg_catalog.</summary>
    Queries,

    /// <summary>Queries of users, which need the role's own search_path and must not change anything.</summary>
    Scraping,

    /// <summary>A session through the application's proxy or pooler, with the settings of its role.</summary>
    Application,

    /// <summary>The replication protocol and queries. It matches the lines of pg_hba.conf that admit probes.</summary>
    Replication,

    /// <summary>The replication protocol alone. It matches the lines of pg_hba.conf that admit standbys.</summary>
    Standby,
}
