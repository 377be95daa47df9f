using System.Text.Json;
using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.RowDecoding;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;
using Primacy.Rows.Reading;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Rows.Decoding;

/// <summary>Writes the changes in the recorded WAL of a server that cannot be asked for its rows any more.</summary>
/// <param name="presumedFork">The fork as it was known during the recording.</param>
internal sealed class RecordedBranch(RecordedServer recorded, Lsn presumedFork, TimeProvider time)
{
    /// <summary>Limits connecting and each query.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    readonly DatabaseReader _databases = new(Timeout, time, null);

    /// <summary>The position before which commits belong to another loss, even if the primary lacks them.</summary>
    public Lsn ForkMin { get; init; }

    /// <summary>True if the presumed fork is only a guess, so that the timeline histories decide.</summary>
    public bool IsForkUnknown { get; init; }

    /// <summary>True if the export has proven that the kept primary has all recorded commits.</summary>
    public bool IsEmpty { get; private set; }

    List<string> Gaps => _databases.Gaps;

    /// <summary>Writes a file per table and the merge scripts. Without a script, the result has no side.</summary>
    /// <param name="primary">It has the definitions of tables, and possibly the WAL before the recording.</param>
    public async Task<DataDivergence> ExportAsync(
        (InstanceId Instance, ConnectionSettings Settings) primary,
        ExportDirectory directory,
        CancellationToken cancellation
    )
    {
        await using var kept = new ComparedServer(primary.Instance, primary.Settings, Timeout, time);
        var proven = await FindForkAsync(kept, cancellation);
        var fork = Lsn.Max(proven ?? presumedFork, ForkMin);
        var survey = new BranchSurvey(fork);
        if (recorded.Start > fork)
            Gaps.Add($"The WAL between {fork} and {recorded.Start} was not recorded.");
        if (Read(survey.Add, cancellation) is { } unread)
            Gaps.Add(unread);
        var result = new DataDivergence { At = time.GetUtcNow(), Sides = [] };
        IsEmpty = proven is not null && Gaps.Count == 0 && survey.Commits.Count == 0;
        if (IsEmpty)
            return result;
        if (survey.Created.Count > 0)
            Gaps.Add($"{recorded.Instance} has created, truncated or rewritten tables or indexes.");
        var known = survey.Pages.Select(page => page.File).Except(survey.Created).ToHashSet();
        var tables = await StoredTableReader.ReadAsync(primary.Settings, known, Gaps, Timeout, cancellation);
        var printer = new RowPrinter(tables);
        WriteChanges(
            new RowDecoder(
                (file, block) => known.Contains(file) && survey.Pages.Contains((file, block)),
                Zstd.Decompress,
                ForkValues.PageBytesMax
            ),
            survey,
            printer,
            directory,
            cancellation
        );
        Gaps.AddRange(printer.Gaps);
        if (proven is null || recorded.Start > fork)
            Gaps.Add(
                "There is no merge script. That needs the WAL since a fork that the timeline histories of "
                    + $"{recorded.Instance} and {primary.Instance} show."
            );
        else if (await ReadBranchAsync(kept, fork, survey.End, cancellation) is { } branch)
        {
            result = result with { Sides = [DivergenceBuilder.Describe(branch)] };
            foreach (var (oid, name) in await ListDatabasesAsync(branch, tables, cancellation))
            {
                await using var session = await DatabaseSession.OpenAsync(
                    primary.Settings,
                    oid,
                    name,
                    Timeout,
                    time,
                    null,
                    cancellation
                );
                var all = await _databases.ReadRelationsAsync(session);
                // Both sides give the same numbers to different new files.
                var old = all with
                {
                    Relations = [.. all.Relations.Where(one => !survey.Created.Contains(one.File))],
                };
                var side = new ExportedSide(branch, session, old);
                using var script = new MergeScript(directory.Enter(session.Name), side, []);
                var database = new RecordedDatabase(side, script, printer, Gaps);
                // The printer of a changed table has seen the new labels of enums.
                var values =
                    tables.Values.FirstOrDefault(table => table.Database == name)?.Values
                    ?? await StoredTableReader.ReadTypesAsync(session.ReadAsync, cancellation);
                await database.ExportAsync(all.Relations, values, survey, cancellation);
                result = result with
                {
                    Tables = [.. result.Tables, .. database.CountRows()],
                    Unapplied = [.. result.Unapplied.Union(database.Unapplied)],
                };
            }
        }
        return result with { Gaps = [.. Gaps] };
    }

    /// <summary>Returns the changed databases. If only roles were changed, any database shows that.</summary>
    async Task<IEnumerable<(uint Oid, string Name)>> ListDatabasesAsync(
        BranchReader branch,
        Dictionary<RelationFile, StoredTable> tables,
        CancellationToken cancellation
    )
    {
        if (tables.Count > 0 || !branch.Changes.Databases.Contains(0u))
            return tables.Select(table => (table.Key.Database, table.Value.Database)).Distinct();
        var all = await _databases.ReadDatabasesAsync(branch, cancellation);
        return all.Where(database => database.Name == branch.Settings.Database);
    }

    /// <summary>Returns the fork of the timeline histories; null if there is none, or WAL differs earlier.</summary>
    async Task<Lsn?> FindForkAsync(ComparedServer kept, CancellationToken cancellation)
    {
        await kept.IdentifyAsync(cancellation);
        if (kept.MissingPrivilege is { })
            return null;
        if (kept.Error is { } error)
            throw new IOException(error);
        var others = await kept.ReadHistoryAsync(cancellation);
        var own = others with { Timeline = recorded.Info.Timeline, Switches = recorded.Switches };
        var fork = TimelineHistories.FindFork(own, others)?.At;
        return fork <= presumedFork || IsForkUnknown ? fork : null;
    }

    /// <summary>Returns null if no script can be written.</summary>
    async Task<BranchReader?> ReadBranchAsync(ComparedServer kept, Lsn fork, Lsn end, CancellationToken cancellation)
    {
        kept.LimitTo(recorded.Start);
        var branch = new BranchReader(kept, DivergenceReader.SizeMaxDefault, logsTransactions: true)
        {
            Recorded = recorded with { Info = recorded.Info with { FlushedLsn = end } },
        };
        await branch.ReadAsync(fork, recorded.Start, cancellation);
        Gaps.AddRange(branch.FindGaps());
        if (branch.Changes.HasChangedDatabases)
            Gaps.Add($"{recorded.Instance} has created, moved or dropped a database.");
        if (branch is not { HasAllCommits: true, Changes.Log.IsFull: false })
        {
            Gaps.Add("There is no merge script, because not all transactions could be read.");
            return null;
        }
        return branch;
    }

    void WriteChanges(
        RowDecoder decoder,
        BranchSurvey survey,
        RowPrinter printer,
        ExportDirectory directory,
        CancellationToken cancellation
    )
    {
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

        void Write(in WalRecord record)
        {
            // Roles and databases are in shared catalogs.
            foreach (var change in decoder.Decode(record, survey).Where(change => change.File.Database != 0))
            {
                if (printer.Print(change) is not { Table: var table } printed)
                    continue;
                if (!files.TryGetValue(table, out var file))
                    file = files[table] = new(
                        directory.Enter(table.Database),
                        $"{table.Name}.{recorded.Instance}",
                        "jsonl"
                    );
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

    /// <summary>Reads all records. Returns a sentence if they end too early.</summary>
    string? Read(RecordHandler handle, CancellationToken cancellation)
    {
        var (wal, end) = (recorded.Wal, recorded.Info.FlushedLsn);
        var (reader, reached) = (new WalReader(recorded.Start), recorded.Start);
        while (reader.Error is null && wal.TryReadInto(reader, reader.Position < end ? end : new Lsn(ulong.MaxValue)))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
                handle(reader.Current);
            reached = reader.Error is null ? reader.Position : reached;
        }
        return reached < end
            ? $"The WAL after {reached} was not read completely: {reader.Error ?? "a file is missing"}."
            : null;
    }

    delegate void RecordHandler(in WalRecord record);
}
