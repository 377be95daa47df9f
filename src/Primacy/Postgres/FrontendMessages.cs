using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Writes the messages of a client. See https://www.postgresql.org/docs/current/protocol-message-formats.html.
/// </summary>
internal static class FrontendMessages
{
    const int ProtocolVersion = 3 << 16;
    const int TlsRequestCode = (1234 << 16) | 5679;

    /// <summary>Asks whether the server supports TLS.</summary>
    public static void TlsRequest(ArrayBufferWriter<byte> output) => BeginUntyped(output, TlsRequestCode, 0);

    public static void Startup(ArrayBufferWriter<byte> output, IEnumerable<(string Name, string Value)> parameters)
    {
        var list = string.Concat(
            parameters.Select(parameter =>
                parameter.Value.Contains('\0')
                    ? throw new ConnectionFailureException(
                        ProbeFailure.Configuration,
                        $"'{parameter.Name}' contains a NUL character"
                    )
                    : $"{parameter.Name}\0{parameter.Value}\0"
            )
        );
        Text(BeginUntyped(output, ProtocolVersion, Length(list)), list);
    }

    /// <summary>Sends a password, or the next step of SASL or GSSAPI.</summary>
    public static void AuthenticationResponse(ArrayBufferWriter<byte> output, ReadOnlySpan<byte> response) =>
        response.CopyTo(Begin(output, 'p', response.Length));

    /// <summary>Selects a SASL mechanism and sends its first message.</summary>
    public static void SaslInitialResponse(ArrayBufferWriter<byte> output, string mechanism, string response)
    {
        var length = Encoding.UTF8.GetByteCount(response);
        var rest = Text(Begin(output, 'p', Length(mechanism) + sizeof(int) + length), mechanism);
        BinaryPrimitives.WriteInt32BigEndian(rest, length);
        Encoding.UTF8.GetBytes(response, rest[sizeof(int)..]);
    }

    public static void Terminate(ArrayBufferWriter<byte> output) => Begin(output, 'X', 0);

    /// <summary>Prepares a statement with a name.</summary>
    public static void Parse(ArrayBufferWriter<byte> output, string name, string sql)
    {
        var head = Begin(output, 'P', Length(name) + Length(sql) + sizeof(short));
        Zero(Text(Text(head, name), sql), sizeof(short));
    }

    /// <summary>Requests the column descriptions of a statement.</summary>
    public static void Describe(ArrayBufferWriter<byte> output, string name) => ForStatement(output, 'D', name);

    /// <summary>Executes a statement and fetches all rows with all columns in text format.</summary>
    public static void BindAndExecute(ArrayBufferWriter<byte> output, string name)
    {
        var bind = Begin(output, 'B', Length("") + Length(name) + (3 * sizeof(short)));
        Zero(Text(Text(bind, ""), name), 3 * sizeof(short));
        Zero(Text(Begin(output, 'E', Length("") + sizeof(int)), ""), sizeof(int));
    }

    /// <summary>Ends a query, so that the following ones run regardless of its failure.</summary>
    public static void Sync(ArrayBufferWriter<byte> output) => Begin(output, 'S', 0);

    /// <summary>Closes a prepared statement; ignored by the server if there is none of this name.</summary>
    public static void Close(ArrayBufferWriter<byte> output, string name) => ForStatement(output, 'C', name);

    /// <summary>Sends a query in the simple protocol, which accepts several statements.</summary>
    public static void Query(ArrayBufferWriter<byte> output, string sql) => Text(Begin(output, 'Q', Length(sql)), sql);

    /// <summary>
    /// Sends a status update on a replication connection. Without a flushed and an applied position, no commit waits
    /// for this client, whatever synchronous_standby_names contains.
    /// </summary>
    public static void StandbyStatus(
        ArrayBufferWriter<byte> output,
        ulong written,
        ulong flushed = 0,
        bool requestsReply = false
    )
    {
        const int PositionsClockAndReplyBytes = (4 * sizeof(ulong)) + 1;
        var body = Begin(output, 'd', 1 + PositionsClockAndReplyBytes);
        body[0] = (byte)'r';
        Zero(body[1..], PositionsClockAndReplyBytes);
        BinaryPrimitives.WriteUInt64BigEndian(body[1..], written);
        BinaryPrimitives.WriteUInt64BigEndian(body[(1 + sizeof(ulong))..], flushed);
        body[PositionsClockAndReplyBytes] = requestsReply ? (byte)1 : (byte)0;
    }

    /// <summary>Sends a row of COPY in text format.</summary>
    public static void CopyLine(ArrayBufferWriter<byte> output, string line)
    {
        var body = Begin(output, 'd', Length(line));
        body[Encoding.UTF8.GetBytes(line, body)] = (byte)'\n';
    }

    /// <summary>Ends a stream of WAL, or the rows of COPY.</summary>
    public static void CopyDone(ArrayBufferWriter<byte> output) => Begin(output, 'c', 0);

    static void ForStatement(ArrayBufferWriter<byte> output, char type, string name)
    {
        var body = Begin(output, type, 1 + Length(name));
        body[0] = (byte)'S';
        Text(body[1..], name);
    }

    static int Length(string text) => Encoding.UTF8.GetByteCount(text) + 1;

    static Span<byte> Begin(ArrayBufferWriter<byte> output, char type, int length)
    {
        var whole = output.GetSpan(1 + sizeof(int) + length);
        whole[0] = (byte)type;
        BinaryPrimitives.WriteInt32BigEndian(whole[1..], sizeof(int) + length);
        output.Advance(1 + sizeof(int) + length);
        return whole.Slice(1 + sizeof(int), length);
    }

    /// <summary>Begins one of the first messages of a connection, which have a code instead of a type.</summary>
    static Span<byte> BeginUntyped(ArrayBufferWriter<byte> output, int code, int length)
    {
        const int HeaderBytes = 2 * sizeof(int);
        var whole = output.GetSpan(HeaderBytes + length);
        BinaryPrimitives.WriteInt32BigEndian(whole, HeaderBytes + length);
        BinaryPrimitives.WriteInt32BigEndian(whole[sizeof(int)..], code);
        output.Advance(HeaderBytes + length);
        return whole.Slice(HeaderBytes, length);
    }

    static Span<byte> Text(Span<byte> room, string text)
    {
        var length = Encoding.UTF8.GetBytes(text, room);
        room[length] = 0;
        return room[(length + 1)..];
    }

    static void Zero(Span<byte> room, int length) => room[..length].Clear();
}
