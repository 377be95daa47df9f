using System.Globalization;
using Primacy.Export.RowComparison;
using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

/// <summary>
/// Reads damaged WAL. The seeds are fixed; PRIMACY_FUZZ_SEED and PRIMACY_FUZZ_COUNT select others.
/// </summary>
public sealed class WalFuzzTests
{
    /// <summary>The records are damaged before their checksum is computed, so that they reach all parsers.</summary>
    [Fact]
    public void Parsers_DamagedRecords_DoNotThrowAndAgree()
    {
        var (rows, unreadable) = (0L, 0L);
        ForEachSeed(fuzzer =>
        {
            var (wal, written) = fuzzer.Write(damagesRecords: true);
            var (reader, counter) = (new WalReader(wal.Start), new TransactionCounter(wal.Start));
            var changes = new BranchChanges(wal.Start, wal.Start, sizeMax: 1000);
            WalReaderExtensions.Feed(reader, wal.Bytes);
            foreach (var lsn in written)
            {
                Assert.Equal((WalReadResult.Record, lsn), (reader.Read(), reader.Current.Lsn));
                var fast = WalRecordContent.Of(reader.Current);
                var general = WalRecordContent.OfAnyLayout(reader.Current);
                Assert.True(
                    (fast.First, fast.Second) == (general.First, general.Second)
                        && fast.Main.SequenceEqual(general.Main)
                );
                counter.Add(reader.Current);
            }
            reader = new WalReader(wal.Start);
            WalReaderExtensions.Feed(reader, wal.Bytes);
            changes.AddAll(reader);
            Assert.InRange(changes.Commits, 0, counter.Counts.Commits);
            rows += changes.Files.Values.Sum(file => file.Rows.ChangedRows.Count());
            unreadable += changes.UnreadableRecords;
        });
        Assert.True(rows > 0 && unreadable > 0, "The seeds did not produce both valid and invalid row changes.");
    }

    [Fact]
    public void Reader_DamagedPages_ReturnsOnlyConsecutiveWrittenRecords() =>
        ForEachSeed(fuzzer =>
        {
            var (wal, _) = fuzzer.Write(damagesRecords: false);
            var written = WalReaderExtensions.All(new WalReader(wal.Start), wal.Bytes, int.MaxValue);
            var damaged = fuzzer.DamagePages(wal.Bytes);
            var (whole, inPieces) = (new WalReader(wal.Start), new WalReader(wal.Start));

            var found = WalReaderExtensions.All(whole, damaged, int.MaxValue);

            Assert.True(
                found.SequenceEqual(written.SkipWhile(record => record != found.FirstOrDefault()).Take(found.Count))
            );
            Assert.True(found.SequenceEqual(WalReaderExtensions.All(inPieces, damaged, fuzzer.NextPieceBytes())));
            Assert.Equal(whole.Error, inPieces.Error);
        });

    [Fact]
    public void Changes_DamagedPages_EndWhereTheReaderEnds() =>
        ForEachSeed(fuzzer =>
        {
            var (wal, _) = fuzzer.Write(damagesRecords: false);
            var damaged = fuzzer.DamagePages(wal.Bytes);
            var (byRecord, byPage) = (new WalReader(wal.Start), new WalReader(wal.Start));
            var records = WalReaderExtensions.All(byRecord, damaged, int.MaxValue);
            var changes = new BranchChanges(wal.Start, wal.Start, int.MaxValue);

            foreach (var piece in damaged.Chunk(fuzzer.NextPieceBytes()))
            {
                WalReaderExtensions.Feed(byPage, piece);
                changes.AddAll(byPage);
            }

            Assert.Equal(records is [.., var last] ? last.End : wal.Start, changes.To);
            Assert.Equal(byRecord.Error, byPage.Error);
        });

    internal static void ForEachSeed(Action<WalFuzzer> check)
    {
        foreach (var seed in Enumerable.Range(Setting("PRIMACY_FUZZ_SEED", 1), Setting("PRIMACY_FUZZ_COUNT", 1000)))
        {
            if (Record.Exception(() => check(new WalFuzzer(new Random(seed)))) is { } fault)
                Assert.Fail($"PRIMACY_FUZZ_SEED={seed}: {fault}");
        }
    }

    static int Setting(string name, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(name), CultureInfo.InvariantCulture, out var value)
            ? value
            : otherwise;
}

/// <summary>Writes random records of the kinds that Primacy parses, in the format of a random version.</summary>
sealed class WalFuzzer(Random random)
{
    const int Records = 100;

    readonly WalFormat _format = WalFormat.All[random.Next(WalFormat.All.Count)];

    /// <summary>The data with which blocks begin.</summary>
    public byte[] Row { get; set; } = [];

    public (WalBuilder Wal, List<Lsn> Records) Write(bool damagesRecords)
    {
        var wal = new WalBuilder(
            3 * WalBuilder.SegmentBytes - (ulong)(random.Next(3) * WalBuilder.PageBytes),
            _format.Magic
        );
        var records = new List<Lsn>();
        for (var i = 0; i < Records; i++)
        {
            var (owner, operation, content) = NextRecord();
            while (damagesRecords && content.Length > 0 && random.Next(4) == 0)
                content = Damage(content, random.Next(Math.Min(content.Length, 60)));
            if (random.Next(2 * Records) == 0)
                wal.CutOff(WalBuilder.PageBytes);
            records.Add(wal.AddRaw(owner, (byte)operation, NextTransaction(), content));
        }
        return (wal, records);
    }

    /// <summary>Half of the damage is in page headers, which have no checksum.</summary>
    public byte[] DamagePages(byte[] wal)
    {
        var at = random.Next(wal.Length);
        return Damage(wal, Pick(at, at - at % WalBuilder.PageBytes + at % WalPageHeader.LongBytes) % wal.Length);
    }

    /// <summary>Damages one or more places.</summary>
    public byte[] Damage(byte[] value)
    {
        do value = Damage(value, random.Next(value.Length));
        while (value.Length > 0 && random.Next(2) == 0);
        return value;
    }

    public int NextPieceBytes() => 1 + random.Next(Pick(100, 10_000));

    (ResourceManager Owner, int Operation, byte[] Content) NextRecord() =>
        random.Next(10) switch
        {
            < 4 => (ResourceManager.Heap, random.Next(16) << 4, WithBlocks(SmallNumbers(7))),
            4 => (ResourceManager.Heap2, Pick(0x50, 0xD0), WithBlocks(SmallNumbers(6))),
            5 or 6 => (ResourceManager.Transaction, Pick(0x80, 0x80, 0x00, 0xA0, 0xB0, 0xC0), NextTransactionEnd()),
            7 => (ResourceManager.Storage, Pick(0x10, 0x20), NextFileOperation()),
            8 => (ResourceManager.Xlog, Pick(0x00, 0x10, 0x90, 0xB0), WithBlocks(SmallNumbers(random.Next(150)))),
            _ => (
                Pick(ResourceManager.Standby, (ResourceManager)random.Next(1, 256)),
                0x10,
                WithBlocks(SmallNumbers(12))
            ),
        };

    byte[] NextFileOperation() =>
        WalRecordBuilder.MainData([
            .. Pick<uint[]>([1663, 5, NextRelation(), 0], [0, 1663, 5, NextRelation()])
                .SelectMany(BitConverter.GetBytes),
        ]);

    byte[] NextTransactionEnd() =>
        WalRecordBuilder.MainData(
            new TransactionEndBuilder
            {
                Microseconds = Pick(0, long.MinValue, random.NextInt64()),
                NamesDatabase = Pick(true, false),
                Subtransactions = Pick<uint[]>([], [NextTransaction(), NextTransaction()]),
                Files = random.Next(2),
                Statistics = random.Next(2),
                Invalidations = Pick(0, 1, 20),
                Prepared = Pick<uint?>(null, NextTransaction()),
            }.ToBytes(_format.Major)
        );

    byte[] WithBlocks(byte[] main)
    {
        var (headers, data) = (new List<byte>(), 0);
        foreach (var id in Enumerable.Range(0, Pick(0, 1, 1, 1, 2, 3)))
        {
            var (bytes, image) = (random.Next(50), random.Next(20) == 0 ? random.Next(WalBuilder.PageBytes) : 0);
            var isCompressed = Pick(true, false);
            var flags = (byte)(1 | (isCompressed ? _format.CompressionFlags : 0));
            headers.AddRange(
                WalRecordBuilder.Block(
                    id == 0 ? NextRelation() : null,
                    (byte)id,
                    (ushort)bytes,
                    image > 0 ? WalRecordBuilder.Image((ushort)image, flags, isCompressed) : null
                )
            );
            data += bytes + image;
        }
        headers.AddRange(Pick([], [], [], WalRecordBuilder.Origin, WalRecordBuilder.TopTransaction));
        return
        [
            .. headers,
            .. WalRecordBuilder.MainDataHeader(main.Length),
            .. Row.Concat(new byte[data]).Take(data),
            .. main,
        ];
    }

    byte[] Damage(byte[] bytes, int at)
    {
        var (before, after) = (bytes[..at], bytes[(at + 1)..]);
        return random.Next(6) switch
        {
            0 => [.. before, (byte)(bytes[at] ^ (1 << random.Next(8))), .. after],
            1 => [.. before, Pick<byte>(0, 1, 32, 33, 127, 128, 252, 253, 254, 255), .. after],
            2 => [.. before, 255, 255, 255, Pick<byte>(127, 255), .. after.Skip(3)],
            3 => [.. before, .. after],
            4 => [.. before, .. bytes[random.Next(bytes.Length)..]],
            _ => before,
        };
    }

    // Few different values, so that records concern the same rows, files and transactions.
    byte[] SmallNumbers(int count) =>
        [.. Enumerable.Range(0, 2 * count).Select(at => (byte)(at % 2 == 0 ? random.Next(5) : 0))];

    uint NextRelation() => Pick<uint>(16384, 16384, 16385, CatalogFiles.Relations);

    uint NextTransaction() => Pick<uint>(0, 10, 11, 12, uint.MaxValue);

    T Pick<T>(params ReadOnlySpan<T> choices) => choices[random.Next(choices.Length)];
}
