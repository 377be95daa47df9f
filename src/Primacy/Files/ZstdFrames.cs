using System.Numerics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using ZstdSharp;
using ZstdSharp.Unsafe;

namespace Primacy.Files;

/// <summary>
/// A file of independent Zstandard frames, which "zstd -d" unpacks. A skippable frame before each one states its
/// position, so that reading can start anywhere, and damage costs only the frames that it touches. See RFC 8878.
/// </summary>
internal sealed class ZstdFrames
{
    const int PlainBytes = 32 << 10;
    const int LabelBytes = 6 * sizeof(uint);
    const uint SkippableMagic = 0x184D2A50;

    static readonly int PackedBytesMax = Compressor.GetCompressBound(PlainBytes);

    readonly Dictionary<long, (long Offset, int Bytes)> _frames = [];
    readonly string _path;
    readonly long _length;

    /// <summary>Finds the frames. After a damaged label, it searches for the next one byte by byte.</summary>
    public ZstdFrames(string path)
    {
        _path = path;
        using var file = File.OpenRead(path);
        Span<byte> bytes = stackalloc byte[LabelBytes];
        while (file.ReadAtLeast(bytes, LabelBytes, throwOnEndOfStream: false) == LabelBytes)
        {
            var label = MemoryMarshal.Read<Label>(bytes);
            if (label.IsValid && _frames.TryAdd(label.Number, (file.Position, (int)label.PackedBytes)))
            {
                _length = label.FileBytes;
                file.Position += label.PackedBytes;
            }
            else
                file.Position -= LabelBytes - 1;
        }
    }

    /// <summary>Compresses a stream of less than 4 GiB.</summary>
    public static void Write(Stream source, Stream target)
    {
        using var compressor = new Compressor(level: 1);
        compressor.SetParameter(ZSTD_cParameter.ZSTD_c_checksumFlag, 1);
        var (plain, packed) = (new byte[PlainBytes], new byte[LabelBytes + PackedBytesMax]);
        var length = checked((uint)source.Length);
        for (var number = 0u; (long)number * PlainBytes < length; number++)
        {
            var count = source.ReadAtLeast(plain, PlainBytes, throwOnEndOfStream: false);
            var bytes = compressor.Wrap(plain.AsSpan(0, count), packed.AsSpan(LabelBytes));
            MemoryMarshal.Write(packed, Label.Of(number, (uint)bytes, length));
            target.Write(packed, 0, LabelBytes + bytes);
        }
    }

    /// <summary>Opens the plain content, in which damaged and missing frames are zeros.</summary>
    public Stream Open() => new Reader(this);

    /// <summary>The skippable frame, in little-endian order like WAL.</summary>
    [StructLayout(LayoutKind.Sequential)]
    readonly record struct Label(uint Magic, uint Size, uint Number, uint PackedBytes, uint FileBytes, uint Checksum)
    {
        public bool IsValid => this == Of(Number, PackedBytes, FileBytes) && PackedBytes <= PackedBytesMax;

        public static Label Of(uint number, uint packedBytes, uint fileBytes)
        {
            var checksum = BitOperations.Crc32C(SkippableMagic, number);
            checksum = BitOperations.Crc32C(BitOperations.Crc32C(checksum, packedBytes), fileBytes);
            return new(SkippableMagic, 4 * sizeof(uint), number, packedBytes, fileBytes, checksum);
        }
    }

    /// <summary>The plain content. It has buffers only once it is read, since a download opens many files.</summary>
    sealed class Reader(ZstdFrames file) : Stream
    {
        readonly SafeFileHandle _handle = File.OpenHandle(file._path);
        Decompressor? _decompressor;
        byte[]? _buffer;
        long _unpacked = -1;

        public override bool CanRead => true;

        public override bool CanSeek => true;

        public override bool CanWrite => false;

        public override long Length => file._length;

        public override long Position { get; set; }

        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override int Read(Span<byte> buffer)
        {
            var total = (int)Math.Clamp(Length - Position, 0, buffer.Length);
            for (var rest = buffer[..total]; !rest.IsEmpty; )
            {
                var plain = Unpack(Position / PlainBytes)[(int)(Position % PlainBytes)..];
                var count = Math.Min(plain.Length, rest.Length);
                plain[..count].CopyTo(rest);
                rest = rest[count..];
                Position += count;
            }
            return total;
        }

        public override long Seek(long offset, SeekOrigin origin) =>
            Position = origin switch
            {
                SeekOrigin.Begin => offset,
                SeekOrigin.Current => Position + offset,
                _ => Length + offset,
            };

        public override void Flush() { }

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            _handle.Dispose();
            _decompressor?.Dispose();
            (_decompressor, _buffer) = (null, null);
            base.Dispose(disposing);
        }

        Span<byte> Unpack(long number)
        {
            _buffer ??= new byte[PlainBytes + PackedBytesMax];
            var plain = _buffer.AsSpan(0, PlainBytes);
            if (number != _unpacked && !TryUnpack(number, _buffer.AsSpan(PlainBytes), plain))
                plain.Clear();
            _unpacked = number;
            return plain;
        }

        bool TryUnpack(long number, Span<byte> packed, Span<byte> plain)
        {
            if (!file._frames.TryGetValue(number, out var frame))
                return false;
            try
            {
                var count = RandomAccess.Read(_handle, packed[..frame.Bytes], frame.Offset);
                return (_decompressor ??= new()).Unwrap(packed[..count], plain) > 0;
            }
            catch (ZstdException)
            {
                return false;
            }
        }
    }
}
