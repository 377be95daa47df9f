namespace Primacy.Topology;

/// <summary>The result of the newest login at an address through which the application writes.</summary>
/// <param name="Address">Its host and port.</param>
internal sealed record AddressReport(string Address, AddressOrigin Origin)
{
    /// <summary>The start of that login; null if there was none yet.</summary>
    public DateTimeOffset? At { get; init; }

    /// <summary>The server that has answered; null if the login or the query has failed.</summary>
    public ReachedServer? Server { get; init; }

    /// <summary>The reason for a failure, as the end of a sentence that starts with the address.</summary>
    public string? Error { get; init; }

    /// <summary>True if that failure is about Primacy's own role or settings, so that others may get through.</summary>
    public bool IsOwnLoginRejected { get; init; }

    /// <summary>True if it has ever led to a primary, also before a restart of Primacy.</summary>
    public bool HasWorked { get; init; }

    /// <summary>
    /// The time since which it leads to no primary. It stays until several logins in a row have reached one, because a
    /// load balancer may send only some of its clients to the wrong server.
    /// </summary>
    public DateTimeOffset? FailingSince { get; init; }
}

/// <summary>A server behind an address. Its start identifies it, because a proxy hides its name and address.</summary>
internal sealed record ReachedServer(DateTimeOffset StartedAt, bool IsInRecovery);

/// <summary>The way in which Primacy knows of an address.</summary>
internal enum AddressOrigin
{
    /// <summary>The setting writeAddresses.</summary>
    Configured,

    /// <summary>A configured pgpool. Where there are several, the application may use only one of them.</summary>
    Pgpool,

    /// <summary>A Service in Kubernetes.</summary>
    Service,
}
