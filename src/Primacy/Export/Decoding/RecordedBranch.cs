using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.Decoding;

/// <summary>Writes the changes in the recorded WAL of a server that cannot be asked for its rows any more.</summary>
/// <param name="presumedFork">The fork as it was known during the recording.</param>
internal sealed class RecordedBranch(RecordedServer recorded, Lsn presumedFork, TimeProvider time)
{
    const string LackOfRoomName = "too-large";

    /// <summary>The survey does not count the rows of catalogs.</summary>
    const int CatalogRowsMin = 10_000;

    /// <summary>Limits connecting and each query.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    readonly DatabaseReader _databases = new(Timeout, time, null);

    /// <summary>The position before which commits belong to another loss, even if the primary lacks them.</summary>
    public Lsn ForkMin { get; init; }

    /// <summary>True if the presumed fork is only a guess, so that the timeline histories decide.</summary>
    public bool IsForkUnknown { get; init; }

    /// <summary>The fork, if the caller has compared the WAL with that of the primary.</summary>
    public Lsn? ProvenFork { get; init; }

    /// <summary>Receives the share of the time that the steps so far usually take.</summary>
    public Action<double>? Progress { get; init; }

    /// <summary>The error that kept the export from reading WAL on the primary; null if there was none.</summary>
    public string? Interruption { get; private set; }

    /// <summary>The memory and the disk space that the export may take, if the disk has that much.</summary>
    public DecodingLimits Limits { get; set; } = TableDecoder.DefaultLimits;

    /// <summary>True if the export has proven that the kept primary has all recorded commits.</summary>
    public bool IsEmpty { get; private set; }

    List<Gap> Gaps => _databases.Gaps;

    string Side => recorded.Instance.Name;

    /// <summary>
    /// Writes the files of the tables and of the transactions. Without the latter, the result has no side.
    /// </summary>
    /// <param name="primary">It has the definitions of tables, and possibly the WAL before the recording.</param>
    public async Task<DataDivergence> ExportAsync(
        (InstanceId Instance, ConnectionSettings Settings) primary,
        ExportDirectory directory,
        CancellationToken cancellation
    )
    {
        var free = new DriveInfo(directory.Path).AvailableFreeSpace;
        Limits = Limits with { SpaceBytes = Math.Min(Limits.SpaceBytes, free) };
        await using var kept = new ComparedServer(primary.Instance, primary.Settings, Timeout, time);
        var proven = await FindForkAsync(kept, cancellation);
        var fork = Lsn.Max(proven ?? presumedFork, ForkMin);
        var survey = new BranchSurvey(fork, Limits.SizeMax);
        if (recorded.Start > fork)
            Gaps.Add(
                new(
                    GapKind.MissingWal,
                    Side,
                    $"The WAL between {fork} and {recorded.Start} was not saved.",
                    (long)recorded.Start.BytesSince(fork)
                )
            );
        if (Read(survey.Add, cancellation) is { } unread)
            Gaps.Add(new(GapKind.UnreadWal, Side, unread));
        var result = new DataDivergence { At = time.GetUtcNow(), Sides = [] };
        IsEmpty =
            proven is not null && Gaps.Count == 0 && survey.Commits.Count == 0 && survey.Prepared.ListAfter(fork) is [];
        if (IsEmpty)
            return result;
        Progress?.Invoke(0.08);
        var tables = await ReadTablesAsync(primary.Settings, survey, fork == proven, cancellation);
        var branch = await ReadBranchAsync(kept, proven, survey, tables, cancellation);
        Progress?.Invoke(0.25);
        var catalogs = branch is null ? [] : await ReadCatalogsAsync(branch, survey, tables, cancellation);
        var followed = catalogs.Where(one => one.Changed is not null).Select(one => one.Database.Oid).ToHashSet();
        if (survey.Created.Count(file => !followed.Contains(file.Database)) is > 0 and var unexplained)
            Gaps.Add(
                new(
                    GapKind.RewrittenTable,
                    Side,
                    $"{recorded.Instance} has created, truncated or rewritten tables or indexes.",
                    unexplained
                )
            );
        var log = new ChangeLog(recorded.Instance.Name, survey, tables, directory, new(Limits.JsonBytes));
        log.Write(handle => Read(handle, cancellation));
        Progress?.Invoke(0.5);
        Gaps.AddRange(log.Printer.Gaps);
        var decoder = new TableDecoder(Limits, Gaps)
        {
            NewestBeforeFork = fork == proven ? survey.NewestBeforeFork : null,
        };
        if (branch is null)
            Gaps.AddRange(log.Notes.Select(note => new Gap(GapKind.UndecodedRows, Side, note)));
        else
        {
            directory.WriteList("not-in-json", log.Notes);

            foreach (var catalog in catalogs)
            {
                await using var session = await OpenAsync(
                    branch,
                    catalog.Database.Oid,
                    catalog.Database.Name,
                    cancellation
                );
                var side = new ExportedSide(branch, session, catalog.Database);
                using var writer = new TransactionFileWriter(directory.Enter(session.Name), side);
                var database = new RecordedDatabase(side, catalog, writer, log, decoder, Gaps);
                await database.ExportAsync(survey, cancellation);
                result = result with
                {
                    Tables = [.. result.Tables, .. database.CountRows()],
                    Unapplied = [.. result.Unapplied.Union(database.Unapplied)],
                };
            }
            result = result with { Sides = [DivergenceBuilder.Describe(branch)] };
        }
        ReportLackOfRoom(survey, decoder, directory);
        Interruption = kept.MissingPrivilege is null ? kept.Error : null;
        if (Interruption is not null && branch is not null && Gaps.Count > 0)
            Gaps.Add(new(GapKind.UnreadWal, kept.Instance.Name, $"Not all earlier WAL was read: {Interruption}."));
        return result with { Gaps = [.. Gaps] };
    }

    /// <summary>Checks for an export that would have more transactions with more memory or disk space.</summary>
    public static bool HasLackedRoom(string export) => File.Exists(Path.Combine(export, $"{LackOfRoomName}.txt"));

    void ReportLackOfRoom(BranchSurvey survey, TableDecoder decoder, ExportDirectory directory)
    {
        const string Advice =
            "The saved WAL has the rest. After this merge, run 'primacy recover' again on a machine "
            + "with more memory and disk space.";
        if (survey.Omitted.Count > 0)
            Gaps.Add(
                new(
                    GapKind.NoRoom,
                    Side,
                    $"There was no room for the rows of {HumanReadable.Count(survey.Omitted.Count, "large transaction")}.",
                    survey.Omitted.Count
                )
            );
        if (survey.IsCutOff)
            Gaps.Add(new(GapKind.NoRoom, Side, $"There was no room for the transactions after {survey.End}."));
        if (survey is { Omitted.Count: 0, IsCutOff: false } && !decoder.LacksRoom)
            return;
        Gaps.Add(new(GapKind.NoRoom, Side, Advice));
        directory.WriteList(LackOfRoomName, [Advice]);
    }

    /// <summary>Returns the changed relations that were there at the fork.</summary>
    async Task<Dictionary<RelationFile, StoredTable>> ReadTablesAsync(
        ConnectionSettings primary,
        BranchSurvey survey,
        bool isForkProven,
        CancellationToken cancellation
    )
    {
        Read(survey.AddPages, cancellation);
        var known = survey.Pages.Keys.Select(page => page.File).Except(survey.Created).ToHashSet();
        var tables = await StoredTableReader.ReadAsync(
            primary,
            known,
            isForkProven ? survey.NewestBeforeFork : null,
            Gaps,
            Timeout,
            cancellation
        );
        return recorded.IsLocal
            ? tables.ToDictionary(one => one.Key, one => one.Value with { IsReadable = true })
            : tables;
    }

    Task<DatabaseSession> OpenAsync(BranchReader branch, uint oid, string name, CancellationToken cancellation) =>
        DatabaseSession.OpenAsync(branch.Settings, oid, name, Timeout, time, null, cancellation);

    /// <summary>Returns the definitions of the changed databases.</summary>
    /// <param name="tables">Gets the layouts that the WAL has changed or added.</param>
    async Task<List<RecordedCatalog>> ReadCatalogsAsync(
        BranchReader branch,
        BranchSurvey survey,
        Dictionary<RelationFile, StoredTable> tables,
        CancellationToken cancellation
    )
    {
        List<RecordedCatalog> catalogs = [];
        var columns = new KeptColumns(Timeout, time, Gaps, cancellation);
        foreach (var (oid, name) in (await ListDatabasesAsync(branch, tables, cancellation)).ToList())
        {
            // Only a database with changed tables is known to admit the role.
            await using var session = tables.Keys.Any(file => file.Database == oid)
                ? await OpenAsync(branch, oid, name, cancellation)
                : await _databases.OpenAsync(branch, oid, name, cancellation);
            if (session is null)
                continue;
            var kept = WithFilesOfFork(await _databases.ReadRelationsAsync(session), tables);
            var values =
                tables.Values.FirstOrDefault(table => table.Database == name)?.Values
                ?? await TypeReader.ReadAsync(session.ReadAsync, cancellation);
            var catalog = await RecordedCatalog.ReadAsync(
                new(branch, session, kept),
                survey,
                values,
                columns,
                cancellation
            );
            catalogs.Add(catalog);
            foreach (var (file, layout) in catalog.Changed?.ListLayouts(name, values) ?? [])
                tables[file] = layout;
        }
        return catalogs;
    }

    /// <summary>The primary may have rewritten a changed table. No row of it is then queried by its position.</summary>
    static CatalogDatabase WithFilesOfFork(CatalogDatabase database, Dictionary<RelationFile, StoredTable> tables)
    {
        var files = tables
            .Where(one => one.Key.Database == database.Oid)
            .ToDictionary(one => one.Value.Oid, one => one.Key);
        return database with
        {
            Relations =
            [
                .. database.Relations.Select(one => one with { File = files.GetValueOrDefault(one.Oid, one.File) }),
            ],
        };
    }

    /// <summary>Returns the changed databases. If only roles were changed, any database shows that.</summary>
    async Task<IEnumerable<(uint Oid, string Name)>> ListDatabasesAsync(
        BranchReader branch,
        Dictionary<RelationFile, StoredTable> tables,
        CancellationToken cancellation
    )
    {
        var changed = tables.Select(table => (Oid: table.Key.Database, Name: table.Value.Database)).Distinct().ToList();
        var drawing = branch.Changes.DrawingDatabases.Except(changed.Select(one => one.Oid)).ToList();
        var hasOnlyShared = changed is [] && drawing is [] && branch.Changes.Databases.Contains(0u);
        if (drawing is [] && !hasOnlyShared)
            return changed;
        var all = await _databases.ReadDatabasesAsync(branch, cancellation);
        var refused = Gaps.Where(gap => gap.Kind is GapKind.UnreadDatabase).Select(gap => gap.Subject);
        return hasOnlyShared
            ? all.Where(database => database.Name == branch.Settings.Database)
            : changed.Concat(all.IntersectBy(drawing, one => one.Oid).ExceptBy(refused, one => one.Name));
    }

    /// <summary>Returns the fork that the histories or the WAL show; null if none, or if WAL differs earlier.</summary>
    async Task<Lsn?> FindForkAsync(ComparedServer kept, CancellationToken cancellation)
    {
        await kept.IdentifyAsync(cancellation);
        if (kept.MissingPrivilege is { })
            return recorded.IsLocal && kept.Info is not null ? presumedFork : null;
        if (kept.Error is { } error)
            throw new IOException(error);
        if (ProvenFork is not null)
            return ProvenFork;
        var others = await kept.ReadHistoryAsync(cancellation);
        var own = others with { Timeline = recorded.Info.Timeline, Switches = recorded.Switches };
        var fork =
            TimelineHistories.FindFork(own, others)?.At
            ?? (await ComparedFork.FindAsync(recorded, kept, cancellation)).At;
        return fork <= presumedFork || IsForkUnknown ? fork : null;
    }

    /// <summary>Returns null if no transactions can be written.</summary>
    async Task<BranchReader?> ReadBranchAsync(
        ComparedServer kept,
        Lsn? proven,
        BranchSurvey survey,
        Dictionary<RelationFile, StoredTable> tables,
        CancellationToken cancellation
    )
    {
        var fork = Lsn.Max(proven ?? presumedFork, ForkMin);
        if (proven is null || recorded.Start > fork)
        {
            Gaps.Add(
                new(
                    GapKind.NoScript,
                    Side,
                    recorded.Start <= fork
                        ? $"No row can be merged: neither histories nor WAL show the fork from {kept.Instance}."
                        : "No row can be merged without the WAL directly after the fork."
                )
            );
            return null;
        }
        kept.LimitTo(recorded.Start);
        kept.Recording = recorded.HasEarlierWal ? recorded.Wal : null;
        kept.Supplier = recorded.EarlierWal;
        var branch = new BranchReader(
            kept,
            Limits.SizeMax + Limits.SizeMax / 4 + CatalogRowsMin,
            logsTransactions: true
        )
        {
            Recorded = recorded with { Info = recorded.Info with { FlushedLsn = survey.End } },
            Witness = fork == proven ? new(kept.Instance, kept.Settings, fork, Timeout, time) : null,
            RewrittenCatalogs = tables
                .Where(one => CatalogFiles.IsInitial(one.Value.Oid) && one.Key.Number != one.Value.Oid)
                .ToDictionary(one => one.Key, one => one.Value.Oid),
            CreateFilter = () => new(id => survey.Commits.GetValueOrDefault(id).Transaction, survey.Omitted),
        };
        // The survey has not counted the rows that a transaction wrote before the recording.
        do await branch.ReadAsync(fork, recorded.Start, cancellation);
        while (
            branch.Changes is { IsOverLimit: true, Filter.LargestBeforeFork: { } large } && survey.Omitted.Add(large)
        );
        Gaps.AddRange(branch.FindGaps());
        if (branch.Changes.HasChangedDatabases)
            Gaps.Add(
                new(GapKind.ChangedDatabase, Side, $"{recorded.Instance} has created, moved or dropped a database.")
            );
        if (branch is not { HasAllCommits: true, Changes.Log.IsFull: false })
        {
            Gaps.Add(new(GapKind.NoScript, Side, "No row can be merged, because not all transactions could be read."));
            return null;
        }
        return branch;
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
}
