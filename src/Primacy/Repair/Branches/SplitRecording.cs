using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Repair.Branches;

/// <summary>
/// Copies the WAL of one primary of a split. No fence waits for it, so unlike a <see cref="BranchRecording"/> it takes
/// whatever the server still has, rarely flushes, and can continue after a lost connection.
/// </summary>
/// <param name="fork">The fork; null if it is unknown.</param>
/// <param name="bytesMax">This server's share of the store.</param>
internal sealed class SplitRecording(RepairTarget target, Lsn? fork, long bytesMax, SplitStore store, TimeProvider time)
    : IDisposable
{
    /// <summary>Transactions that commit after the fork may have changed rows before it.</summary>
    public const ulong SegmentsBeforeFork = 2;

    /// <summary>WAL senders that are left to standbys and repairs.</summary>
    const int SpareSenders = 3;

    /// <summary>A server that shuts down waits for a receiver that is cut off until this timeout.</summary>
    const string PrepareSql = """
        SELECT (current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication))::text,
               set_config('wal_sender_timeout', '5s', false)
        """;

    /// <summary>For connecting and for each message. An idle server sends one after half of its timeout.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    BranchArchive? _archive;
    Lsn _position;
    long _bytes;

    /// <summary>The directory of the files; null while nothing is recorded.</summary>
    public string? Directory => _archive?.Directory;

    /// <summary>The size of a file for which the store had no space; 0 if there is none.</summary>
    public long AwaitedBytes { get; private set; }

    /// <summary>
    /// Records until the server has shut down. After an error of the connection, another call continues the recording.
    /// </summary>
    /// <exception cref="BranchStorageException">There is no space for more.</exception>
    public async Task RecordAsync(ConnectionSettings settings, CancellationToken cancellation)
    {
        if (AwaitedBytes > 0)
            store.EnsureSpace(AwaitedBytes);
        using var stall = new Deadline(Timeout, time, cancellation);
        var source = new BranchSource(target, settings, stall.Token);
        Queue<Lsn>? starts = null;
        while (true)
        {
            await using var connection = await source.OpenAsync();
            var row = await connection.QueryRowAsync(PrepareSql);
            if (!int.TryParse(row[0], CultureInfo.InvariantCulture, out var spare) || spare < SpareSenders)
                throw new IOException($"fewer than {SpareSenders} of its max_wal_senders would be left");
            starts ??= new Queue<Lsn>(FindStarts(source).Distinct());
            if (_archive is null)
                _position = starts.Dequeue();
            try
            {
                if (await CopyAsync(source, new WalStream(connection), stall))
                    return;
            }
            catch (Exception fault) when (_archive is null && starts.Count > 0 && ReplicationErrors.IsWalRemoved(fault))
            {
                // A server reports removed WAL only when it is requested.
            }
        }
    }

    /// <summary>Writes the final state to the manifest, if anything was recorded.</summary>
    public void End(string state, string why) => _archive?.End(state, why);

    public void Dispose() => _archive?.Dispose();

    /// <summary>Returns the positions at which recording could start, best first.</summary>
    IEnumerable<Lsn> FindStarts(BranchSource source)
    {
        var (segment, newest) = (source.Server.SegmentBytes, source.GetSegmentStart(source.Server.FlushedLsn));
        var ofFork = Math.Min(source.GetSegmentStart(fork ?? newest).Value, newest.Value);
        var first = ofFork - Math.Min(ofFork, Math.Min(SegmentsBeforeFork, (ulong)bytesMax / segment / 4) * segment);
        // After a restart of Primacy, or in a second split.
        if (store.FindEnd(target.Instance, source.Server) is { } end && end.Value > first)
            yield return end;
        for (var start = Math.Max(first, segment); start <= ofFork; start += segment)
            yield return new Lsn(start);
        yield return newest;
    }

    /// <summary>Copies the WAL of one timeline; true if the server has shut down.</summary>
    async Task<bool> CopyAsync(BranchSource source, WalStream stream, Deadline stall)
    {
        var range = source.GetRange(_position);
        await stream.StartAsync(range);
        while (_position < range.To)
        {
            stall.Restart(Timeout);
            switch (await stream.ReadNextAsync())
            {
                case WalStreamMessage.Data:
                    Append(source, range, stream);
                    break;
                case WalStreamMessage.ReplyRequest:
                    await stream.ReportWrittenAsync(_position);
                    break;
                case WalStreamMessage.Shutdown:
                    return true;
                case WalStreamMessage.TimelineEnd:
                    throw new InvalidDataException($"it has left timeline {range.Timeline}");
            }
        }
        return false;
    }

    void Append(BranchSource source, WalRange range, WalStream stream)
    {
        if (stream.Position != _position)
            throw new InvalidDataException($"it sent WAL from {stream.Position}, expected {_position}");
        var segment = source.Server.SegmentBytes;
        for (var data = stream.Data; !data.IsEmpty && _position < range.To; )
        {
            var offset = _position.Value % segment;
            var part = data[..(int)Math.Min((ulong)data.Length, segment - offset)];
            if (offset == 0)
                BeginSegment(source, range.Timeline, part);
            else
                _archive!.Append(range.Timeline, _position, part);
            _position = new Lsn(_position.Value + (ulong)part.Length);
            data = data[part.Length..];
        }
    }

    void BeginSegment(BranchSource source, TimelineId timeline, ReadOnlyMemory<byte> data)
    {
        var segment = (long)source.Server.SegmentBytes;
        if (_bytes + segment > bytesMax)
            throw new BranchStorageException($"Its share of 'maxMiB' of 'splits', {bytesMax >> 20} MiB, is used up.");
        AwaitedBytes = segment;
        store.Allocate(segment, Create);

        void Create()
        {
            (AwaitedBytes, _bytes) = (0, _bytes + segment);
            _archive ??= new BranchArchive(store.Root, source, fork ?? _position, _position, time);
            _archive.Append(timeline, _position, data);
        }
    }
}
