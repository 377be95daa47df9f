using Microsoft.Data.Sqlite;

namespace Primacy.Storage;

/// <summary>Deletes old data, so that the size of the journal is bounded.</summary>
internal static class JournalRetention
{
    public static readonly TimeSpan Interval = TimeSpan.FromHours(1);

    /// <summary>Covers questions about the last quarter.</summary>
    public static readonly TimeSpan History = TimeSpan.FromDays(90);

    /// <summary>A completed delivery is only needed to find out why a notification was or was not sent.</summary>
    public static readonly TimeSpan Deliveries = TimeSpan.FromDays(7);

    /// <summary>Covers questions about the previous year.</summary>
    public static readonly TimeSpan Audit = TimeSpan.FromDays(400);

    /// <summary>Cluster views explain incidents, which are usually analysed within days.</summary>
    public static readonly TimeSpan Views = TimeSpan.FromDays(7);

    /// <summary>
    /// The maximum size of all cluster views, beyond which the oldest are deleted. An idle cluster with three instances
    /// takes 10 MiB a day, so that the limit holds a week of seven such clusters, or a day of fifty.
    /// </summary>
    public const long ViewBytesMax = 512L * 1024 * 1024;

    /// <summary>
    /// Thousands of clusters write gigabytes of views in an hour. Deleting those at once would hold up incidents.
    /// </summary>
    public const int AppendsBetweenViewDeletions = 2000;

    /// <summary>
    /// Keeps open incidents and pending deliveries, unless the receiver has been removed for longer than the history.
    /// </summary>
    public static void Apply(SqliteConnection connection, DateTimeOffset now)
    {
        var history = now - History;
        // Completed deliveries of an open incident decide whether the receiver is notified of its end.
        connection.Execute(
            $"""
            DELETE FROM delivery WHERE created_at < {history} OR settled_at < {now - Deliveries}
                AND NOT EXISTS (SELECT 1 FROM incident WHERE key = delivery.incident AND open_position IS NOT NULL)
                AND NOT EXISTS (
                    SELECT 1 FROM delivery waiting
                    WHERE waiting.receiver = delivery.receiver AND waiting.incident = delivery.incident
                        AND waiting.outcome IS NULL)
            """
        );
        connection.Execute(
            $"DELETE FROM event WHERE at < {history} AND NOT EXISTS (SELECT 1 FROM delivery WHERE event = event.id)"
        );
        connection.Execute(
            $"DELETE FROM incident WHERE open_position IS NULL AND coalesce(resolved_at, since) < {history}"
        );
        connection.Execute($"DELETE FROM silence WHERE ends_at < {history}");
        connection.Execute($"DELETE FROM acknowledgement WHERE until < {history}");
        connection.Execute($"DELETE FROM maintenance WHERE until_at < {history}");
        connection.Execute($"DELETE FROM divergence WHERE at < {history}");
        connection.Execute($"DELETE FROM repair WHERE ended_at < {now - Audit}");
        connection.Execute($"DELETE FROM audit WHERE at < {now - Audit}");
        DeleteViews(connection, now, ViewBytesMax);
    }

    /// <summary>Deletes cluster views by age and total size, oldest first.</summary>
    internal static void DeleteViews(SqliteConnection connection, DateTimeOffset now, long bytesMax)
    {
        connection.Execute($"DELETE FROM look WHERE at < {now - Views}");
        connection.Execute(
            $"""
            DELETE FROM look WHERE id IN (
                SELECT id FROM (SELECT id, sum(bytes) OVER (ORDER BY at DESC, id DESC) AS newer FROM look)
                WHERE newer > {bytesMax})
            """
        );
    }
}
