using System.Net.Sockets;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>One of two servers under comparison: its identity, and its WAL from any position.</summary>
/// <remarks>
/// A server that shuts down waits until its WAL has been received, for wal_sender_timeout or forever. So a stream is
/// closed as soon as it is not read any more, also because the other server does not respond.
/// </remarks>
internal sealed class ComparedServer(
    InstanceId instance,
    ConnectionSettings settings,
    TimeSpan timeout,
    TimeProvider time
) : IAsyncDisposable
{
    /// <summary>Time without WAL that the server has already written, after which reading is given up.</summary>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(10);

    readonly CancellationTokenSource _stall = new(Timeout.InfiniteTimeSpan, time);

    /// <summary>The ancestors of the server's timeline, read when first needed.</summary>
    EquatableArray<TimelineSwitch>? _switches;
    PostgresConnection? _connection;
    WalStream? _stream;
    WalRange? _range;
    CancellationTokenRegistration _stallAbort;

    public InstanceId Instance => instance;

    public ConnectionSettings Settings => settings;

    public WalServerInfo? Info { get; private set; }

    /// <summary>Local copies of the server's WAL; null if there are none.</summary>
    public RecordedWal? Recording { get; set; }

    /// <summary>Another source of the server's WAL, which is asked first; null if there is none.</summary>
    public WalSupplier? Supplier { get; set; }

    /// <summary>The positions at which its history changes the timeline; known once WAL has been requested.</summary>
    public IEnumerable<Lsn> Promotions => (_switches ?? []).Select(one => one.At);

    public MissingPrivilege? MissingPrivilege { get; private set; }

    /// <summary>The reason why the server cannot be read; null while it can.</summary>
    public string? Error { get; private set; }

    /// <summary>Connects and identifies the server. Errors are stored and not thrown.</summary>
    public async Task IdentifyAsync(CancellationToken cancellation)
    {
        try
        {
            _connection = await PostgresConnection.OpenForReplicationAsync(settings, timeout, cancellation);
            Info = await WalServerInfo.IdentifyAsync(_connection);
        }
        catch (Exception e) when (ReplicationErrors.IsExpected(e))
        {
            SetError(e);
            if (MissingPrivilege is { })
                await IdentifyWithoutReplicationAsync(cancellation);
        }
    }

    /// <summary>
    /// Reads more WAL, up to the position that was flushed when the server was identified; false at the end or on
    /// errors.
    /// </summary>
    public async Task<bool> ReadIntoAsync(WalReader reader, CancellationToken cancellation)
    {
        if (reader.Position >= Info!.FlushedLsn)
        {
            await StopStreamAsync();
            return false;
        }
        if (
            Recording?.TryReadInto(reader, Info.FlushedLsn) is true
            || (Supplier is { } supply && await supply(reader, Info.FlushedLsn, cancellation))
        )
        {
            await StopStreamAsync();
            // A cancellation ends this like a stream, so that a comparison keeps its progress at its deadline.
            if (cancellation.IsCancellationRequested)
                SetError(new OperationCanceledException(cancellation));
            return !cancellation.IsCancellationRequested;
        }
        try
        {
            if (!await TryContinueAsync(reader, cancellation))
                await ReceiveAsync(reader, await StartAsync(reader.Position, cancellation));
            return true;
        }
        catch (Exception e) when (ReplicationErrors.IsExpected(e) && !ReplicationErrors.IsWalRemoved(e))
        {
            SetError(e);
            return false;
        }
    }

    /// <summary>Allows reading up to a later position, which the server will have flushed soon.</summary>
    public void ExtendTo(Lsn end)
    {
        if (end > Info!.FlushedLsn)
            Info = Info with { FlushedLsn = end };
    }

    /// <summary>Ends reading at an earlier position.</summary>
    public void LimitTo(Lsn end) => Info = Info! with { FlushedLsn = end };

    /// <summary>Reads the ancestors of the server's timeline, oldest first.</summary>
    public async Task<EquatableArray<TimelineSwitch>> ReadSwitchesAsync(CancellationToken cancellation)
    {
        if (_connection is null)
            await ReconnectAsync(cancellation);
        return _switches ??= await WalServerInfo.ReadSwitchesAsync(_connection!, Info!.Timeline!.Value);
    }

    public async Task<TimelineHistory> ReadHistoryAsync(CancellationToken cancellation) =>
        new()
        {
            Instance = instance,
            At = default,
            StartedAt = Info!.StartedAt,
            Timeline = Info.Timeline,
            Switches = await ReadSwitchesAsync(cancellation),
        };

    /// <summary>Ends the current stream, and returns the only value of a query.</summary>
    public async Task<string> QueryAsync(string sql, CancellationToken cancellation)
    {
        await StopStreamAsync();
        if (_connection is null)
            await ReconnectAsync(cancellation);
        return (await _connection!.QueryRowAsync(sql))[0] ?? "";
    }

    /// <summary>
    /// Runs a query before any WAL is read, which saves a login. After a failure, reading starts with a new one.
    /// </summary>
    public async Task<IReadOnlyList<string?[]>> QueryRowsAsync(string sql, CancellationToken cancellation)
    {
        if (_connection is not { } connection)
            throw new IOException("its connection was closed");
        var isUsable = false;
        try
        {
            await using var abort = connection.AbortOn(cancellation);
            var result = await connection.QueryAsync(sql);
            isUsable = true;
            return result.Rows;
        }
        finally
        {
            if (!isUsable || cancellation.IsCancellationRequested)
                await CloseAsync();
        }
    }

    /// <summary>Ends the current stream, so that the next one can start at any position.</summary>
    public async Task StopStreamAsync()
    {
        if (_range is { })
            await CloseAsync();
        _range = null;
    }

    public async ValueTask DisposeAsync()
    {
        await CloseAsync();
        _stall.Dispose();
    }

    /// <summary>
    /// A standby of PostgreSQL 13 or 14 sends WAL only after IDENTIFY_SYSTEM. A server that was restarted may have been
    /// rewound.
    /// </summary>
    async Task ReconnectAsync(CancellationToken cancellation)
    {
        var limit = timeout < StallTimeout ? timeout : StallTimeout;
        var connection = await PostgresConnection.OpenForReplicationAsync(settings, limit, cancellation);
        try
        {
            await using var abort = connection.AbortOn(_stall.Token);
            _stall.CancelAfter(StallTimeout);
            if ((await WalServerInfo.IdentifyAsync(connection)).StartedAt != Info!.StartedAt)
                throw new InvalidDataException("it was restarted while its WAL was read; try again");
            _connection = connection;
        }
        finally
        {
            _stall.CancelAfter(Timeout.InfiniteTimeSpan);
            if (_connection is null)
                await connection.DisposeAsync();
        }
    }

    async Task CloseAsync()
    {
        _stall.CancelAfter(Timeout.InfiniteTimeSpan);
        await _stallAbort.DisposeAsync();
        if (_connection is { } connection)
            await connection.DisposeAsync();
        _connection = null;
    }

    /// <summary>
    /// Reads from the current stream; false if a new one is needed. A server's request for a reply waits behind the WAL
    /// that it has sent, so it drops a slow reader after wal_sender_timeout.
    /// </summary>
    async Task<bool> TryContinueAsync(WalReader reader, CancellationToken cancellation)
    {
        if (_range is not { } range || reader.Position < range.From || reader.Position >= range.To)
            return false;
        try
        {
            await ReceiveAsync(reader, range);
            return true;
        }
        catch (Exception e) when (e is IOException or SocketException && !HasGivenUp())
        {
            return false;
        }

        bool HasGivenUp() =>
            Error is not null
            || _stall.IsCancellationRequested
            || cancellation.IsCancellationRequested
            || _connection is { HasLeftForShutdown: true };
    }

    async Task ReceiveAsync(WalReader reader, WalRange range)
    {
        _stall.CancelAfter(StallTimeout);
        await _stream!.ReadIntoAsync(reader, range.To);
        _stall.CancelAfter(Timeout.InfiniteTimeSpan);
    }

    async Task<WalRange> StartAsync(Lsn from, CancellationToken cancellation)
    {
        await StopStreamAsync();
        var switches = await ReadSwitchesAsync(cancellation);
        var info = Info!;
        var range = WalRange.First(info.Timeline!.Value, switches, info.SegmentBytes, from, info.FlushedLsn);
        _stream = new WalStream(_connection!);
        _stallAbort = _connection!.AbortOn(_stall.Token);
        _stall.CancelAfter(StallTimeout);
        _range = range;
        await _stream.StartAsync(range);
        return range;
    }

    /// <summary>Identifies the postmaster without REPLICATION; its WAL cannot be compared then.</summary>
    async Task IdentifyWithoutReplicationAsync(CancellationToken cancellation)
    {
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(settings, timeout, cancellation);
            Info = await WalServerInfo.ReadAsync(connection);
        }
        catch (Exception e) when (ReplicationErrors.IsExpected(e))
        {
            SetError(e);
        }
    }

    void SetError(Exception e)
    {
        MissingPrivilege ??= ReplicationErrors.FindMissingReplicationPrivilege(e, settings);
        Error = _stall.IsCancellationRequested
            ? $"{instance} sent no WAL for {StallTimeout.TotalSeconds:0} s"
            : $"{instance} could not be read: {ConnectionErrors.Describe(e)}";
    }
}

/// <summary>Supplies the next data to a reader, up to an end position; false if it lacks them.</summary>
internal delegate Task<bool> WalSupplier(WalReader reader, Lsn end, CancellationToken cancellation);
