using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;
using MemoryMarshal = System.Runtime.InteropServices.MemoryMarshal;

namespace Primacy.Wal;

/// <summary>The CRC-32C checksum of WAL records, hardware-accelerated where possible.</summary>
/// <remarks>
/// Compiled ahead of time for any x86-64 processor, <see cref="BitOperations"/> checks for the instruction at every
/// word, which doubles the time. So the loops check once.
/// </remarks>
internal static class Crc32C
{
    public const uint Seed = uint.MaxValue;

    /// <summary>The seed, extended by 0 to 7 zero bytes.</summary>
    static ReadOnlySpan<uint> SeedAfterZeros =>
        [0xFFFFFFFF, 0xAD82ACAE, 0x0E9E882D, 0x9F9B5C85, 0xB798B438, 0xBA8D89CA, 0xA8D58375, 0x44C19592];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint OfRecord(ReadOnlySpan<byte> record)
    {
        if (!Sse42.X64.IsSupported)
            return OfRecordOnAnyProcessor(record);
        // The words end with the record, so the first one overlaps the header. Those bytes are set to zero, which does
        // not change a checksum that starts with 0. The seed is added afterwards.
        var rest = record.Length & (sizeof(ulong) - 1);
        var words = MemoryMarshal.Cast<byte, ulong>(record[(WalRecord.HeaderBytes - sizeof(ulong) + rest)..]);
        var crc = Sse42.X64.Crc32(0, words[0] & ~(ulong.MaxValue >> (8 * rest))) ^ SeedAfterZeros[rest];
        foreach (var word in words[1..])
            crc = Sse42.X64.Crc32(crc, word);
        var header = record[..WalRecord.ChecksumOffset];
        crc = Sse42.X64.Crc32(crc, BinaryPrimitives.ReadUInt64LittleEndian(header));
        crc = Sse42.X64.Crc32(crc, BinaryPrimitives.ReadUInt64LittleEndian(header[8..]));
        return ~Sse42.Crc32((uint)crc, BinaryPrimitives.ReadUInt32LittleEndian(header[16..]));
    }

    /// <summary>Continues a checksum; the last result has to be passed to <see cref="Finish"/>.</summary>
    public static uint Extend(uint crc, ReadOnlySpan<byte> bytes)
    {
        var words = MemoryMarshal.Cast<byte, ulong>(bytes);
        if (Sse42.X64.IsSupported)
        {
            foreach (var word in words)
                crc = (uint)Sse42.X64.Crc32(crc, word);
        }
        else
        {
            foreach (var word in words)
                crc = BitOperations.Crc32C(crc, word);
        }
        foreach (var value in bytes[(words.Length * sizeof(ulong))..])
            crc = BitOperations.Crc32C(crc, value);
        return crc;
    }

    /// <summary>Adds the header of a record, up to its checksum.</summary>
    public static uint Finish(uint crc, ReadOnlySpan<byte> header) => ~Extend(crc, header[..WalRecord.ChecksumOffset]);

    [MethodImpl(MethodImplOptions.NoInlining)]
    static uint OfRecordOnAnyProcessor(ReadOnlySpan<byte> record) =>
        Finish(Extend(Seed, record[WalRecord.HeaderBytes..]), record);
}
