using System.Text.Json;
using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.RowDecoding;
using Primacy.Rows.Exporting;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Rows.Decoding;

/// <summary>Writes the changes in the recorded WAL of a server that cannot be asked for its rows any more.</summary>
/// <param name="start">The start of a recorded segment, before the fork if possible.</param>
/// <param name="end">The position up to which WAL is known to be recorded. More is read if it is there.</param>
internal sealed class RecordedBranch(string instance, RecordedWal wal, Lsn start, Lsn fork, Lsn end)
{
    /// <summary>Limits connecting and each query.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>Writes one file per table, and returns what they do not cover, one sentence each.</summary>
    /// <param name="server">Another server of the cluster, which is asked for the definitions of tables.</param>
    public async Task<IReadOnlyList<string>> ExportAsync(
        ConnectionSettings server,
        ExportDirectory directory,
        CancellationToken cancellation
    )
    {
        var survey = new BranchSurvey(fork);
        var gaps = Read(survey.Add, cancellation);
        if (survey.Created.Count > 0)
            gaps.Add($"{instance} has created, truncated or rewritten tables or indexes.");
        var known = survey.Changed.Except(survey.Created).ToHashSet();
        var tables = await StoredTableReader.ReadAsync(server, known, Timeout, cancellation);
        var decoder = new RowDecoder((file, _) => known.Contains(file), Zstd.Decompress);
        var printer = new RowPrinter(tables);
        var files = new Dictionary<StoredTable, ExportFile>();
        try
        {
            Read(Write, cancellation);
        }
        finally
        {
            foreach (var file in files.Values)
                file.Dispose();
        }
        return [.. gaps, .. printer.Gaps];

        void Write(in WalRecord record)
        {
            // Roles and databases are in shared catalogs.
            foreach (var change in decoder.Decode(record, survey).Where(change => change.File.Database != 0))
            {
                if (printer.Print(change) is not { Table: var table } printed)
                    continue;
                if (!files.TryGetValue(table, out var file))
                    file = files[table] = new(directory.Enter(table.Database), $"{table.Name}.{instance}", "jsonl");
                file.WriteLine(json => WriteChange(json, change, printed));
            }
        }
    }

    static void WriteChange(Utf8JsonWriter json, StoredChange change, PrintedChange printed)
    {
        json.WriteString(
            "change",
            printed.New is null ? "delete"
                : change.Operation is RowOperation.Insert ? "insert"
                : "update"
        );
        json.WriteNumber("transaction", change.Commit.Transaction);
        json.WriteString("committed", ValuePrinter.PrintTimestamp(change.Commit.At));
        foreach (var (name, row) in new[] { ("old", printed.Old), ("new", printed.New) })
        {
            if (row is null)
                continue;
            json.WriteStartObject(name);
            foreach (var (column, value) in row)
            {
                json.WritePropertyName(column.Name);
                RowJson.WriteValue(json, value, column.Type.IsNumberOrBoolean);
            }
            json.WriteEndObject();
        }
    }

    /// <summary>Reads all records, and returns the gaps of the recording.</summary>
    List<string> Read(RecordHandler handle, CancellationToken cancellation)
    {
        var (reader, reached) = (new WalReader(start), start);
        while (reader.Error is null && wal.TryReadInto(reader, reader.Position < end ? end : new Lsn(ulong.MaxValue)))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
                handle(reader.Current);
            reached = reader.Error is null ? reader.Position : reached;
        }
        List<string> gaps = [];
        if (start > fork)
            gaps.Add($"The WAL between {fork} and {start} was not recorded.");
        if (reached < end)
            gaps.Add($"The WAL after {reached} was not read completely: {reader.Error ?? "a file is missing"}.");
        return gaps;
    }

    delegate void RecordHandler(in WalRecord record);
}
