using Primacy.Analysis;
using Primacy.Losses;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.CatchUp;

/// <summary>Returns the WAL of a source of an offer, in pieces that are valid until the next one.</summary>
internal delegate IAsyncEnumerable<ReadOnlyMemory<byte>> WalDownload(int source, Lsn from);

/// <summary>Extends the WAL of the standby on this host from the sources of an offer.</summary>
internal sealed class StandbyCatchUp(StandbyWal wal, CatchUpOffer offer, WalDownload download, StandbyReplay replay)
{
    const ulong BatchBytes = 1 << 20;

    /// <summary>The position up to which the standby lacks no complete record.</summary>
    Lsn _reach = Lsn.Parse(offer.End);

    Lsn _knownEnd = Lsn.Parse(offer.KnownEnd);
    ulong _bytes;
    string? _fault;
    bool _hasReplayFailed;

    public Lsn End { get; private set; } = Lsn.Parse(offer.End);

    public long Transactions { get; private set; }

    /// <summary>True if the standby is known to lack WAL of the last primary.</summary>
    public bool IsIncomplete => offer.Outdated || _knownEnd > _reach;

    /// <summary>Uses every source, and again after another one has helped: it may continue after a hole.</summary>
    public async Task RunAsync()
    {
        if (offer.Obstacle is not null || (offer.Sources is [] && !IsIncomplete))
            return;
        try
        {
            var tail = wal.FindTail(Lineage.Parse(offer.History), checked((uint)offer.SegmentBytes), End);
            (End, _reach) = (tail.End, tail.OverlapEnd);
            ulong before;
            do
            {
                before = _bytes;
                foreach (var (index, source) in offer.Sources.Index())
                {
                    if (source.End is null || Lsn.Parse(source.End) > _reach)
                        tail = await ExtendAsync(tail, index);
                }
            } while (IsIncomplete && _bytes > before);
        }
        catch (Exception fault) when (fault is CatchUpException or IOException or UnauthorizedAccessException)
        {
            _fault = fault.Message;
        }
        try
        {
            if (replay.IsPending && !_hasReplayFailed)
                await replay.WaitAsync();
        }
        catch (CatchUpException fault)
        {
            // The promotion finishes the replay, so this alone loses nothing.
            if (IsIncomplete)
                _fault ??= fault.Message;
        }
    }

    /// <summary>Returns the result, as a sentence.</summary>
    public string Describe()
    {
        if (offer.Obstacle is { } obstacle)
            return $"{offer.Member} is left alone, because {obstacle}.";
        var done =
            _bytes == 0
                ? $"{offer.Member} received no WAL"
                : $"{offer.Member} received {HumanReadable.Count(Transactions, "transaction")} "
                    + $"({HumanReadable.Bytes(_bytes)} of WAL, up to {End})";
        var result = IsIncomplete
            ? $"{done}, and lacks at least {HumanReadable.Bytes(_knownEnd.BytesSince(_reach))}: "
                + $"{_fault?.TrimEnd('.') ?? "Primacy has no valid copy of it"}."
            : $"{done}, and is not known to lack any.";
        if (replay.IsPending)
            result += " Its replay may not have finished.";
        // After a sudden crash, a recording has commits beyond the last position that the service has observed.
        return IsIncomplete || _fault is null ? result : $"{result} It may lack some: {_fault.TrimEnd('.')}.";
    }

    async Task<WalTail> ExtendAsync(WalTail tail, int source)
    {
        var extension = new WalExtension(tail)
        {
            Limit = offer is { Limit: { } limit, LimitReason: { } why } ? (Lsn.Parse(limit), why) : null,
        };
        var before = Transactions;
        string? fault = null;
        try
        {
            await foreach (var data in download(source, tail.OverlapStart))
            {
                extension.Add(data.Span, wal.Read(tail, extension.Position, extension.CountOverlap(data.Length)));
                if (extension.HasEnded)
                    break;
                if ((ulong)extension.ReleasedBytes < Math.Min(BatchBytes, replay.Room))
                    continue;
                Append();
                if (replay.Room == 0)
                    await MakeRoomAsync();
            }
        }
        catch (HttpRequestException broken)
        {
            fault = broken.Message;
        }
        Append();
        _reach = Lsn.Max(_reach, extension.Reach);
        if ((extension.Objection ?? fault) is { } reason)
            _fault = $"{offer.Sources[source].Name}: {reason}";
        return extension.Tail;

        void Append()
        {
            var (at, bytes) = extension.Take();
            _knownEnd = Lsn.Max(_knownEnd, extension.Tail.End);
            wal.Append(tail, at, bytes, Lsn.Parse(offer.ArchivedTo));
            (End, Transactions) = (extension.Tail.End, before + extension.Transactions);
            (_reach, _bytes) = (Lsn.Max(_reach, End), _bytes + (ulong)bytes.Length);
            replay.Add((ulong)bytes.Length, extension.Tail.LastRecord);
        }
    }

    /// <exception cref="CatchUpException">No more WAL could be replayed in time.</exception>
    async Task MakeRoomAsync()
    {
        _hasReplayFailed = true;
        await replay.WaitAsync();
        _hasReplayFailed = false;
        if (replay.Room == 0)
            throw new CatchUpException("there is no time left to replay more");
    }
}
