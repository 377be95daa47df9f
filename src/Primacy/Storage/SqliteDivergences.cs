using System.Text.Json;
using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Repair;

namespace Primacy.Storage;

internal sealed class SqliteDivergences(JournalFile file) : IDivergenceStore
{
    public void Save(string key, RowComparisonReport report) =>
        file.Execute(
            $"""
            INSERT INTO divergence (incident, at, body)
            VALUES ({key}, {report.At}, {JsonSerializer.Serialize(report, StorageJson.Default.RowComparisonReport)})
            ON CONFLICT (incident) DO UPDATE SET at = excluded.at, body = excluded.body
            """
        );

    public RowComparisonReport? Find(string key) =>
        file.Query(
                $"SELECT body FROM divergence WHERE incident = {key}",
                row => JsonSerializer.Deserialize(row.GetString(0), StorageJson.Default.RowComparisonReport)
            )
            .SingleOrDefault();

    public IReadOnlyList<string> FindKeys(string cluster, DateTimeOffset exceptAt, int limit) =>
        file.Query(
            $"""
            SELECT incident FROM divergence WHERE json_extract(body, '$.cluster') = {cluster} AND at <> {exceptAt}
            ORDER BY at DESC LIMIT {limit}
            """,
            row => row.GetString(0)
        );
}
