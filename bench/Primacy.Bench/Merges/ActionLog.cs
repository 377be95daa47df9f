using System.Globalization;
using Npgsql;

namespace Primacy.Bench.Merges;

/// <summary>A file with the first transaction ID that each lost action can have used.</summary>
internal sealed class ActionLog(string file)
{
    public async Task RecordStartAsync(string action, NpgsqlConnection loser)
    {
        await using var command = new NpgsqlCommand("SELECT pg_snapshot_xmax(pg_current_snapshot())::text", loser);
        await File.AppendAllLinesAsync(file, [$"{action} {await command.ExecuteScalarAsync()}"]);
    }

    /// <summary>Returns the actions to which these transactions belong.</summary>
    public string[] FindActions(IEnumerable<long> transactions)
    {
        var starts = File.ReadLines(file)
            .Select(line => line.Split(' '))
            .Select(words => (Action: words[0], First: long.Parse(words[1], CultureInfo.InvariantCulture)))
            .ToList();
        return [.. transactions.Select(id => starts.FindLast(one => one.First <= id).Action).OfType<string>()];
    }
}
