using System.Diagnostics;
using System.Globalization;

namespace Primacy.Bench.SplitBrain;

/// <summary>A child process with measurement of CPU time and memory. It is killed on disposal.</summary>
internal sealed class ChildProcess : IDisposable
{
    readonly Process _process;
    readonly Queue<string> _lastLines = new();

    public ChildProcess(
        string name,
        string program,
        IEnumerable<string> arguments,
        IReadOnlyDictionary<string, string> environment
    )
    {
        Name = name;
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var (key, value) in environment)
            start.Environment[key] = value;
        _process = Process.Start(start) ?? throw new InvalidOperationException($"{program} did not start.");
        _process.OutputDataReceived += (_, line) => Remember(line.Data);
        _process.ErrorDataReceived += (_, line) => Remember(line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public string Name { get; }

    /// <summary>User and system time since the start.</summary>
    public TimeSpan Cpu
    {
        get
        {
            ThrowIfGone();
            return CpuClock.Read(_process.Id);
        }
    }

    public int Threads
    {
        get
        {
            _process.Refresh();
            return _process.Threads.Count;
        }
    }

    public long ResidentBytes
    {
        get
        {
            _process.Refresh();
            return _process.WorkingSet64;
        }
    }

    /// <summary>Resident memory, with shared pages counted proportionally.</summary>
    public long ProportionalBytes => ReadMemory("Pss:");

    /// <summary>Resident memory without pages of files, which the kernel can reclaim.</summary>
    public long AnonymousBytes => ReadMemory("Anonymous:");

    long ReadMemory(string name) =>
        File.ReadLines(string.Create(CultureInfo.InvariantCulture, $"/proc/{_process.Id}/smaps_rollup"))
            .Where(line => line.StartsWith(name, StringComparison.Ordinal))
            .Sum(line => long.Parse(line[name.Length..^2], NumberStyles.Number, CultureInfo.InvariantCulture) * 1024);

    public void ThrowIfGone()
    {
        if (!_process.HasExited)
            return;
        lock (_lastLines)
        {
            var output = string.Join(Environment.NewLine, _lastLines);
            throw new InvalidOperationException(
                string.Create(CultureInfo.InvariantCulture, $"{Name} exited with {_process.ExitCode}:\n{output}")
            );
        }
    }

    public void Dispose()
    {
        if (!_process.HasExited)
            _process.Kill(entireProcessTree: true);
        // Without a limit, this also waits for the end of the output, which the current thread may have to read.
        _process.WaitForExit(TimeSpan.FromSeconds(30));
        _process.Dispose();
    }

    void Remember(string? line)
    {
        if (line is null)
            return;
        lock (_lastLines)
        {
            _lastLines.Enqueue(line);
            if (_lastLines.Count > 20)
                _lastLines.Dequeue();
        }
    }
}
