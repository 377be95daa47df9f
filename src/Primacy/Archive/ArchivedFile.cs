using System.ComponentModel;
using System.Diagnostics;
using System.IO.Compression;
using System.Numerics;
using Primacy.Evidence;
using Primacy.Programs;
using Primacy.Saving.Copies;
using ZstdSharp;

namespace Primacy.Archive;

/// <summary>A file of a WAL archive. Its first bytes show the compression, because Barman adds no suffix.</summary>
internal sealed class ArchivedFile(string path)
{
    /// <summary>The second byte of a page of WAL, in all versions so far.</summary>
    const byte WalMagic = 0xD1;

    MemoryStream? _plain;
    bool _hasFailed;

    /// <summary>Opens the plain content, which is seekable. A damaged file ends early.</summary>
    /// <exception cref="RecoveryException">The program for its compression is not installed.</exception>
    public Stream Open() =>
        (_plain ??= Unpack()) is { } plain
            ? new MemoryStream(plain.GetBuffer(), 0, (int)plain.Length, writable: false)
            : Saved.Open();

    /// <summary>Checks for a segment that cannot be unpacked, has a size that no segment has, or has a hole.</summary>
    /// <param name="name">The name that PostgreSQL has given to the segment.</param>
    public bool IsDamagedSegment(string name)
    {
        using var content = Open();
        // A partial file may end anywhere.
        if (_hasFailed || !IsSegmentSize(content.Length))
            return !Path.GetFileName(path).Contains(WalSegmentWriter.PartialSuffix, StringComparison.Ordinal);
        return WalSegmentWriter.ParseFileName(name, (ulong)content.Length) is { } start
            && SegmentDamage.HidesRecords(content, start);
    }

    /// <summary>Recognises the formats of OpenSSL, which pgBackRest writes, of age and of OpenPGP.</summary>
    public bool IsEncrypted() =>
        ReadStart() is var start
        && (
            start.SequenceEqual("Salted__"u8)
            || start.SequenceEqual("age-encr"u8)
            || start is [0x84 or 0x85 or 0xC1, not WalMagic, ..]
        );

    /// <summary>
    /// Checks for content that is neither WAL nor in a known compression. Brotli and the encryption of libsodium have
    /// no signature. A file of a few bytes, or with the very size of a segment, is more likely damaged.
    /// </summary>
    public bool HasUnknownFormat()
    {
        const int PackedBytesMin = 64;
        var (start, bytes) = (ReadStart(), new FileInfo(path).Length);
        // Primacy's own compression begins with a frame that zstd skips.
        return start is not ([] or [_, WalMagic, ..] or [0, 0, 0, 0, ..] or [_, 0x2A, 0x4D, 0x18, ..])
            && FindCompression(start) is null
            && bytes >= PackedBytesMin
            && !IsSegmentSize(bytes);
    }

    static bool IsSegmentSize(long bytes) => bytes >= 1 << 20 && BitOperations.IsPow2(bytes);

    static string? FindCompression(ReadOnlySpan<byte> start) =>
        start switch
        {
            [0x1F, 0x8B, ..] => "gzip",
            [0x28, 0xB5, 0x2F, 0xFD, ..] => "zstd",
            [0x04, 0x22, 0x4D, 0x18, ..] => "lz4",
            [0x42, 0x5A, 0x68, ..] => "bzip2",
            [0xFD, 0x37, 0x7A, 0x58, ..] => "xz",
            _ => null,
        };

    /// <summary>Returns nothing for a file that cannot be opened. Its decoding reports the cause.</summary>
    byte[] ReadStart()
    {
        var start = new byte[8];
        try
        {
            using var file = File.OpenRead(path);
            file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
            return start;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    SegmentFile Saved => field ??= new(path);

    /// <summary>Returns null for a plain file, and for one that Primacy has compressed.</summary>
    MemoryStream? Unpack()
    {
        using var file = File.OpenRead(path);
        return FindCompression(ReadStart()) switch
        {
            null => null,
            "gzip" => ReadAll(new GZipStream(file, CompressionMode.Decompress)),
            "zstd" => ReadAll(new DecompressionStream(file)),
            var program => Run(program),
        };
    }

    MemoryStream ReadAll(Stream source)
    {
        using var packed = source;
        var plain = new MemoryStream();
        try
        {
            packed.CopyTo(plain);
        }
        catch (Exception fault) when (fault is InvalidDataException or ZstdException or EndOfStreamException)
        {
            // Each record has a checksum, and the decoder reports where the WAL breaks off.
            _hasFailed = true;
        }
        return plain;
    }

    MemoryStream Run(string program)
    {
        try
        {
            var start = new ProcessStartInfo(ProgramCall.Locate(program), ["-dcq", Path.GetFullPath(path)])
            {
                RedirectStandardOutput = true,
            };
            using var process = Process.Start(start)!;
            var plain = ReadAll(process.StandardOutput.BaseStream);
            process.WaitForExit();
            _hasFailed |= process.ExitCode != 0;
            return plain;
        }
        catch (Exception fault) when (fault is Win32Exception or ProgramStartException)
        {
            throw new RecoveryException(
                $"{path} is compressed by {program}. Install that program, or unpack the files"
            );
        }
    }
}
