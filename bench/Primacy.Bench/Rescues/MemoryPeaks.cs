using System.Collections.Concurrent;
using System.Globalization;

namespace Primacy.Bench.Rescues;

/// <summary>Follows the peak resident memory of Primacy's commands that name a directory in their arguments.</summary>
internal sealed class MemoryPeaks : IDisposable
{
    readonly ConcurrentDictionary<string, long> _peaks = new()
    {
        ["watch"] = 0,
        ["recover"] = 0,
        ["rescue"] = 0,
    };
    readonly string _directory;
    readonly ITimer _timer;

    public MemoryPeaks(string directory)
    {
        _directory = directory;
        _timer = TimeProvider.System.CreateTimer(_ => Sample(), null, TimeSpan.Zero, TimeSpan.FromMilliseconds(200));
    }

    /// <summary>Returns the peak of each command in MiB; 0 if it has not run.</summary>
    public Dictionary<string, long> Read() => new(_peaks);

    public void Dispose() => _timer.Dispose();

    void Sample()
    {
        foreach (var process in Directory.GetDirectories("/proc").Where(path => char.IsAsciiDigit(path[^1])))
        {
            try
            {
                if (File.ReadAllText($"{process}/comm") is not "primacy\n")
                    continue;
                var words = File.ReadAllText($"{process}/cmdline").Split('\0');
                if (
                    words is [_, var command, ..]
                    && _peaks.TryGetValue(command, out var peak)
                    && words.Any(word => word.StartsWith(_directory, StringComparison.Ordinal))
                    && File.ReadLines($"{process}/status").FirstOrDefault(IsPeak)?.Split(' ') is [.., var size, "kB"]
                )
                    _peaks[command] = Math.Max(peak, long.Parse(size, CultureInfo.InvariantCulture) >> 10);
            }
            catch (IOException)
            {
                // The process has ended.
            }
        }

        static bool IsPeak(string line) => line.StartsWith("VmHWM:", StringComparison.Ordinal);
    }
}
