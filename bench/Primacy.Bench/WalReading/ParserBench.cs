using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Primacy.Export.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Bench.WalReading;

/// <summary>Reads the same segment files with pg_waldump and with Primacy, in turns.</summary>
/// <param name="waldump">The path of pg_waldump.</param>
/// <param name="files">Consecutive segments.</param>
/// <param name="start">The position of the first one.</param>
internal sealed partial class ParserBench(string waldump, string[] files, Lsn start)
{
    const int Rounds = 11;

    /// <summary>The size of the messages in which a server sends WAL.</summary>
    const int PieceBytes = 128 << 10;

    /// <summary>RUSAGE_CHILDREN.</summary>
    const int Children = -1;

    public void Run()
    {
        var (records, expected) = (ParseRecords(), RunWaldump());
        if (records != expected)
            throw new InvalidOperationException($"Primacy found {records} records, pg_waldump {expected}.");
        var before = GC.GetTotalMemory(forceFullCollection: true);
        var changes = FindRows();
        var kept = GC.GetTotalMemory(forceFullCollection: true) - before;
        var mebibytes = changes.To.BytesSince(start) >> 20;
        Console.WriteLine(
            $"{mebibytes} MiB, {records} records, {changes.Commits} transactions; "
                + $"{changes.Files.Values.Sum(file => file.Rows.Size)} row positions in {kept >> 20} MiB of memory"
        );
        (string Name, int Sides, Action Run)[] readers =
        [
            ("pg_waldump --stats", 1, () => RunWaldump()),
            ("the same, two at once", 2, () => Parallel.For(0, 2, _ => RunWaldump())),
            ("Primacy, parse records", 1, () => ParseRecords()),
            ("Primacy, find changed rows", 1, () => FindRows()),
            ("the same, two sides at once", 2, () => Parallel.For(0, 2, _ => FindRows())),
        ];
        var rounds = Enumerable
            .Range(0, Rounds)
            .Select(_ => Array.ConvertAll(readers, reader => Measure(reader.Run)))
            .ToArray();
        Console.WriteLine($"{$"median of {Rounds}", -28} {"MiB/s", 8} {"per core", 9} {"× pg_waldump", 13}");
        foreach (var (number, (name, sides, _)) in readers.Index())
        {
            var speed = Median(round => sides * (double)mebibytes / round[number].Elapsed);
            var perCore = Median(round => sides * (double)mebibytes / round[number].Processor);
            var ratio = Median(round => sides * round[0].Processor / round[number].Processor);
            Console.WriteLine($"{name, -28} {speed, 8:F0} {perCore, 9:F0} {ratio, 13:F2}");
        }

        double Median(Func<Seconds[], double> value) => rounds.Select(value).Order().ElementAt(Rounds / 2);
    }

    /// <summary>Returns the number of records.</summary>
    long RunWaldump()
    {
        using var process = Process.Start(
            new ProcessStartInfo(waldump, ["--stats", files[0], files[^1]]) { RedirectStandardOutput = true }
        )!;
        var words = process.StandardOutput.ReadToEnd().Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
        process.WaitForExit();
        return long.Parse(words[Array.LastIndexOf(words, "Total") + 1], CultureInfo.InvariantCulture);
    }

    /// <summary>Does the work of pg_waldump: verifies each record, parses its blocks, and adds up sizes.</summary>
    long ParseRecords()
    {
        var totals = new (long Records, long Bytes)[byte.MaxValue + 1];
        Read(reader =>
        {
            while (reader.Read() == WalReadResult.Record)
            {
                var record = reader.Current;
                var content = WalRecordContent.Of(record);
                ref var total = ref totals[(int)record.ResourceManager];
                total.Records++;
                total.Bytes += content.First.Bytes + content.Second.Bytes + content.Main.Length;
            }
        });
        return totals.Sum(total => total.Records);
    }

    BranchChanges FindRows()
    {
        var changes = new BranchChanges(start, start, int.MaxValue);
        Read(changes.AddAll);
        return changes;
    }

    void Read(Action<WalReader> consume)
    {
        var reader = new WalReader(start);
        foreach (var path in files)
        {
            using var file = File.OpenRead(path);
            while (file.Read(reader.GetMemory(PieceBytes).Span[..PieceBytes]) is var count and > 0)
            {
                reader.Advance(count);
                consume(reader);
            }
        }
        if (reader.Error is { } error)
            throw new InvalidDataException(error);
    }

    static Seconds Measure(Action run)
    {
        var (started, used) = (Stopwatch.GetTimestamp(), ReadProcessorSeconds());
        run();
        return new Seconds(Stopwatch.GetElapsedTime(started).TotalSeconds, ReadProcessorSeconds() - used);
    }

    /// <summary>Returns the processor time of this process and of its children that have ended.</summary>
    static double ReadProcessorSeconds()
    {
        Span<long> usage = stackalloc long[18];
        _ = GetUsage(Children, usage);
        return Environment.CpuUsage.TotalTime.TotalSeconds + usage[0] + usage[2] + (usage[1] + usage[3]) / 1e6;
    }

    [LibraryImport("libc", EntryPoint = "getrusage")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetUsage(int processes, Span<long> usage);

    readonly record struct Seconds(double Elapsed, double Processor);
}
