using System.Globalization;
using System.Text;
using System.Text.Json;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Postgres;
using Primacy.Wal;

namespace Primacy.Export.Writing;

/// <summary>Writes the <see cref="TransactionFile"/> of one side in a database. The first part creates it.</summary>
internal sealed class TransactionFileWriter(ExportDirectory directory, ExportedSide from) : IDisposable
{
    readonly ExportFile _file = new(directory, $"merge.{from.Name}", TransactionFile.Extension);

    /// <summary>Why a transaction cannot be carried, whatever the other side writes. It holds back its group.</summary>
    readonly Dictionary<int, string> _held = [];
    readonly List<(string Name, KeyRange? Keys)> _incomplete = [];

    /// <summary>The rows whose steps the file has, by <see cref="RowHistory.Previous"/>.</summary>
    readonly List<(RelationFile File, int Previous)> _versioned = [];
    bool _isStarted;
    bool _isFinished;

    /// <summary>The table that may have replaced a changed one, by its OID. The merge asks about it.</summary>
    public Dictionary<uint, string> Successors { get; set; } = [];

    public MigrationFacts Migrations { get; } = new(from.Log);

    /// <summary>The number of changes so far.</summary>
    public int RowCount { get; private set; }

    /// <summary>Returns the first fields of a new change. Groups are known only at the end, in merge_ties.</summary>
    public NumberedChange NumberRow(int transaction, int? net = null) =>
        new(++RowCount, net, transaction, from.Log.Transactions[transaction].Id);

    /// <summary>Returns those of the net change of a row whose steps follow, with the group of Nets.sql.</summary>
    public NumberedChange NumberNet(RelationFile file, RowHistory row)
    {
        _versioned.Add((file, row.Previous));
        return new(++RowCount, null, -1 - RowCount, null);
    }

    public void Hold(RowHistory row, string reason) => Hold(row.Transaction, reason);

    public void Hold(int transaction, string reason) => _held.TryAdd(transaction, reason);

    /// <summary>Holds back all transactions that changed a file.</summary>
    public void Hold(RelationFile file, string reason)
    {
        foreach (var transaction in from.Log.Files.GetValueOrDefault(file)?.Transactions ?? [])
            Hold(transaction, reason);
    }

    /// <summary>Holds back the rows that refer to a table whose changed rows are not all in the file.</summary>
    /// <param name="keys">The keys that those rows may have; null for any.</param>
    public void HoldReferences(CatalogRelation table, KeyRange? keys = null)
    {
        // The kept primary has either name, depending on whether it has repeated a migration.
        var history = Migrations.Catalog.Tables.GetValueOrDefault(table.Oid);
        CatalogRelation?[] names = [table, history?.Relation, history?.RenamedFrom];
        foreach (var name in names.OfType<CatalogRelation>().Select(one => SqlText.QuoteName(one)).Distinct())
            _incomplete.Add((name, keys));
    }

    /// <summary>Holds back all that has changed a table or refers to it, and returns the gap.</summary>
    public Gap HoldTable(CatalogRelation table, IEnumerable<RelationFile> files, string reason)
    {
        var name = $"{table.Schema}.{table.Name}";
        foreach (var file in files)
            Hold(file, $"changed {name}, which {reason}");
        HoldReferences(table);
        return new(
            GapKind.UnreadTable,
            from.SubjectOf(name),
            $"The export of database {from.Database.Name} lacks {name}, which {reason}."
        );
    }

    /// <summary>Writes a part. Its lines, if it has any, follow with <see cref="WriteLine"/>.</summary>
    public void Write(FilePart part)
    {
        if (!_isStarted)
            Start();
        _file.WriteLine(JsonSerializer.Serialize(part, FilePartJson.Default.FilePart));
    }

    public void WriteLine(StringBuilder line) => _file.WriteLine(line);

    public void EndLines() => _file.WriteLine(TransactionFile.EndOfLines);

    /// <summary>Writes the end, unless the side has changed nothing in the database.</summary>
    /// <param name="database">The relations of this side.</param>
    /// <param name="hasDefinitions">False if its changes of catalogs concern only temporary objects.</param>
    public void Finish(
        CatalogDatabase database,
        IEnumerable<SequenceState> sequences,
        bool hasDefinitions,
        CatalogEffects catalogs
    )
    {
        var (unapplied, merges, _) = catalogs;
        HoldIncomplete(database, merges);
        // Every file lists the changes of roles. They get one of their own only if there is no other.
        var hasOnlyShared = from.Log.Transactions.All(transaction => transaction.Database == 0);
        var mayHold = _held.Count > 0 || Migrations.HasWaiting || catalogs.Managed.Count > 0;
        // The other transactions may be bookkeeping, which would leave a counted option without any file.
        var listed = from.Wal.Changes.Uncounted.Commits;
        var listsShared =
            hasOnlyShared || (listed > 0 && from.Log.Transactions.Any(one => one.Database == database.Oid));
        var hasUnapplied = unapplied.Any(change => change.Database is not null || listsShared);
        var hasDrawn = from.Wal.Changes.DrawingDatabases.Contains(database.Oid);
        if (!_isStarted && !mayHold && !hasUnapplied && !hasDrawn)
            return;
        var defining = database
            .Relations.Where(relation => hasDefinitions && relation is { Schema: "pg_catalog", IsTable: false })
            .SelectMany(catalog => from.Log.Files.GetValueOrDefault(catalog.File)?.Transactions ?? [])
            .Where(catalogs.Defining.Contains)
            .ToHashSet();
        WriteTies(database, merges);
        Write(
            FactKind.Transactions,
            from.Log.Transactions.Index()
                .Where(one => one.Item.Database == database.Oid)
                .Select(one =>
                    Line(
                        from.Log.FindGroup(one.Index),
                        one.Item.Id,
                        TimePrinter.PrintTimestamp(one.Item.At),
                        (one.Item.ChangesFiles || defining.Contains(one.Index))
                            && !merges.Contains(one.Index)
                            && !catalogs.OnlyManaging.Contains(one.Index)
                            && !catalogs.IsMaintenance,
                        one.Item.BeganBeforeFork
                    )
                )
        );
        Write(
            FactKind.Spans,
            from.Log.Transactions.Where(one => one.Database == database.Oid && one.Span is not null)
                .Select(one => Line(one.Id, one.Span?.First.Value, one.Span?.Last.Value))
        );
        var unacknowledged = from.Log.Transactions.Where(from.Log.IsUnacknowledged);
        if (unacknowledged.Where(one => one.Database == database.Oid).ToArray() is [_, ..] late)
            Write(FactKind.Fenced, late.Select(one => Line(one.Id)));
        WriteLostMerges(merges);
        WriteMigrations();
        Write(FactKind.Branch, [Line(from.Wal.Changes.Fork, from.Wal.Changes.Commits)]);
        Write(FactKind.Fork, [Line(from.Wal.Changes.LastBeforeFork)]);
        Write(FactKind.Draws, ListDraws(database, sequences));
        Write(FactKind.BranchEnd, [Line(from.Wal.CoveredTo)]);
        if (listed > 0)
            Write(FactKind.ListedCommits, [Line(listed)]);
        Write(
            FactKind.Incomplete,
            _incomplete.Select(table => Line(table.Name, table.Keys?.Column, table.Keys?.Low, table.Keys?.High))
        );
        Write(FactKind.Unapplied, unapplied.Concat(catalogs.Managed).Select(Describe));
        Write(
            FactKind.Held,
            _held
                .OrderByDescending(held => from.Log.Transactions[held.Key].HasUnknownStart)
                .GroupBy(held => from.Log.FindGroup(held.Key), (group, held) => Line(group, held.First().Value))
        );
        Write(FactKind.Sequences, ListSequences(database, sequences));
        _isFinished = true;
    }

    public void Dispose()
    {
        using var file = _file;
        if (_isStarted)
            Write(new EndPart(IsComplete: _isFinished));
    }

    /// <summary>Notes the transactions of which the file lacks rows.</summary>
    void HoldIncomplete(CatalogDatabase database, LostMerges merges)
    {
        var known = database.Relations.Select(relation => relation.File).ToHashSet();
        foreach (var file in from.Log.Files.Keys.Where(file => file.Database == database.Oid && !known.Contains(file)))
        {
            if (!merges.IsHistory(file))
                Hold(file, "changed a table that was created, dropped, truncated or rewritten");
        }
        foreach (var (file, removedBy) in Migrations.Catalog.Discarded)
        {
            if (from.Log.Files.ContainsKey(file) && !merges.IsHistory(file))
                Migrations.Discard(file, removedBy);
        }
        foreach (var (number, transaction) in from.Log.Transactions.Index())
        {
            if (transaction.HasUnknownStart && transaction.Database == database.Oid)
                _held[number] = $"transaction {transaction.Id} may have changed further rows before the oldest WAL";
        }
    }

    void Start()
    {
        _isStarted = true;
        var server = from.Wal.Server;
        Write(
            new SourcePart(
                TransactionFile.Format,
                from.Session.Name,
                from.Name,
                server.System,
                server.StartedAt,
                server.Timeline?.Value.ToString("X8", CultureInfo.InvariantCulture),
                from.Log.Transactions.Min(one => (uint?)one.Id)
            )
        );
    }

    static string Describe(UnappliedChange change) =>
        Line(
            change.Description,
            change.Transaction,
            FactKinds.CodeOf(change.Kind.Action),
            change.Kind.ObjectType,
            change.Kind.Table,
            change.Kind.IsManaged
        );

    IEnumerable<string> ListSequences(CatalogDatabase database, IEnumerable<SequenceState> sequences)
    {
        var logged = from
            .Wal.Changes.Files.Values.Where(file => file.Id.Database == database.Oid && file.Logged is not null)
            .ToLookup(file => file.Id.Number);
        return sequences
            .Where(one => one.IsReadable)
            .Select(one =>
                Line(
                    SqlText.QuoteName(one.Schema, one.Name),
                    one.Value,
                    logged.Contains(one.File),
                    logged[one.File].Any(file => file.HasCommittedDraw),
                    logged[one.File].Max(file => file.Logged?.High)
                )
            );
    }

    IEnumerable<string> ListDraws(CatalogDatabase database, IEnumerable<SequenceState> sequences)
    {
        var names = sequences.ToLookup(one => one.File, one => SqlText.QuoteName(one.Schema, one.Name));
        yield return Line(0, null, null, null, null, null);
        foreach (var file in from.Wal.Changes.Files.Values.Where(file => file.Id.Database == database.Oid))
        {
            var number = file.IsCreated ? 0 : file.Id.Number;
            if (file.Logged is var (first, low, high, count))
                yield return Line(number, first, low, high, count, names[number].FirstOrDefault());
        }
    }

    void WriteMigrations()
    {
        Write(FactKind.Layouts, Migrations.ListLayouts().Select(Line));
        var catalog = Migrations.Catalog;
        if (!catalog.Redefined.Any() && catalog.Labels is [] && !Migrations.HasWaiting)
            return;
        Write(FactKind.Labels, catalog.Labels.Select(label => Line(label.Oid, label.Name)));
        Write(FactKind.Redefined, Migrations.ListColumns().Select(Line));
        Write(FactKind.Namesakes, Migrations.ListNamesakes().Select(Line));
        Write(FactKind.Creations, Migrations.ListCreations().Select(Line));
        Write(FactKind.Waiting, Migrations.ListWaiting().Select(Line));
        Write(FactKind.Generations, Migrations.ListGenerations().Select(Line));
    }

    void WriteLostMerges(LostMerges merges)
    {
        Write(FactKind.Originals, merges.Originals.SelectMany(merge => List(merge.Key, merge.Value)));
        Write(FactKind.Origins, merges.Origins.Select(merge => Line(merge.Key, merge.Value)));
        Write(FactKind.Undos, merges.Undos.SelectMany(undo => List(undo.Key, undo.Value.Commits, undo.Value.Merge)));

        static IEnumerable<string> List(uint transaction, List<RecordedCommit> commits, params object[] more) =>
            commits.Select(one => Line([transaction, one.Transaction, TimePrinter.PrintTimestamp(one.At), .. more]));
    }

    /// <summary>Joins the writers of each row that has only its net change, and each undo with its merge.</summary>
    void WriteTies(CatalogDatabase database, LostMerges merges)
    {
        var (log, isComplete) = (from.Log, true);
        var versioned = _versioned.ToLookup(row => row.File, row => row.Previous);
        foreach (var table in database.Relations.Where(relation => relation.IsTable))
        {
            if (log.Files.TryGetValue(table.File, out var file))
                isComplete &= log.JoinWriters(file, versioned[table.File]);
        }
        var own = Enumerable
            .Range(0, log.Transactions.Count)
            .Where(one => log.Transactions[one].Database == database.Oid);
        foreach (var (undo, (merge, _)) in merges.Undos)
        {
            if (
                own.Where(one => log.Transactions[one].Id == undo || log.Transactions[one].Id == merge).ToArray()
                is [var first, var second]
            )
                log.Join(first, second);
        }
        var tied = own.Where(one => log.FindGroup(one) != one);
        Write(FactKind.Ties, tied.Select(one => Line(one, log.FindGroup(one))));
        Write(FactKind.Log, [Line(isComplete && !tied.Any())]);
    }

    void Write(FactKind fact, IEnumerable<string> lines)
    {
        Write(new FactsPart(fact, FactKinds.ColumnsOf(fact)));
        foreach (var line in lines)
            _file.WriteLine(line);
        EndLines();
    }

    static string Line(params object?[] values) =>
        string.Join(
            '\t',
            values.Select(one =>
                SqlText.CopyValue(one is null ? null : Convert.ToString(one, CultureInfo.InvariantCulture))
            )
        );
}

/// <summary>The fields #row, #net, #group and #transaction of a staged change.</summary>
internal readonly record struct NumberedChange(int Number, int? Net, int Group, uint? Transaction);
