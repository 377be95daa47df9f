namespace Primacy.Topology;

/// <summary>
/// The commits of clients around a promotion, from the WAL of the new primary. The times of commits are
/// by the clock of the server that wrote them.
/// </summary>
/// <param name="Fork">The position of the promotion.</param>
/// <param name="To">The position up to which the WAL was read.</param>
/// <param name="At">The start of the last reading, by Primacy's clock.</param>
internal sealed record CommitPause(InstanceId Instance, Lsn Fork, Lsn To, DateTimeOffset At)
{
    /// <summary>The time after a promotion in which its first commit is searched, or longer for an alert.</summary>
    public static TimeSpan SearchTime => TimeSpan.FromHours(1);

    /// <summary>The last commit that it had received as a standby; null if none was read.</summary>
    public DateTimeOffset? LastBefore { get; init; }

    /// <summary>True if that commit ended a steady flow, so that the pause after it is an outage.</summary>
    public bool WasSteady { get; init; }

    /// <summary>The first commit after the promotion; null if there was none up to <see cref="To"/>.</summary>
    public DateTimeOffset? FirstAfter { get; init; }

    /// <summary>True if the search has ended without a result, as when the WAL was removed.</summary>
    public bool IsUnreadable { get; init; }
}
