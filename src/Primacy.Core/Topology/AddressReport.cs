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

    /// <summary>
    /// True if something at the address has sent an error or closed the connection, so the network works.
    /// </summary>
    public bool IsFailureAnswered { get; init; }

    /// <summary>True if the login has got no answer in time. Not stored.</summary>
    public bool HasTimedOut { get; init; }

    /// <summary>True if the login was admitted, and only its statement has timed out. Not stored.</summary>
    public bool IsQueued { get; init; }

    /// <summary>
    /// True if a pooler has no server for the login: that is queued, or gets the pooler's own error. Not stored.
    /// </summary>
    public bool LacksServer { get; init; }

    /// <summary>True if it has ever led to a primary, also before a restart of Primacy.</summary>
    public bool HasWorked { get; init; }

    /// <summary>
    /// The time since which it leads to no primary. It stays until several logins in a row have reached one.
    /// </summary>
    public DateTimeOffset? FailingSince { get; init; }

    /// <summary>True while failures and successes alternate, as when a load balancer has one wrong server.</summary>
    public bool IsIntermittent { get; init; }

    /// <summary>
    /// The logins that have reached a primary since the last failure; null if that is long ago. Not stored.
    /// </summary>
    public int? Successes { get; init; }

    /// <summary>The last primary that it has led to; null if there was none. Not stored.</summary>
    public ReachedServer? LastPrimary { get; init; }

    /// <summary>The logins that have reached that primary since it led to another one, up to 15. Not stored.</summary>
    public int LastPrimaryLogins { get; init; }

    /// <summary>The primary before that one; null if there was none. Not stored.</summary>
    public ReachedServer? FormerPrimary { get; init; }

    /// <summary>
    /// True if it has lately gone back to a primary that it had left, as a load balancer does. A few logins in a row
    /// may then be chance. Not stored.
    /// </summary>
    public bool IsAlternating { get; init; }

    /// <summary>Checks that it leads only to its last primary.</summary>
    public bool HasSettled() => LastPrimaryLogins >= Delays.SettledLogins && !IsAlternating;

    /// <summary>Continues the history of the address from before a restart or a reload.</summary>
    public AddressReport Resume(AddressReport earlier) =>
        this with
        {
            HasWorked = earlier.HasWorked,
            FailingSince = earlier.FailingSince,
            LastPrimary = earlier.Server is { IsInRecovery: false, IsFenced: false } last ? last : null,
        };

    /// <summary>Adds the history of the address to the result of a login.</summary>
    public AddressReport After(AddressReport earlier)
    {
        if (Server is not { IsInRecovery: false })
            return Failed(earlier, At!.Value);
        var successes = earlier.Successes + 1 < Delays.CalmLogins ? earlier.Successes + 1 : null;
        var isSame = Server.StartedAt == earlier.LastPrimary?.StartedAt;
        var logins = isSame ? Math.Min(earlier.LastPrimaryLogins + 1, Delays.CalmLogins) : 1;
        return this with
        {
            HasWorked = true,
            LastPrimary = Server,
            LastPrimaryLogins = logins,
            FormerPrimary = isSame ? earlier.FormerPrimary : earlier.LastPrimary,
            IsAlternating =
                logins < Delays.CalmLogins
                && (earlier.IsAlternating || (!isSame && Server.StartedAt == earlier.FormerPrimary?.StartedAt)),
            Successes = successes,
            FailingSince = successes < Delays.SettledLogins ? earlier.FailingSince : null,
            IsIntermittent = earlier.IsIntermittent && successes is not null,
        };
    }

    /// <summary>Notes a time at which no primary runs, so that no login is tried.</summary>
    public AddressReport WithoutPrimary(DateTimeOffset now) => Failed(this, now) with { IsIntermittent = false };

    AddressReport Failed(AddressReport earlier, DateTimeOffset at) =>
        this with
        {
            HasWorked = earlier.HasWorked,
            LastPrimary = earlier.LastPrimary,
            LastPrimaryLogins = earlier.LastPrimaryLogins,
            FormerPrimary = earlier.FormerPrimary,
            IsAlternating = earlier.IsAlternating,
            Successes = 0,
            FailingSince = earlier.FailingSince ?? at,
            IsIntermittent = earlier.IsIntermittent || earlier.Successes > 0,
        };
}

/// <summary>A server behind an address. Its start identifies it, because a proxy hides its name and address.</summary>
internal sealed record ReachedServer(DateTimeOffset StartedAt, bool IsInRecovery)
{
    /// <summary>True if it has a fence by settings, or if its guard holds its commits.</summary>
    public bool IsFenced { get; init; }

    /// <summary>True if its commits wait for synchronous standbys.</summary>
    public bool IsSynchronous { get; init; }

    /// <summary>The host from which it has seen the session come, such as that of a pooler. Not stored.</summary>
    public string? ClientHost { get; init; }
}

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
