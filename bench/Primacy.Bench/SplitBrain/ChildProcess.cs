using System.Diagnostics;
using System.Globalization;
using Primacy.Peers;

namespace Primacy.Bench.SplitBrain;

/// <summary>A child process with measurement of CPU time and memory. It is killed on disposal.</summary>
internal sealed class ChildProcess : IDisposable
{
    readonly WatchedProcess _watched;

    public ChildProcess(
        string name,
        string program,
        IEnumerable<string> arguments,
        IReadOnlyDictionary<string, string> environment
    )
    {
        Name = name;
        var start = new ProcessStartInfo(program, arguments);
        foreach (var (key, value) in environment)
            start.Environment[key] = value;
        _watched = new(name, start);
    }

    public string Name { get; }

    /// <summary>User and system time since the start.</summary>
    public TimeSpan Cpu
    {
        get
        {
            ThrowIfGone();
            return CpuClock.Read(Process.Id);
        }
    }

    public int Threads
    {
        get
        {
            Process.Refresh();
            return Process.Threads.Count;
        }
    }

    public long ResidentBytes
    {
        get
        {
            Process.Refresh();
            return Process.WorkingSet64;
        }
    }

    /// <summary>Resident memory, with shared pages counted proportionally.</summary>
    public long ProportionalBytes => ReadMemory("Pss:");

    /// <summary>Resident memory without pages of files, which the kernel can reclaim.</summary>
    public long AnonymousBytes => ReadMemory("Anonymous:");

    Process Process => _watched.Process;

    long ReadMemory(string name) =>
        File.ReadLines(string.Create(CultureInfo.InvariantCulture, $"/proc/{Process.Id}/smaps_rollup"))
            .Where(line => line.StartsWith(name, StringComparison.Ordinal))
            .Sum(line => long.Parse(line[name.Length..^2], NumberStyles.Number, CultureInfo.InvariantCulture) * 1024);

    public void ThrowIfGone()
    {
        if (Process.HasExited)
            throw new InvalidOperationException($"{Name} has ended.");
    }

    public void Dispose() => _watched.Dispose();
}
