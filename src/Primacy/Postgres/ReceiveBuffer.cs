using System.Buffers;

namespace Primacy.Postgres;

/// <summary>
/// Buffers received bytes until they are processed. The buffer is rented from a pool while it is in use.
/// </summary>
internal sealed class ReceiveBuffer
{
    /// <summary>Enough for probes, which keep their buffer and may be thousands.</summary>
    const int InitialBytes = 4 * 1024;

    const int UsualBytes = 32 * 1024;

    byte[] _buffer = [];

    /// <summary>The start of the first unread message.</summary>
    int _next;

    /// <summary>The end of the received bytes.</summary>
    int _end;

    /// <summary>The buffer that holds the message bodies; valid until the next receive.</summary>
    public byte[] Buffer => _buffer;

    public async ValueTask ReceiveAsync(Stream stream, CancellationToken cancellation = default)
    {
        MakeRoom();
        var count = await stream.ReadAsync(_buffer.AsMemory(_end), cancellation).ConfigureAwait(false);
        if (count == 0)
            throw new EndOfStreamException();
        _end += count;
    }

    /// <summary>Reads the next message if it has been received completely.</summary>
    /// <param name="length">The length of its body, which is known before the body has been received.</param>
    public bool TryReadMessage(out char type, out int start, out int length)
    {
        start = _next + MessageFraming.HeaderBytes;
        var isHere = MessageFraming.TryReadHeader(_buffer.AsSpan(_next, _end - _next), out type, out length);
        if (isHere)
            _next = start + length;
        return isHere;
    }

    /// <summary>Returns the buffer to the pool if it is empty.</summary>
    public void Release()
    {
        if (_next < _end || _buffer.Length == 0)
            return;
        ArrayPool<byte>.Shared.Return(_buffer);
        (_buffer, _next, _end) = ([], 0, 0);
    }

    /// <summary>Moves unread bytes to the front, or to a larger buffer if a single message fills this one.</summary>
    void MakeRoom()
    {
        var left = _buffer.AsSpan(_next, _end - _next);
        if (left.IsEmpty && _buffer.Length > 0)
        {
            (_next, _end) = (0, 0);
            return;
        }
        if (_end < _buffer.Length)
            return;
        if (left.Length > _buffer.Length / 2 || _buffer.Length < UsualBytes)
        {
            var size = _buffer.Length == 0 ? InitialBytes : Math.Max(UsualBytes, 2 * _buffer.Length);
            var larger = ArrayPool<byte>.Shared.Rent(size);
            left.CopyTo(larger);
            if (_buffer.Length > 0)
                ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = larger;
        }
        else
        {
            left.CopyTo(_buffer);
        }
        (_next, _end) = (0, left.Length);
    }
}
