using System.Text;
using Microsoft.Data.Sqlite;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>
/// Reads and writes the history of cluster views. A view is stored whenever something has changed and at least twice a
/// minute, in the transaction that stores its consequences, so that any point in time can be explained later.
/// </summary>
internal static class ClusterViewRows
{
    /// <summary>Replaces a view with the same time, which can exist after the clock was set back.</summary>
    public static void Insert(SqliteConnection connection, ClusterView view)
    {
        var body = StoredClusterView.Write(view);
        connection.Execute(
            $"""
            INSERT INTO look (cluster, at, bytes, body)
            VALUES ({view.Cluster}, {view.At}, {Encoding.UTF8.GetByteCount(body)}, {body})
            ON CONFLICT (cluster, at) DO UPDATE SET bytes = excluded.bytes, body = excluded.body
            """
        );
    }

    /// <summary>
    /// Returns the latest view at or before a point in time, and the range for which views are stored.
    /// </summary>
    public static HistoricalView At(SqliteConnection connection, string cluster, DateTimeOffset at)
    {
        var views = connection.Query(
            $"SELECT at, body FROM look WHERE cluster = {cluster} AND at <= {at} ORDER BY at DESC LIMIT 1",
            row => StoredClusterView.Read(cluster, row.Time(0), row.GetString(1))
        );
        var view = views is [var found] ? found : null;
        var taken = view?.At ?? at;
        return connection.Query(
            $"""
            SELECT (SELECT min(at) FROM look WHERE cluster = {cluster}),
                (SELECT max(at) FROM look WHERE cluster = {cluster}),
                (SELECT max(at) FROM look WHERE cluster = {cluster} AND at < {taken}),
                (SELECT min(at) FROM look WHERE cluster = {cluster} AND at > {taken})
            """,
            row => new HistoricalView(view, row.TimeOrNull(0), row.TimeOrNull(1))
            {
                Earlier = row.TimeOrNull(2),
                Later = row.TimeOrNull(3),
            }
        )[0];
    }

    /// <summary>Returns the roles of all instances since a point in time, limited to the newest views.</summary>
    public static RecordedRoles Roles(SqliteConnection connection, string cluster, DateTimeOffset from)
    {
        var limit = RecordedRoles.ObservationsMax;
        var newestFirst = connection.Query(
            $"SELECT at, body FROM look WHERE cluster = {cluster} AND at >= {from} ORDER BY at DESC LIMIT {limit}",
            row => ClusterRoles.FromView(StoredClusterView.Read(cluster, row.Time(0), row.GetString(1)))
        );
        return new RecordedRoles([.. newestFirst.Reverse()], newestFirst.Count >= limit);
    }

    /// <summary>
    /// Returns the times of the views between two points in time, starting with the last one before them.
    /// </summary>
    public static IReadOnlyList<string> Times(
        SqliteConnection connection,
        string cluster,
        DateTimeOffset from,
        DateTimeOffset until
    ) =>
        connection.Query(
            $"""
            SELECT at FROM look WHERE cluster = {cluster} AND at <= {until} AND at >= coalesce(
                (SELECT max(at) FROM look WHERE cluster = {cluster} AND at < {from}), {from})
            ORDER BY at
            """,
            row => row.GetString(0)
        );

    /// <summary>Returns the view with exactly this time; null if it has been deleted.</summary>
    public static ClusterView? ExactlyAt(SqliteConnection connection, string cluster, string at) =>
        connection
            .Query(
                $"SELECT body FROM look WHERE cluster = {cluster} AND at = {at}",
                row => StoredClusterView.Read(cluster, StoredTime.Read(at), row.GetString(0))
            )
            .SingleOrDefault();
}
