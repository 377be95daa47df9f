using System.Buffers.Binary;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Postgres;

/// <summary>
/// Receives WAL over a replication connection. Npgsql's replication stream is not used: it confirms WAL that is
/// not on our disk yet, for which a server that shuts down waits, and treats the regular end of a stream as an error.
/// </summary>
/// <remarks>
/// Status updates report WAL as written and never as flushed, as pg_receivewal does without a slot. A server that shuts
/// down waits for the former; a commit that waits for a synchronous standby is released by the latter only, whatever
/// synchronous_standby_names contains. See https://www.postgresql.org/docs/current/protocol-replication.html.
/// </remarks>
internal sealed class WalStream(PostgresConnection connection)
{
    /// <summary>Of an XLogData message: type, start of the data, and the server's WAL end and clock.</summary>
    const int DataHeaderBytes = 1 + (3 * sizeof(ulong));

    /// <summary>Of a keepalive: type, the server's WAL end and clock, and whether a reply is requested.</summary>
    const int KeepaliveBytes = 1 + (2 * sizeof(ulong)) + 1;

    /// <summary>Start position of the data received last.</summary>
    public Lsn Position { get; private set; }

    /// <summary>The end of the server's WAL when it sent the data received last.</summary>
    public Lsn ServerEnd => new(BinaryPrimitives.ReadUInt64BigEndian(connection.Message.Span[(1 + sizeof(ulong))..]));

    /// <summary>The data received last, valid until the next call.</summary>
    public ReadOnlyMemory<byte> Data => connection.Message[DataHeaderBytes..];

    /// <summary>Starts streaming, and waits until the server has accepted.</summary>
    public async Task StartAsync(WalRange range, string? slot = null)
    {
        FrontendMessages.Query(
            connection.Output,
            $"START_REPLICATION {(slot is null ? "" : $"SLOT {slot} ")}PHYSICAL {range.From} TIMELINE {range.Timeline}"
        );
        await connection.SendAsync();
        while (await ReadMessageAsync() is var type and not 'W')
        {
            if (type is not ('N' or 'S'))
                throw MessageFraming.UnexpectedMessage(type);
        }
    }

    public async Task<WalStreamMessage> ReadNextAsync()
    {
        while (true)
        {
            switch (await ReadMessageAsync())
            {
                case 'd' when connection.Message.Span is [(byte)'w', ..] and { Length: >= DataHeaderBytes } data:
                    Position = new Lsn(BinaryPrimitives.ReadUInt64BigEndian(data[1..]));
                    return WalStreamMessage.Data;
                case 'd'
                    when connection.Message.Span
                        is [(byte)'k', .., var isReplyRequested]
                            and { Length: KeepaliveBytes }:
                    return isReplyRequested == 0 ? WalStreamMessage.Keepalive : WalStreamMessage.ReplyRequest;
                case 'c':
                    return WalStreamMessage.TimelineEnd;
                case 'C':
                    return WalStreamMessage.Shutdown;
                case 'N' or 'S':
                    break;
                case var type:
                    throw MessageFraming.UnexpectedMessage(type);
            }
        }
    }

    /// <summary>Copies the next data to a reader, up to an end position.</summary>
    /// <exception cref="EndOfStreamException">The server has ended the stream.</exception>
    public async Task ReadIntoAsync(WalReader reader, Lsn end)
    {
        while (await ReadNextAsync() is var message and not WalStreamMessage.Data)
        {
            if (message is WalStreamMessage.TimelineEnd or WalStreamMessage.Shutdown)
                throw new EndOfStreamException();
            // A server that shuts down waits until everything is reported as written.
            if (message is WalStreamMessage.ReplyRequest)
                await ReportWrittenAsync(reader.Position);
        }
        if (Position != reader.Position)
            throw new InvalidDataException($"it sent WAL from {Position}, expected {reader.Position}");
        var data = Data[..(int)Math.Min((ulong)Data.Length, end.BytesSince(reader.Position))];
        data.CopyTo(reader.GetMemory(data.Length));
        reader.Advance(data.Length);
    }

    /// <summary>Reports up to where WAL is written to our disk, without a flushed or applied position.</summary>
    public Task ReportWrittenAsync(Lsn written, bool requestsReply = false)
    {
        FrontendMessages.StandbyStatus(connection.Output, written.Value, requestsReply: requestsReply);
        return connection.SendAsync();
    }

    async ValueTask<char> ReadMessageAsync()
    {
        var type = await connection.ReadMessageAsync();
        return type == 'E' ? throw ServerErrorException.Parse(connection.Message.Span) : type;
    }
}

internal enum WalStreamMessage
{
    Data,

    /// <summary>A keepalive that needs no reply.</summary>
    Keepalive,

    /// <summary>A keepalive that requests a status update before the server continues or ends the stream.</summary>
    ReplyRequest,

    /// <summary>The end of the requested timeline, whose WAL has been sent completely.</summary>
    TimelineEnd,

    /// <summary>
    /// The server shuts down: all of its WAL, including the shutdown checkpoint, has been sent and reported as written.
    /// </summary>
    Shutdown,
}
