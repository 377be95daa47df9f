using System.ComponentModel;
using System.Diagnostics;
using System.IO.Compression;
using System.Numerics;
using Primacy.Evidence;
using Primacy.Losses.Copies;
using Primacy.Programs;
using ZstdSharp;

namespace Primacy.Recovery;

/// <summary>A file of a WAL archive. Its first bytes show the compression, because Barman adds no suffix.</summary>
internal sealed class ArchivedFile(string path)
{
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
        if (_hasFailed || content.Length < 1 << 20 || !BitOperations.IsPow2(content.Length))
            return !Path.GetFileName(path).Contains(WalSegmentWriter.PartialSuffix, StringComparison.Ordinal);
        return WalSegmentWriter.ParseFileName(name, (ulong)content.Length) is { } start
            && SegmentDamage.HidesRecords(content, start);
    }

    /// <summary>Recognises the formats of OpenSSL, which pgBackRest writes, of age and of OpenPGP.</summary>
    public bool IsEncrypted()
    {
        const byte WalMagic = 0xD1;
        Span<byte> start = stackalloc byte[8];
        try
        {
            using var file = File.OpenRead(path);
            file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        }
        // Its decoding reports the cause.
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return false;
        }
        return start.SequenceEqual("Salted__"u8)
            || start.SequenceEqual("age-encr"u8)
            || start is [0x84 or 0x85 or 0xC1, not WalMagic, ..];
    }

    SegmentFile Saved => field ??= new(path);

    /// <summary>Returns null for a plain file, and for one that Primacy has compressed.</summary>
    MemoryStream? Unpack()
    {
        using var file = File.OpenRead(path);
        Span<byte> start = stackalloc byte[4];
        file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        file.Position = 0;
        return start switch
        {
            [0x1F, 0x8B, ..] => ReadAll(new GZipStream(file, CompressionMode.Decompress)),
            [0x28, 0xB5, 0x2F, 0xFD] => ReadAll(new DecompressionStream(file)),
            [0x04, 0x22, 0x4D, 0x18] => Run("lz4"),
            [0x42, 0x5A, 0x68, _] => Run("bzip2"),
            [0xFD, 0x37, 0x7A, 0x58] => Run("xz"),
            _ => null,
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
