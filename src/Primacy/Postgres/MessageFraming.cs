using System.Buffers.Binary;
using System.Text;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Parses the parts of messages that every reader of the protocol needs, and checks each length. See
/// https://www.postgresql.org/docs/current/protocol-message-formats.html.
/// </summary>
internal static class MessageFraming
{
    /// <summary>The length of a value that is NULL.</summary>
    public const int NullLength = -1;

    /// <summary>The type of a message, and its length, which includes itself but not the type.</summary>
    public const int HeaderBytes = 1 + sizeof(int);

    /// <summary>
    /// Reads the type and the body's length of the first message. Returns false until the message has been received
    /// completely; its length is then known as soon as the header is there, and 0 before.
    /// </summary>
    public static bool TryReadHeader(ReadOnlySpan<byte> received, out char type, out int length)
    {
        (type, length) = ('\0', 0);
        if (received.Length < HeaderBytes)
            return false;
        type = (char)received[0];
        length = BinaryPrimitives.ReadInt32BigEndian(received[1..]) - sizeof(int);
        if (length < 0)
            throw ProtocolViolation($"it announces a message of {length} bytes");
        return received.Length - HeaderBytes >= length;
    }

    /// <summary>Finds the start and the length of each value in a DataRow message.</summary>
    public static void FindValues(ReadOnlySpan<byte> row, Span<(int Start, int Length)> values)
    {
        var next = sizeof(short);
        if (row.Length < next || BinaryPrimitives.ReadInt16BigEndian(row) != values.Length)
            throw UnexpectedRow();
        for (var i = 0; i < values.Length; i++)
        {
            if (row.Length - next < sizeof(int))
                throw UnexpectedRow();
            var length = BinaryPrimitives.ReadInt32BigEndian(row[next..]);
            next += sizeof(int);
            if (length < NullLength || length > row.Length - next)
                throw UnexpectedRow();
            values[i] = (next, length);
            next += Math.Max(length, 0);
        }
    }

    /// <summary>Creates an error for a server that is not PostgreSQL, or an unknown version of it.</summary>
    public static ConnectionFailureException ProtocolViolation(FormattableString what) =>
        new(ProbeFailure.Protocol, FormattableString.Invariant(what));

    /// <summary>Creates an error for a message that is not part of the expected response.</summary>
    public static ConnectionFailureException UnexpectedMessage(char type) =>
        ProtocolViolation($"it responds with a message of type 0x{(int)type:X2}");

    /// <summary>Creates an error for a row with other columns than expected.</summary>
    public static ConnectionFailureException UnexpectedRow() =>
        ProtocolViolation($"it returns a row with other columns than requested");
}

/// <summary>The names and type OIDs of a result's columns.</summary>
internal sealed record RowDescription(string[] Names, uint[] Types)
{
    /// <summary>
    /// Length of the fields after a column's name: table, attribute, type, size, modifier and format.
    /// </summary>
    const int DetailBytes = (3 * sizeof(int)) + (3 * sizeof(short));

    const int TypeOffset = sizeof(int) + sizeof(short);

    public static RowDescription None { get; } = new([], []);

    public static RowDescription Parse(ReadOnlySpan<byte> body)
    {
        if (body.Length < sizeof(short) || BinaryPrimitives.ReadInt16BigEndian(body) is not (>= 0 and var count))
            throw Malformed();
        var columns = new RowDescription(new string[count], new uint[count]);
        body = body[sizeof(short)..];
        for (var i = 0; i < count; i++)
        {
            var end = body.IndexOf((byte)0);
            if (end < 0 || body.Length - end - 1 < DetailBytes)
                throw Malformed();
            columns.Names[i] = Encoding.UTF8.GetString(body[..end]);
            body = body[(end + 1)..];
            columns.Types[i] = BinaryPrimitives.ReadUInt32BigEndian(body[TypeOffset..]);
            body = body[DetailBytes..];
        }
        return columns;
    }

    static ConnectionFailureException Malformed() =>
        MessageFraming.ProtocolViolation($"its description of a result is malformed");
}
