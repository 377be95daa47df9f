using System.Globalization;
using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.Reading;

/// <summary>Reads the WAL that one side has written since the fork.</summary>
/// <param name="logsTransactions">True to keep the transaction of each change, as an export needs it.</param>
internal sealed class BranchReader(ComparedServer server, int sizeMax, bool logsTransactions)
{
    /// <summary>How far to go back before the fork for transactions that were in progress there.</summary>
    const ulong BytesBeforeForkMax = 1 << 30;

    const string ConcurrentSql = """
        SELECT sum(setting::int4) + 2 FROM pg_settings
         WHERE name IN ('max_connections', 'max_prepared_transactions', 'max_worker_processes', 'max_wal_senders',
                        'autovacuum_max_workers')
        """;

    readonly List<Gap> _gaps = [];
    readonly Dictionary<uint, TransactionSnapshot> _snapshots = [];
    readonly HashSet<(uint Database, uint File)> _sequencesOfJobLogs = [];
    WalReader _reader = null!;
    Lsn _start;
    int? _concurrentMax;
    uint? _firstAfterFork;

    /// <summary>The recording of a side that is gone. The server then supplies only the common WAL before it.</summary>
    public RecordedServer? Recorded { get; init; }

    /// <summary>The other side, if the fork is known; otherwise only WAL shows when a transaction began.</summary>
    public ForkWitness? Witness { get; init; }

    /// <inheritdoc cref="TransactionLog.RewrittenCatalogs"/>
    public Dictionary<RelationFile, uint> RewrittenCatalogs { get; init; } = [];

    /// <summary>Returns the filter for each reading; null to keep all changes.</summary>
    public Func<ChangeFilter>? CreateFilter { get; init; }

    /// <summary>True if the role may not read the common WAL before a recording, which is then left out.</summary>
    bool IsRecordingOnly => Recorded is not null && server.MissingPrivilege is not null;

    /// <summary>The start of the first segment that may be requested.</summary>
    ulong Oldest => IsRecordingOnly ? Recorded!.Start.Value : Server.SegmentBytes;

    string? Error => IsRecordingOnly ? null : server.Error;

    public InstanceId Instance => Recorded?.Instance ?? server.Instance;

    public ConnectionSettings Settings => server.Settings;

    public WalServerInfo Server => Recorded?.Info ?? server.Info!;

    public BranchChanges Changes { get; private set; } = null!;

    /// <summary>The position up to which all WAL was read. A merge leaves the loss open for the rest.</summary>
    public Lsn CoveredTo =>
        Recorded?.Wal.Holes is [var first, ..] ? Lsn.Min(first.From, Changes.To) : Changes.FirstHidden ?? Changes.To;

    /// <summary>True if the changes include WAL from before the recording.</summary>
    public bool StartsBeforeRecording => _start < Recorded?.Start;

    /// <summary>True if every change since the fork is known.</summary>
    public bool IsComplete => !FindGaps().Any();

    /// <summary>True if all WAL since the fork was read. Transactions may have begun before it.</summary>
    public bool HasAllCommits => !FindGapsAfterFork().Any();

    /// <summary>True if a client has moved a sequence without changing a row.</summary>
    public bool HasBareDraws => Changes.BareDraws.Any(one => !_sequencesOfJobLogs.Contains((one.Database, one.Number)));

    /// <summary>Finds the sequences of a database that do not count for <see cref="HasBareDraws"/>.</summary>
    public async Task RecogniseJobLogsAsync(DatabaseSession session, CatalogDatabase database)
    {
        if (Changes.BareDraws.Any(one => one.Database == database.Oid))
            _sequencesOfJobLogs.UnionWith(
                from sequence in await session.ListSequencesAsync()
                where JobLogs.IsSequence(sequence.Schema, sequence.Name)
                select (database.Oid, sequence.File)
            );
    }

    /// <summary>Reads the WAL that the server has flushed so far.</summary>
    /// <param name="fork">The last common position of the sides.</param>
    /// <param name="available">The start of a segment that the server had a moment ago; null for its last.</param>
    /// <param name="cancellation">Ends reading with an exception.</param>
    public async Task ReadAsync(Lsn fork, Lsn? available, CancellationToken cancellation)
    {
        var segment = server.Info!.SegmentBytes;
        var start = fork.SegmentStart(segment);
        var readable = available ?? Server.FlushedLsn.SegmentStart(segment);
        var (step, isLast, oldest) = (segment, false, Oldest);
        while (await TryReadWithWitnessAsync(start, fork, isLast, cancellation) is var result and not ReadResult.Done)
        {
            if (result == ReadResult.NeedsEarlierStart)
                readable = start;
            else if (isLast && start == readable)
                throw new InvalidDataException($"its WAL from {start} on was removed while it was read");
            else
                // The last step may have skipped WAL that is still there.
                (oldest, step) = (
                    readable > fork ? readable.Value : Math.Min(start.Value + segment, readable.Value),
                    segment
                );
            start = new Lsn(Math.Max(readable.Value - Math.Min(step, readable.Value), oldest));
            step *= 2;
            isLast = start.Value == oldest || fork.BytesSince(start) >= BytesBeforeForkMax;
            if (isLast && !IsRecordingOnly)
                _concurrentMax ??= int.Parse(
                    await server.QueryAsync(ConcurrentSql, cancellation),
                    CultureInfo.InvariantCulture
                );
        }
        if (start > fork)
            _gaps.Add(
                new(
                    GapKind.MissingWal,
                    Instance.Name,
                    $"{Instance} has already removed its WAL between {fork} and {start}.",
                    (long)start.BytesSince(fork)
                )
            );
    }

    /// <summary>Reads on, so that the changes of a database match what a session with a snapshot sees.</summary>
    public async Task ReadToAsync(DatabaseSession session, CancellationToken cancellation)
    {
        _snapshots[session.Oid] = session.Snapshot;
        Changes.RestrictTo(session.Oid, session.Snapshot);
        server.ExtendTo(await session.WaitForFlushAsync(cancellation));
        await ReadOnAsync(isLast: true, cancellation);
    }

    /// <summary>Reads the WAL again if it has changed catalogs that had left their initial files earlier.</summary>
    public async Task RecogniseCatalogsAsync(CatalogDatabase database, CancellationToken cancellation)
    {
        var unknown = database
            .Relations.Where(one => CatalogFiles.IsInitial(one.Oid) && !CatalogFiles.IsInitial(one.File.Number))
            .Where(one => Changes.Files.GetValueOrDefault(one.File) is { IsCreated: false })
            .ExceptBy(RewrittenCatalogs.Keys, one => one.File)
            .ToList();
        if (!logsTransactions || unknown is [] || !HasAllCommits)
            return;
        foreach (var catalog in unknown)
            RewrittenCatalogs[catalog.File] = catalog.Oid;
        var (changes, reader) = (Changes, _reader);
        if (await TryReadAsync(_start, changes.Fork, isLast: true, cancellation) is ReadResult.WalRemoved)
        {
            (Changes, _reader) = (changes, reader);
            unknown.ForEach(catalog => RewrittenCatalogs.Remove(catalog.File));
        }
    }

    /// <summary>Reads the WAL up to a snapshot, unless that was done. Returns whether every change is known.</summary>
    public async Task<bool> TryReadAllAsync(Lsn fork, DatabaseSession session, CancellationToken cancellation)
    {
        try
        {
            if (Changes is null)
                await ReadAsync(fork, null, cancellation);
            if (IsComplete)
                await ReadToAsync(session, cancellation);
        }
        catch (Exception e) when (DivergenceReader.IsServerError(e, cancellation))
        {
            _gaps.Add(
                new(
                    GapKind.UnreadWal,
                    Instance.Name,
                    $"The WAL of {Instance} could not be read: {ConnectionErrors.Describe(e)}."
                )
            );
        }
        return IsComplete;
    }

    /// <summary>
    /// Reads the WAL again for versions of rows. The image of their page may be as old as the last checkpoint before
    /// the fork, so reading starts earlier and earlier while any is missing, however far that is.
    /// </summary>
    /// <param name="begin">Returns a replay of the versions that are still missing.</param>
    public async Task ReplayAsync(Func<RowReplay> begin, CancellationToken cancellation)
    {
        var segment = Server.SegmentBytes;
        var search = new BackwardSearch(
            farthest: (long)((_start.Value - Oldest) / segment),
            recorded: (long)(_start.BytesSince(Recorded?.Start ?? _start) / segment)
        );
        while (!search.IsOver && Error is null && begin() is { IsDone: false } replay)
        {
            var back = search.NextDistance();
            var reader = new WalReader(new Lsn(_start.Value - (ulong)back * segment));
            try
            {
                if (search.IsProbing)
                {
                    await ReadIntoAsync(reader, cancellation);
                    search.MarkPresent(back);
                }
                else
                {
                    while (!replay.IsDone && reader.Error is null && await ReadIntoAsync(reader, cancellation))
                        replay.AddAll(reader);
                    search.MarkRead(back);
                }
                if (replay.HasCheckpoint)
                    search.Stop();
            }
            catch (ServerErrorException e) when (ReplicationErrors.IsWalRemoved(e))
            {
                search.MarkRemoved(back);
            }
            catch (Exception e) when (MalformedData.HasCaused(e))
            {
                // The server was built with another size of pages. The versions stay unknown.
                search.Stop();
            }
            await server.StopStreamAsync();
        }
    }

    /// <summary>Returns what could not be read.</summary>
    public IEnumerable<Gap> FindGaps()
    {
        foreach (var gap in FindGapsAfterFork())
            yield return gap;
        if (Changes.CommitsWithUnknownStart > 0)
            yield return new(
                GapKind.UnknownStart,
                Instance.Name,
                $"{HumanReadable.Count(Changes.CommitsWithUnknownStart, "transaction")} of {Instance} "
                    + "may have begun before its oldest WAL.",
                Changes.CommitsWithUnknownStart
            );
    }

    IEnumerable<Gap> FindGapsAfterFork()
    {
        foreach (var gap in _gaps)
            yield return gap;
        if ((Error ?? _reader.Error) is { } error)
            yield return new(
                GapKind.UnreadWal,
                Instance.Name,
                $"The WAL of {Instance} was read up to {Changes.To} only: {error}."
            );
        if (Changes.IsOverLimit)
            yield return new(
                GapKind.NoRoom,
                Instance.Name,
                $"{Instance} changed more than {sizeMax} rows; those after {Changes.To} are not counted."
            );
        if (Changes.UnreadableRecords > 0)
            yield return new(
                GapKind.UnknownChanges,
                Instance.Name,
                $"{Instance} wrote {HumanReadable.Count(Changes.UnreadableRecords, "WAL record")} "
                    + "with an unknown layout.",
                Changes.UnreadableRecords
            );
    }

    /// <summary>
    /// Reads again if the witness shows the start of further transactions. A server's own earlier WAL comes first,
    /// because that also has the last commit before the fork. For a recording, it would have to be fetched.
    /// </summary>
    async Task<ReadResult> TryReadWithWitnessAsync(Lsn start, Lsn fork, bool isLast, CancellationToken cancellation)
    {
        var result = await TryReadAsync(start, fork, isLast, cancellation);
        while (
            result is not ReadResult.WalRemoved
            && (isLast || Recorded is not null)
            && await AskWitnessAsync(cancellation) is { } first
        )
        {
            _firstAfterFork = first;
            result = await TryReadAsync(start, fork, isLast, cancellation);
        }
        return result;
    }

    /// <summary>Returns the oldest transaction with an unknown start that began after the fork; null if none.</summary>
    async Task<uint?> AskWitnessAsync(CancellationToken cancellation)
    {
        if (Witness is null || Changes.UnknownStarts is [])
            return null;
        try
        {
            return await Witness.FindFirstAfterForkAsync(Changes.UnknownStarts, cancellation);
        }
        catch (Exception e) when (Recorded is null && DivergenceReader.IsServerError(e, cancellation))
        {
            // A recording can be decoded again, but a server may soon be rewound. So it is exported with the gap.
            return null;
        }
    }

    async Task<ReadResult> TryReadAsync(Lsn start, Lsn fork, bool isLast, CancellationToken cancellation)
    {
        await server.StopStreamAsync();
        Changes = new BranchChanges(start, fork, sizeMax)
        {
            Log = logsTransactions ? new(sizeMax) { RewrittenCatalogs = RewrittenCatalogs } : null,
            ConcurrentMax = _concurrentMax,
            FirstAfterFork = _firstAfterFork,
            Filter = CreateFilter?.Invoke(),
        };
        foreach (var (database, snapshot) in _snapshots)
            Changes.RestrictTo(database, snapshot);
        (_start, _reader) = (start, new WalReader(start));
        try
        {
            return await ReadOnAsync(isLast, cancellation);
        }
        catch (ServerErrorException e) when (ReplicationErrors.IsWalRemoved(e))
        {
            return ReadResult.WalRemoved;
        }
    }

    async Task<ReadResult> ReadOnAsync(bool isLast, CancellationToken cancellation)
    {
        var result = ReadResult.Done;
        while (!Changes.IsOverLimit && _reader.Error is null && await ReadIntoAsync(_reader, cancellation))
        {
            Changes.AddAll(_reader);
            if (isLast || Changes.CommitsWithUnknownStart == 0)
                continue;
            result = ReadResult.NeedsEarlierStart;
            break;
        }
        await server.StopStreamAsync();
        return result;
    }

    async Task<bool> ReadIntoAsync(WalReader reader, CancellationToken cancellation)
    {
        if (await server.ReadIntoAsync(reader, cancellation))
            return true;
        cancellation.ThrowIfCancellationRequested();
        return Recorded is { Info.FlushedLsn: var end }
            && reader.Position < end
            && Recorded.Wal.Holes.All(hole => hole.IsIdle || reader.Position < hole.From)
            && Recorded.Wal.TryReadInto(reader, end);
    }

    enum ReadResult
    {
        Done,

        /// <summary>A committed transaction had begun before the start position.</summary>
        NeedsEarlierStart,

        /// <summary>The server no longer has the WAL at the start position.</summary>
        WalRemoved,
    }
}

/// <summary>A server of which only recorded WAL is left.</summary>
/// <param name="Info">Its identity, and the position up to which WAL is known to be recorded.</param>
/// <param name="Switches">The ancestors of its timeline; null if they are unknown.</param>
/// <param name="Start">The start of the first recorded segment.</param>
internal sealed record RecordedServer(
    InstanceId Instance,
    WalServerInfo Info,
    EquatableArray<TimelineSwitch>? Switches,
    RecordedWal Wal,
    Lsn Start
)
{
    /// <summary>
    /// True for the data directory of a rescue. Its fork is proven, and its owner needs no privileges for its rows.
    /// </summary>
    public bool IsLocal { get; init; }

    /// <summary>True if <see cref="Wal"/> may have common WAL before the start, which is read on demand.</summary>
    public bool HasEarlierWal { get; init; }

    /// <summary>A source of common WAL before the start, beside the primary; null if there is none.</summary>
    public WalSupplier? EarlierWal { get; init; }
}
