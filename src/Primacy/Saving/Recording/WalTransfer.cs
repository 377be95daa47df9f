using System.Globalization;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Recording;

/// <summary>One stream of WAL from a primary.</summary>
/// <param name="limits">Null for a repair, whose fence depends on all WAL, however long that takes.</param>
internal sealed class WalTransfer(TransferLimits? limits, TimeProvider time, CancellationToken cancellation)
    : IAsyncDisposable
{
    /// <summary>A server that shuts down waits for a receiver that is cut off or frozen until this timeout.</summary>
    const string PrepareSql = """
        SELECT (current_setting('max_wal_senders')::int - (SELECT count(*) FROM pg_stat_replication))::text,
               set_config('wal_sender_timeout', '2s', false)
        """;

    /// <summary>The server's own request for a report comes late, and waits behind the WAL on its way.</summary>
    static readonly TimeSpan ReportInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The server answers every report.</summary>
    public static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(5);

    /// <summary>A repair does not connect again, and its steps have deadlines of their own.</summary>
    static readonly TimeSpan RepairSilenceMax = TimeSpan.FromHours(1);

    /// <summary>How long a server that shuts down may have to wait for a transfer that is behind.</summary>
    static readonly TimeSpan BacklogMax = TimeSpan.FromSeconds(1.5);

    readonly Deadline _stall = new(BranchSource.Timeout, time, cancellation);
    PostgresConnection? _connection;
    Task _reportIsDue = Task.CompletedTask;
    long? _delayingSince;

    /// <summary>Is called when no WAL is waiting, and before WAL is reported as written.</summary>
    public Action? Flush { get; init; }

    /// <summary>Is called before each message. True ends the copy as if its range had ended.</summary>
    public Func<bool>? IsEnough { get; init; }

    /// <summary>Is called for each message of the server.</summary>
    public Action? Received { get; init; }

    PostgresConnection Connection => _connection ?? throw new InvalidOperationException("The transfer is not open.");

    public async Task<BranchSource> OpenAsync(RepairTarget target, ConnectionSettings settings)
    {
        var source = new BranchSource(target, settings, _stall.Token);
        _connection = await source.OpenAsync();
        if (limits is null)
            return source;
        var wanted = limits.CountSpareSenders();
        var row = await _connection.QueryRowAsync(PrepareSql);
        return int.TryParse(row[0], CultureInfo.InvariantCulture, out var spare) && spare >= wanted
            ? source
            : throw new IOException($"fewer than {wanted} of its max_wal_senders would be left");
    }

    /// <summary>Returns where the last checkpoint began; null if the role may not see that.</summary>
    public async Task<Lsn?> ReadCheckpointAsync()
    {
        try
        {
            return Lsn.Parse((await Connection.QueryRowAsync("SELECT redo_lsn::text FROM pg_control_checkpoint()"))[0]);
        }
        catch (ServerErrorException fault) when (fault.SqlState == SqlStates.InsufficientPrivilege)
        {
            return null;
        }
    }

    /// <summary>Copies a range. Returns false at its end, and true if the server has shut down before.</summary>
    public async Task<bool> CopyAsync(WalRange range, Action<Lsn, ReadOnlyMemory<byte>> append)
    {
        var stream = new WalStream(Connection);
        await stream.StartAsync(range);
        for (var position = range.From; position < range.To && IsEnough?.Invoke() is not true; )
        {
            switch (await ReadAsync(stream, position))
            {
                case WalStreamMessage.Data when stream.Position != position:
                    throw new InvalidDataException($"it sent WAL from {stream.Position}, expected {position}");
                case WalStreamMessage.Data:
                    var length = Math.Min((ulong)stream.Data.Length, range.To.BytesSince(position));
                    append(position, stream.Data[..(int)length]);
                    position = new Lsn(position.Value + length);
                    LimitBacklog(position < stream.ServerEnd);
                    break;
                case WalStreamMessage.ReplyRequest:
                    await ReportAsync(stream, position, requestsReply: false);
                    break;
                case WalStreamMessage.Shutdown:
                    return true;
                case WalStreamMessage.TimelineEnd:
                    throw new InvalidDataException($"it has left timeline {range.Timeline}");
            }
        }
        return false;
    }

    public async ValueTask DisposeAsync()
    {
        if (_connection is not null)
            await _connection.DisposeAsync();
        _stall.Dispose();
    }

    /// <summary>Reading reports a broken connection, after the WAL that has already arrived.</summary>
    async Task ReportAsync(WalStream stream, Lsn written, bool requestsReply)
    {
        Flush?.Invoke();
        await stream.ReportWrittenAsync(written, requestsReply).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    async Task<WalStreamMessage> ReadAsync(WalStream stream, Lsn written)
    {
        _stall.Restart(limits is null ? RepairSilenceMax : SilenceMax);
        var next = stream.ReadNextAsync();
        if (!next.IsCompleted)
            Flush?.Invoke();
        while (await Task.WhenAny(_reportIsDue, next) != next)
        {
            await ReportAsync(stream, written, requestsReply: true);
            _reportIsDue = Task.Delay(ReportInterval, time, CancellationToken.None);
        }
        var message = await next;
        Received?.Invoke();
        return message;
    }

    void LimitBacklog(bool isBehind)
    {
        _delayingSince = isBehind && limits?.IsShuttingDown() is true ? _delayingSince ?? time.GetTimestamp() : null;
        if (_delayingSince is { } since && time.GetElapsedTime(since) > BacklogMax)
            throw new IOException("the rest of its WAL would have delayed its shutdown");
    }
}

/// <summary>Keeps a transfer from taking a needed WAL sender, and from delaying a shutdown by more than 2 s.</summary>
/// <param name="IsShuttingDown">Checks whether the server has ended the session of its probe for a shutdown.</param>
internal sealed record TransferLimits(Func<bool> IsShuttingDown, Func<int> CountSpareSenders);
