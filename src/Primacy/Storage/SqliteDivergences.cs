using System.Text.Json;
using Primacy.Repair;

namespace Primacy.Storage;

/// <summary>Stores the divergence reports of incidents.</summary>
internal sealed class SqliteDivergences(JournalFile file) : IDivergenceStore
{
    public void Save(string key, RowComparisonReport report) =>
        file.Write(connection =>
            connection.Execute(
                """
                INSERT INTO divergence (incident, at, body) VALUES ($incident, $at, $body)
                ON CONFLICT (incident) DO UPDATE SET at = excluded.at, body = excluded.body
                """,
                ("$incident", key),
                ("$at", StoredTime.Write(report.At)),
                ("$body", JsonSerializer.Serialize(report, StorageJson.Default.RowComparisonReport))
            )
        );

    public RowComparisonReport? Find(string key) =>
        file.Read(connection =>
            connection
                .Query(
                    "SELECT body FROM divergence WHERE incident = $incident",
                    row => JsonSerializer.Deserialize(row.GetString(0), StorageJson.Default.RowComparisonReport),
                    ("$incident", key)
                )
                .SingleOrDefault()
        );

    public IReadOnlyList<string> FindKeys(string cluster, DateTimeOffset exceptAt, int limit) =>
        file.Read(connection =>
            connection.Query(
                """
                SELECT incident FROM divergence WHERE json_extract(body, '$.cluster') = $cluster AND at <> $at
                ORDER BY at DESC LIMIT $limit
                """,
                row => row.GetString(0),
                ("$cluster", cluster),
                ("$at", StoredTime.Write(exceptAt)),
                ("$limit", limit)
            )
        );
}
