using Primacy.Export.RowDecoding;
using Xunit;

namespace Primacy.Wal;

/// <summary>Decodes damaged rows and values, with the seeds of <see cref="WalFuzzTests"/>.</summary>
public sealed class WalFuzzRowTests
{
    /// <summary>A damaged length must not be allocated.</summary>
    const long AllocatedBytesMax = 16 << 20;

    const string Point = "000000000000F03F0000000000000040";

    static readonly StoredType Integer = new("int4out", 4, 4);
    static readonly StoredType Text = new("textout", -1, 4);

    readonly ValuePrinter _printer = new(
        new()
        {
            Elements = new() { [23] = Integer, [25] = Text },
            Bounds = new() { [1] = Integer },
            Composites = new() { [2] = new(3, [new("", Integer, false), new("", Text, false)]) },
            Encoding = new(new() { [0xA4A2] = "あ" }),
        },
        bytesMax: 1 << 20
    );

    /// <summary>The values are as rows store them, with their headers.</summary>
    [Theory]
    [InlineData("textout", -1, "09 616263", "abc")]
    [InlineData("textout", -1, "32000000 06000000 02 61 0201", "aaaaaa")]
    [InlineData("textout", -1, "3A000000 06000040 10 61 0100 10 62", "aaaaab")]
    [InlineData("textout", -1, "0112 08000000 04000000 01000000 02000000", "abab")]
    [InlineData("numeric_out", -1, "0F 8080 0100 8813", "1.5")]
    [InlineData("array_out", -1, "3B 01000000 00000000 17000000 02000000 01000000 07000000 08000000", """{"7","8"}""")]
    [InlineData(
        "jsonb_out",
        -1,
        "43 01000020 01000080 13000050 61000000 01000040 08000090 20000000 00800100",
        """{"a":[1]}"""
    )]
    [InlineData("tsvectorout", -1, "1F 01000000 03000000 6100 0100 02C0", "'a':2A")]
    [InlineData("inet_out", -1, "0F 0208 0A000000", "10.0.0.0/8")]
    [InlineData("varbit_out", -1, "0D 03000000 A0", "101")]
    [InlineData("date_out", 4, "01000000", "2000-01-02")]
    [InlineData("timestamptz_out", 8, "40420F0000000000", "2000-01-01 00:00:01+00")]
    [InlineData("timetz_out", 12, "40420F0000000000 100E0000", "00:00:01-01:00:00")]
    [InlineData("interval_out", 16, "40420F0000000000 02000000 03000000", "3 mons 2 days +00:00:01")]
    [InlineData("textout", -1, "09 61 A4A2", "aあ")]
    [InlineData("charout", 1, "E9", @"\351")]
    [InlineData("cash_out", 8, "FBFFFFFFFFFFFFFF", "-0.05")]
    [InlineData("macaddr_out", 6, "08002B010203", "08:00:2b:01:02:03")]
    [InlineData("path_out", -1, $"3B 01000000 01000000 00000000 {Point}", "((1,2))")]
    [InlineData("range_out", -1, "1D 01000000 07000000 09000000 02", """["7","9")""")]
    [InlineData(
        "multirange_out",
        -1,
        "33 01000000 02000000 04000000 0812 0000 07000000 09000000",
        """{(,"7"),["9",)}"""
    )]
    [InlineData("record_out", -1, "37 FFFFFFFF 02000000 FFFFFFFF0000 0200 0200 18 00 07000000 0561", """("7","a")""")]
    [InlineData("hstore:hstore_out", -1, "1D 01000080 01000080 01000040 61", "\"a\"=>NULL")]
    [InlineData("ltree:ltree_out", -1, "2B 0200 0000 0100 610000000000 0200 626300000000", "a.bc")]
    [InlineData("vector:vector_out", -1, "1B 0200 0000 0000803F 00000040", "[1,2]")]
    [InlineData("vector:halfvec_out", -1, "13 0200 0000 003C 0040", "[1,2]")]
    [InlineData("vector:sparsevec_out", -1, "2B 05000000 01000000 00000000 02000000 0000803F", "{3:1}/5")]
    [InlineData("postgis:LWGEOM_out", -1, $"3B 0010E6 40 01000000 01000000 {Point}", $"0101000020E6100000{Point}")]
    [InlineData(
        "postgis:LWGEOM_out",
        -1,
        $"5B 000000 40 06000000 01000000 03000000 01000000 01000000 00000000 {Point}",
        $"01060000000100000001030000000100000001000000{Point}"
    )]
    public void Printer_DamagedValue_NeitherThrowsNorAllocatesMuch(string output, int length, string hex, string text)
    {
        var stored = Convert.FromHexString(string.Concat(hex.Split(' ')));
        Assert.Equal(text, Print(stored));
        WalFuzzTests.ForEachSeed(fuzzer =>
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            Print(fuzzer.Damage(stored));
            Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, AllocatedBytesMax);
        });

        string? Print(byte[] value) =>
            _printer.PrintStored(new(output, length, 4), value, (_, _, chunk) => chunk < 2 ? [.. "ab"u8] : null);
    }

    [Fact]
    public void Decoder_DamagedRecords_PrintsOrNamesEveryChange()
    {
        var (printed, named) = (0, 0);
        var table = new StoredTable("shop", 16384, "public.t", StoredTableKind.Table, _printer)
        {
            IsReadable = true,
            Columns = { new("id", Integer, false), new("name", Text, false) },
        };
        WalFuzzTests.ForEachSeed(fuzzer =>
        {
            fuzzer.Row = [2, 0, 2, 8, 24, 0, 7, 0, 0, 0, 9, .. "abc"u8];
            var (wal, _) = fuzzer.Write(damagesRecords: true);
            var (reader, survey) = (new WalReader(wal.Start), new BranchSurvey(wal.Start, sizeMax: 20));
            var decoder = new RowDecoder((_, _) => true, (_, _) => null, bytesMax: 1 << 20);
            WalReaderExtensions.Feed(reader, wal.Bytes);
            while (reader.Read() is WalReadResult.Record)
            {
                survey.Add(reader.Current);
                survey.AddPages(reader.Current);
                new StandbyObstacles().Add(reader.Current);
                foreach (var change in decoder.Decode(reader.Current))
                {
                    var rows = new RowPrinter(new Dictionary<RelationFile, StoredTable> { [change.File] = table });
                    var row = rows.Print(change);
                    Assert.True(row is not null || rows.Gaps.Any() || rows.Notes.Any());
                    Assert.True(row is null || !rows.Gaps.Any());
                    new OmittedKeys().Add(table, change);
                    printed += row?.New is [(_, "7"), (_, "abc")] ? 1 : 0;
                    named += row is null ? 1 : 0;
                }
            }
        });
        Assert.True(printed > 0 && named > 0, "The seeds did not produce both valid and invalid rows.");
    }
}
