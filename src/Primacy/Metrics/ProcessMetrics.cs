using System.Diagnostics;
using Primacy.Metrics.Exposition;

namespace Primacy.Metrics;

/// <summary>
/// Exports metrics of the process itself, with Prometheus' standard names. See
/// https://prometheus.io/docs/instrumenting/writing_clientlibs/#process-metrics.
/// </summary>
internal static class ProcessMetrics
{
    /// <summary>Not /proc/self/fd, whose thousands of links would each be followed.</summary>
    const string OpenFiles = "/proc/self/fdinfo";

    static readonly double StartedAtSeconds = StartedAt();

    public static void Write(ExpositionWriter writer)
    {
        writer.Gauge("primacy_build_info", "Always 1; the labels have the version of Primacy and of the runtime.");
        writer.Sample(1, ("version", ProgramVersion.Full), ("runtime", Environment.Version.ToString()));
        if (!OperatingSystem.IsIOS() && !OperatingSystem.IsTvOS())
        {
            writer.Counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.");
            writer.Sample(Environment.CpuUsage.TotalTime.TotalSeconds);
        }
        writer.Gauge("process_resident_memory_bytes", "Resident memory size in bytes.");
        writer.Sample(Environment.WorkingSet);
        writer.Gauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.");
        writer.Sample(StartedAtSeconds);
        if (!Directory.Exists(OpenFiles))
            return;
        writer.Gauge("process_open_fds", "Number of open file descriptors.");
        writer.Sample(Directory.EnumerateFileSystemEntries(OpenFiles).Count());
    }

    static double StartedAt()
    {
        using var self = Process.GetCurrentProcess();
        return (self.StartTime.ToUniversalTime() - DateTime.UnixEpoch).TotalSeconds;
    }
}
