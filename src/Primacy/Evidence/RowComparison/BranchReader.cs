using Primacy.Analysis;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence.RowComparison;

/// <summary>Reads the WAL that one side has written since the fork.</summary>
internal sealed class BranchReader(ComparedServer server, int sizeMax)
{
    /// <summary>How far to go back before the fork for transactions that were in progress there.</summary>
    const ulong BytesBeforeForkMax = 1 << 30;

    readonly List<string> _gaps = [];
    WalReader _reader = null!;

    public InstanceId Instance => server.Instance;

    public ConnectionSettings Settings => server.Settings;

    public BranchChanges Changes { get; private set; } = null!;

    /// <summary>Reads the WAL that the server has flushed so far.</summary>
    /// <param name="fork">The last common position of the sides.</param>
    /// <param name="available">The start of a segment that the server still had a moment ago.</param>
    /// <param name="cancellation">Ends reading with an exception.</param>
    public async Task ReadAsync(Lsn fork, Lsn available, CancellationToken cancellation)
    {
        var segment = server.Info!.SegmentBytes;
        var start = new Lsn(fork.Value - fork.Value % segment);
        var (step, isLast, readable) = (segment, false, available);
        while (await TryReadAsync(start, fork, isLast, cancellation) is var result and not ReadResult.Done)
        {
            if (result == ReadResult.NeedsEarlierStart)
            {
                readable = start;
                start = new Lsn(Math.Max(start.Value - Math.Min(step, start.Value), segment));
                step *= 2;
                isLast = start.Value == segment || fork.BytesSince(start) >= BytesBeforeForkMax;
            }
            else if (isLast && start == readable)
                throw new InvalidDataException($"its WAL from {start} on was removed while it was read");
            else
                (start, isLast) = (readable, true);
        }
        if (start > fork)
            _gaps.Add($"{Instance} has already removed its WAL between {fork} and {start}.");
    }

    /// <summary>Reads on, so that the changes of a database match what a session with a snapshot sees.</summary>
    public async Task ReadToAsync(DatabaseSession session, CancellationToken cancellation)
    {
        Changes.RestrictTo(session.Oid, session.Snapshot);
        server.ExtendTo(session.SnapshotLsn);
        await ReadOnAsync(isLast: true, cancellation);
    }

    /// <summary>Returns what could not be read, one sentence each.</summary>
    public IEnumerable<string> FindGaps()
    {
        foreach (var gap in _gaps)
            yield return gap;
        if ((server.Error ?? _reader.Error) is { } error)
            yield return $"The WAL of {Instance} was read up to {Changes.To} only: {error}.";
        if (Changes.IsOverLimit)
            yield return $"{Instance} changed more than {sizeMax} rows; those after {Changes.To} are not counted.";
        if (Changes.CommitsWithUnknownStart > 0)
            yield return $"{HumanReadable.Count(Changes.CommitsWithUnknownStart, "transaction")} of {Instance} "
                + "may have begun before its oldest WAL.";
        if (Changes.UnreadableRecords > 0)
            yield return $"{Instance} wrote {HumanReadable.Count(Changes.UnreadableRecords, "WAL record")} "
                + "with an unknown layout.";
    }

    async Task<ReadResult> TryReadAsync(Lsn start, Lsn fork, bool isLast, CancellationToken cancellation)
    {
        await server.StopStreamAsync();
        (Changes, _reader) = (new BranchChanges(start, fork, sizeMax), new WalReader(start));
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
        while (!Changes.IsOverLimit && _reader.Error is null && await server.ReadIntoAsync(_reader, cancellation))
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

    enum ReadResult
    {
        Done,

        /// <summary>A committed transaction had begun before the start position.</summary>
        NeedsEarlierStart,

        /// <summary>The server no longer has the WAL at the start position.</summary>
        WalRemoved,
    }
}
