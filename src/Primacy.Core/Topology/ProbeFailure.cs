namespace Primacy.Topology;

/// <summary>The reason for a failed probe. None of them proves that the server is not a primary.</summary>
internal enum ProbeFailure
{
    /// <summary>The host reported that nothing listens on the port: the server is not running.</summary>
    Refused,

    /// <summary>No response before the deadline: the server is frozen, overloaded or cut off.</summary>
    TimedOut,

    /// <summary>The network has no route to the host.</summary>
    Unreachable,

    /// <summary>The connection broke while the server was answering.</summary>
    Disconnected,

    /// <summary>The server rejected the user name, password, certificate or address.</summary>
    Authentication,

    NameNotFound,

    /// <summary>The TLS handshake failed, or the certificate does not match the server.</summary>
    Tls,

    /// <summary>The server is starting up or recovering and accepts no connections yet.</summary>
    StartingUp,

    /// <summary>The server is shutting down; open sessions may still commit.</summary>
    ShuttingDown,

    /// <summary>The server has no free connection slots for any client.</summary>
    TooManyClients,

    DatabaseMissing,

    /// <summary>The role lacks privileges that the probe needs.</summary>
    Permission,

    /// <summary>Another service than PostgreSQL listens on the port, such as a connection pooler.</summary>
    NotPostgres,

    /// <summary>The server violates the protocol, or its version is not supported.</summary>
    Protocol,

    /// <summary>
    /// The connection settings are invalid, for example because of an unreadable key or password file.
    /// </summary>
    Configuration,

    /// <summary>
    /// The server runs but rejects sessions, for example because files are missing or a disk is full.
    /// </summary>
    ServerError,

    /// <summary>The server is in recovery with hot_standby = off, and so never accepts sessions.</summary>
    HotStandbyOff,
}

/// <summary>Properties of probe failures.</summary>
internal static class ProbeFailures
{
    extension(ProbeFailure failure)
    {
        /// <summary>
        /// True if the server is known to accept no new sessions. This distinguishes a refused connection from a
        /// timeout, which proves nothing.
        /// </summary>
        public bool IsDown =>
            failure
                is ProbeFailure.Refused
                    or ProbeFailure.StartingUp
                    or ProbeFailure.ShuttingDown
                    or ProbeFailure.HotStandbyOff;

        /// <summary>True if the server may be running and reachable, but a probe cannot read its state.</summary>
        public bool IsRejection =>
            failure
                is ProbeFailure.Authentication
                    or ProbeFailure.Tls
                    or ProbeFailure.TooManyClients
                    or ProbeFailure.DatabaseMissing
                    or ProbeFailure.Permission
                    or ProbeFailure.NotPostgres
                    or ProbeFailure.Protocol
                    or ProbeFailure.Configuration
                    or ProbeFailure.ServerError;

        /// <summary>The description, as the end of a sentence that starts with the instance: "db1 …".</summary>
        public string Sentence => Describe(failure).Sentence;

        /// <summary>The name in metrics and JSON: "timed-out".</summary>
        public string Slug =>
            Describe(failure).Slug ?? throw new ArgumentOutOfRangeException(nameof(failure), failure, null);
    }

    static (string? Slug, string Sentence) Describe(ProbeFailure failure) =>
        failure switch
        {
            ProbeFailure.Refused => ("refused", "refuses connections: no server is listening"),
            ProbeFailure.TimedOut => ("timed-out", "does not respond in time"),
            ProbeFailure.Unreachable => ("unreachable", "cannot be reached over the network"),
            ProbeFailure.Disconnected => ("disconnected", "closed the connection while responding"),
            ProbeFailure.Authentication => ("authentication", "rejected the login"),
            ProbeFailure.NameNotFound => ("name-not-found", "has a host name that does not resolve"),
            ProbeFailure.Tls => ("tls", "failed the TLS handshake"),
            ProbeFailure.StartingUp => ("starting-up", "is starting up"),
            ProbeFailure.ShuttingDown => ("shutting-down", "is shutting down"),
            ProbeFailure.TooManyClients => ("too-many-clients", "has no free connection slots"),
            ProbeFailure.DatabaseMissing => ("database-missing", "does not have the configured database"),
            ProbeFailure.Permission => ("permission", "denies the monitoring role a required privilege"),
            ProbeFailure.NotPostgres => ("not-postgres", "responds, but is not PostgreSQL"),
            ProbeFailure.Protocol => ("protocol", "sent an invalid or unsupported response"),
            ProbeFailure.Configuration => ("configuration", "cannot be probed with these settings"),
            ProbeFailure.ServerError => ("server-error", "runs but rejects sessions"),
            ProbeFailure.HotStandbyOff => ("hot-standby-off", "accepts no sessions, because hot_standby is off"),
            _ => (null, "does not respond"),
        };
}
