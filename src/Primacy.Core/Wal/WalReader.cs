using System.Buffers;
using System.Runtime.CompilerServices;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Parses the records of one server's WAL, across pages and segments. Unknown or invalid data is reported as an error
/// and never interpreted.
/// </summary>
/// <remarks>
/// Supports the versions in <see cref="WalFormat.All"/> on little-endian platforms with 8 KiB pages. See
/// https://www.postgresql.org/docs/current/wal-internals.html.
/// </remarks>
internal sealed class WalReader
{
    public const int PageBytes = 8192;
    const uint SegmentBytesMin = 1 << 20;
    const uint SegmentBytesMax = 1 << 30;

    /// <summary>The record after which the rest of the segment is empty.</summary>
    const byte SwitchOperation = 0x40;

    readonly MultiPageRecord _multiPageRecord = new();
    byte[] _window = new byte[4 * PageBytes];
    Lsn _windowLsn;
    int _filled;
    int _offset;
    int _recordStart;
    ulong _skipped;
    bool _isFirst = true;
    Lsn? _previous;
    bool _isMultiPage;
    int _length;

    /// <param name="start">Start of a page; a record that is cut off there is skipped.</param>
    public WalReader(Lsn start)
    {
        if (start.Value % PageBytes != 0)
            throw new ArgumentException($"{start} is not the start of a page.", nameof(start));
        Start = start;
        _windowLsn = start;
    }

    public Lsn Start { get; }

    /// <summary>Position of the next byte to supply.</summary>
    public Lsn Position => new(_windowLsn.Value + (ulong)_filled);

    /// <summary>The format of the server's version; null before the first page.</summary>
    public WalFormat? Format { get; private set; }

    /// <summary>The segment size; 0 before the first page of a segment, unless the caller sets it.</summary>
    public uint SegmentBytes { get; set; }

    /// <summary>The position up to which an unfinished record was read; null if there is none.</summary>
    public Lsn? UnfinishedAt => _multiPageRecord.IsOpen ? CurrentPosition : null;

    /// <summary>The reason why reading stopped, as a sentence without a full stop.</summary>
    public string? Error { get; private set; }

    Lsn CurrentPosition => new(_windowLsn.Value + (ulong)_offset);

    int Available => _filled - _offset;

    int PageOffset => (int)(CurrentPosition.Value % PageBytes);

    /// <summary>The current record, after <see cref="Read"/> has found one.</summary>
    public WalRecord Current
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get
        {
            var end = new Lsn(_windowLsn.Value + (ulong)_offset + _skipped);
            var bytes = _isMultiPage ? _multiPageRecord.Content : _window.AsSpan(_recordStart, _length);
            return new(_previous ?? default, end, Format!, bytes);
        }
    }

    /// <summary>
    /// Returns a buffer of at least this size, to be followed by <see cref="Advance"/>. The current record stays valid.
    /// </summary>
    public Memory<byte> GetMemory(int bytes)
    {
        if (_window.Length - _filled < bytes)
        {
            // With a spare page, the next rest of a record fits as well.
            var needed = _filled - _recordStart + bytes;
            var window = _window.Length >= needed ? _window : new byte[needed + PageBytes];
            _window.AsSpan(_recordStart, _filled - _recordStart).CopyTo(window);
            _windowLsn = new Lsn(_windowLsn.Value + (ulong)_recordStart);
            (_window, _filled, _offset, _recordStart) = (window, _filled - _recordStart, _offset - _recordStart, 0);
        }
        return _window.AsMemory(_filled);
    }

    /// <summary>Reports the number of bytes written to the buffer.</summary>
    public void Advance(int bytes)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes, _window.Length - _filled);
        _filled += bytes;
    }

    /// <summary>Drops the supplied data and any error, and continues at the start of a page.</summary>
    public void SkipTo(Lsn page)
    {
        _multiPageRecord.Close();
        (_windowLsn, _filled, _offset, _recordStart, _skipped) = (page, 0, 0, 0, 0);
        (_isFirst, _previous, Error, Format) = (true, null, null, null);
    }

    public WalReadResult Read()
    {
        var page = PeekRestOfPage();
        if (!page.TryRead(out var record))
            return ReadStepByStep();
        (_isMultiPage, _recordStart, _length) = (false, _offset + (int)_skipped, record.Bytes.Length);
        MovePast(page);
        return WalReadResult.Record;
    }

    /// <summary>
    /// Returns the records that follow the current one on its page, which is faster than <see cref="Read"/> for each.
    /// To be followed by <see cref="MovePast"/>.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public PageRecords PeekRestOfPage()
    {
        if (_previous is not { } previous || _skipped >= sizeof(ulong) || _multiPageRecord.IsOpen || Error is { })
            return default;
        var next = _offset + (int)_skipped;
        var lsn = new Lsn(_windowLsn.Value + (ulong)next);
        var available = Math.Min(_filled - next, -(int)lsn.Value & (PageBytes - 1));
        return available > 0 ? new PageRecords(_window.AsSpan(next, available), lsn, previous, Format!) : default;
    }

    /// <summary>Moves past the records that were read from a page. <see cref="Current"/> is invalid then.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void MovePast(PageRecords page)
    {
        if (page.Next != default)
            (_previous, _offset, _skipped) = (page.Previous, (int)(page.Next.Value - _windowLsn.Value), 0);
    }

    WalReadResult ReadStepByStep()
    {
        WalReadResult? step = Error is null ? null : WalReadResult.Failed;
        while (step is null)
        {
            _recordStart = _offset;
            step =
                _skipped > 0 ? Skip()
                : PageOffset == 0 ? BeginPage()
                : _multiPageRecord.IsOpen ? ContinueRecord()
                : BeginRecord();
        }
        return step.Value;
    }

    WalReadResult? Skip()
    {
        var skipped = (int)Math.Min(_skipped, (ulong)Available);
        _offset += skipped;
        _skipped -= (ulong)skipped;
        return _skipped > 0 ? WalReadResult.NeedsMoreData : null;
    }

    WalReadResult? BeginPage()
    {
        if (Available < sizeof(ushort))
            return WalReadResult.NeedsMoreData;
        var page = _window.AsSpan(_offset, Available);
        if (WalFormat.Find(WalPageHeader.ReadMagic(page)) is not { } format)
            return Fail(
                $"the WAL page at {CurrentPosition} has the magic number {WalPageHeader.ReadMagic(page):X4}, "
                    + $"which is not of versions {WalFormat.Supported}"
            );
        if (Available < WalPageHeader.ShortBytes)
            return WalReadResult.NeedsMoreData;
        var header = WalPageHeader.Read(page);
        if (header.Address != CurrentPosition)
            return Fail($"the WAL page at {CurrentPosition} has the address {header.Address}");
        if (Format is { } previous && previous != format)
            return Fail(
                $"the WAL page at {CurrentPosition} is from version {format.Major}, "
                    + $"the previous one from version {previous.Major}"
            );
        if (Available < header.Bytes)
            return WalReadResult.NeedsMoreData;
        Format = format;
        if (header.Bytes == WalPageHeader.LongBytes && CheckSegment(page) is { } segmentError)
            return Fail(segmentError);
        var isFirst = _isFirst;
        _isFirst = false;
        _offset += header.Bytes;
        return isFirst ? SkipContinuation(header) : Continue(header);
    }

    string? CheckSegment(ReadOnlySpan<byte> page)
    {
        SegmentBytes = WalPageHeader.SegmentBytes(page);
        if (WalPageHeader.PageBytes(page) != PageBytes)
            return $"the WAL at {CurrentPosition} has pages of {WalPageHeader.PageBytes(page)} bytes, but only {PageBytes} are supported";
        return SegmentBytes is >= SegmentBytesMin and <= SegmentBytesMax && ulong.IsPow2(SegmentBytes)
            ? null
            : $"the WAL at {CurrentPosition} has the invalid segment size {SegmentBytes}";
    }

    /// <summary>Skips a record that started before the first page, over any number of pages.</summary>
    WalReadResult? SkipContinuation(WalPageHeader header)
    {
        if (!header.BeginsWithRest)
            return null;
        var left = (ulong)(PageBytes - header.Bytes);
        _isFirst = header.RestBytes > left;
        _skipped = Math.Min(left, Align(header.RestBytes));
        return null;
    }

    WalReadResult? Continue(WalPageHeader header)
    {
        if (_multiPageRecord.IsOpen && header.IsRestOverwritten(Format!))
            _multiPageRecord.Close();
        var expected = _multiPageRecord.IsOpen ? _multiPageRecord.MissingBytes : 0;
        var found = header.BeginsWithRest ? header.RestBytes : 0;
        return expected == found
            ? null
            : Fail(
                $"the WAL page before {CurrentPosition} continues a record with {found} bytes instead of {expected}"
            );
    }

    WalReadResult? ContinueRecord()
    {
        var count = (int)Math.Min(_multiPageRecord.MissingBytes, (uint)Math.Min(Available, PageBytes - PageOffset));
        _multiPageRecord.Add(_window.AsSpan(_offset, count));
        _offset += count;
        if (_multiPageRecord.MissingBytes > 0)
            return Available == 0 ? WalReadResult.NeedsMoreData : null;
        _multiPageRecord.Close();
        _isMultiPage = true;
        return Finish(_multiPageRecord.Lsn, _multiPageRecord.Content, _multiPageRecord.Checksum);
    }

    WalReadResult? BeginRecord()
    {
        if (Available < sizeof(uint))
            return WalReadResult.NeedsMoreData;
        var length = WalRecord.LengthOf(_window.AsSpan(_offset));
        if (length is < WalRecord.HeaderBytes or > WalRecord.BytesMax)
            return Fail($"the WAL record at {CurrentPosition} has the invalid length {length}");
        if (length > PageBytes - PageOffset)
        {
            _multiPageRecord.BeginRecord(CurrentPosition, length);
            return null;
        }
        if (Available < length)
            return WalReadResult.NeedsMoreData;
        var lsn = CurrentPosition;
        var record = _window.AsSpan(_offset, (int)length);
        (_isMultiPage, _length) = (false, (int)length);
        _offset += (int)length;
        return Finish(lsn, record, Crc32C.OfRecord(record));
    }

    WalReadResult Finish(Lsn lsn, ReadOnlySpan<byte> bytes, uint checksum)
    {
        var record = new WalRecord(lsn, CurrentPosition, Format!, bytes);
        if (record.Checksum != checksum)
            return Fail($"the WAL record at {lsn} has a wrong checksum");
        if (_previous is { } previous && WalRecord.PreviousOf(bytes) != previous)
            return Fail($"the WAL record at {lsn} does not follow the one at {previous}");
        _previous = lsn;
        _skipped = Align(CurrentPosition.Value) - CurrentPosition.Value;
        if (EndsSegment(record))
        {
            if (SegmentBytes == 0)
                return Fail($"the WAL record at {lsn} ends its segment, but the segment size is unknown");
            _skipped = (SegmentBytes - CurrentPosition.Value % SegmentBytes) % SegmentBytes;
        }
        return WalReadResult.Record;
    }

    public static bool EndsSegment(in WalRecord record) =>
        record is { ResourceManager: ResourceManager.Xlog, Operation: SwitchOperation };

    WalReadResult Fail(string error)
    {
        Error = error;
        return WalReadResult.Failed;
    }

    /// <summary>Records start at multiples of 8 bytes.</summary>
    internal static ulong Align(ulong bytes) => (bytes + 7) & ~7UL;
}

/// <summary>
/// Assembles a record that spans several pages. The checksum covers the complete record, but only the part that is
/// needed is kept in memory.
/// </summary>
internal sealed class MultiPageRecord
{
    /// <summary>Sufficient for a commit with four million subtransactions.</summary>
    public const int ContentBytesMax = 16 << 20;

    readonly ArrayBufferWriter<byte> _content = new();
    uint _length;
    uint _received;
    uint _crc;

    public bool IsOpen { get; private set; }

    public Lsn Lsn { get; private set; }

    public uint MissingBytes => _length - _received;

    public ReadOnlySpan<byte> Content => _content.WrittenSpan;

    public uint Checksum => Crc32C.Finish(_crc, Content);

    public void BeginRecord(Lsn lsn, uint length)
    {
        _content.ResetWrittenCount();
        (IsOpen, Lsn, _length, _received, _crc) = (true, lsn, length, 0, Crc32C.Seed);
    }

    public void Close() => IsOpen = false;

    public void Add(ReadOnlySpan<byte> bytes)
    {
        _content.Write(bytes[..Math.Min(bytes.Length, ContentBytesMax - _content.WrittenCount)]);
        // The header is added to the checksum last.
        var header = (int)
            Math.Min((uint)bytes.Length, WalRecord.HeaderBytes - Math.Min(_received, WalRecord.HeaderBytes));
        _crc = Crc32C.Extend(_crc, bytes[header..]);
        _received += (uint)bytes.Length;
    }
}

/// <summary>The result of reading.</summary>
internal enum WalReadResult
{
    Record,

    NeedsMoreData,

    /// <summary>The data is invalid or not supported; reading stops.</summary>
    Failed,
}
