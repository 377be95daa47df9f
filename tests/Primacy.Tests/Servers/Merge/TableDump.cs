using Npgsql;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Merge;

/// <summary>
/// The content of a table at one moment. Each row has an ID that is never changed or used again, and xmin changes with
/// every update, so that two dumps show exactly what happened between them.
/// </summary>
sealed class TableDump(string name, Dictionary<string, string> rows)
{
    public string Name => name;

    public static async Task<TableDump[]> ReadAsync(WalEvidenceLab servers, int number, IEnumerable<string> tables)
    {
        var dumps = new List<TableDump>();
        foreach (var table in tables)
            dumps.Add(await ReadAsync(servers, number, table));
        return [.. dumps];
    }

    static async Task<TableDump> ReadAsync(WalEvidenceLab servers, int number, string table)
    {
        await using var session = await servers.ConnectAsync(number);
        await using var command = new NpgsqlCommand($"SELECT uid::text, xmin::text FROM {table}", session);
        await using var reader = await command.ExecuteReaderAsync(TestContext.Current.CancellationToken);
        var rows = new Dictionary<string, string>();
        while (await reader.ReadAsync(TestContext.Current.CancellationToken))
            rows.Add(reader.GetString(0), reader.GetString(1));
        return new TableDump(table, rows);
    }

    public (long Inserted, long Updated, long Deleted) ChangesSince(TableDump earlier) =>
        (
            rows.Keys.Count(id => !earlier.Contains(id)),
            rows.Keys.Count(id => earlier.Contains(id) && !IsSame(id, earlier)),
            earlier.Ids.Count(id => !rows.ContainsKey(id))
        );

    /// <summary>Counts the earlier rows that were updated or deleted in both dumps.</summary>
    public int ConflictsWith(TableDump other, TableDump earlier) =>
        earlier.Ids.Count(id => !IsSame(id, earlier) && !other.IsSame(id, earlier));

    IEnumerable<string> Ids => rows.Keys;

    bool Contains(string id) => rows.ContainsKey(id);

    bool IsSame(string id, TableDump earlier) => rows.GetValueOrDefault(id) == earlier.Row(id);

    string? Row(string id) => rows.GetValueOrDefault(id);
}
