using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;

namespace Primacy.Storage;

internal sealed class SqliteDivergences(JournalFile file) : IDivergenceStore
{
    const string GapCodes = "gap_codes";

    public void Save(string key, RowComparisonReport report) =>
        file.Execute(
            $"""
            INSERT INTO divergence (incident, at, body)
            VALUES ({key}, {report.At}, {Serialize(report)})
            ON CONFLICT (incident) DO UPDATE SET at = excluded.at, body = excluded.body
            """
        );

    public RowComparisonReport? Find(string key) =>
        file.Query($"SELECT body FROM divergence WHERE incident = {key}", row => Deserialize(row.GetString(0)))
            .SingleOrDefault();

    public IReadOnlyList<string> FindKeys(string cluster, DateTimeOffset exceptAt, int limit) =>
        file.Query(
            $"""
            SELECT incident FROM divergence WHERE json_extract(body, '$.cluster') = {cluster} AND at <> {exceptAt}
            ORDER BY at DESC LIMIT {limit}
            """,
            row => row.GetString(0)
        );

    /// <summary>Adds the codes of the gaps, which the API does not have.</summary>
    static string Serialize(RowComparisonReport report)
    {
        var body = JsonSerializer.SerializeToNode(report, StorageJson.Default.RowComparisonReport)!;
        if (SavedGap.From(report.Gaps) is { } codes)
            body[GapCodes] = JsonSerializer.SerializeToNode(codes, StorageJson.Default.SavedGapArray);
        return body.ToJsonString();
    }

    static RowComparisonReport? Deserialize(string text)
    {
        var body = JsonNode.Parse(text);
        var codes = body?[GapCodes].Deserialize(StorageJson.Default.SavedGapArray);
        return body.Deserialize(StorageJson.Default.RowComparisonReport) is { } report
            ? report with
            {
                Gaps = SavedGap.Read(codes, report.NotCovered),
            }
            : null;
    }
}
