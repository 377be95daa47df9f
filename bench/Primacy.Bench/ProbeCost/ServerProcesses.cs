using System.Globalization;
using Primacy.Bench.ScrapeCost;
using Primacy.Bench.SplitBrain;

namespace Primacy.Bench.ProbeCost;

/// <summary>Measures the processor time of PostgreSQL sessions.</summary>
internal sealed class ServerProcesses(ScrapedServers servers)
{
    const string MonitorSessions =
        "SELECT coalesce(string_agg(pid::text, ','), '') FROM pg_stat_activity WHERE usename ^@ ";

    const double TicksPerSecond = 100;

    /// <summary>Returns the process IDs of all sessions of Primacy's two roles.</summary>
    public async Task<int[]> SessionsAsync()
    {
        var lists = await servers.AskAllAsync($"{MonitorSessions}'{ScrapedServers.User}'");
        return [.. lists.SelectMany(list => list.Split(',', StringSplitOptions.RemoveEmptyEntries)).Select(Number)];
    }

    /// <summary>Returns the sessions that stay open, without those of a check that happens to run.</summary>
    public async Task<int[]> LastingSessionsAsync()
    {
        var earlier = await SessionsAsync();
        await Task.Delay(TimeSpan.FromSeconds(5), TimeProvider.System);
        return [.. earlier.Intersect(await SessionsAsync())];
    }

    public static TimeSpan CpuOf(IEnumerable<int> sessions) =>
        TimeSpan.FromTicks(sessions.Sum(session => CpuClock.Read(session).Ticks));

    /// <summary>Returns the process IDs of the postmasters.</summary>
    public async Task<int[]> PostmastersAsync() =>
        [.. (await servers.AskAllAsync(@"SELECT split_part(pg_read_file('postmaster.pid'), E'\n', 1)")).Select(Number)];

    /// <summary>Returns the processor time of processes and their ended children, such as short connections.</summary>
    public static TimeSpan ConnectionCpuOf(int[] postmasters) =>
        CpuOf(postmasters) + TimeSpan.FromSeconds(postmasters.Sum(ChildTicks) / TicksPerSecond);

    /// <summary>Returns cutime and cstime, see https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html.</summary>
    static double ChildTicks(int process)
    {
        var stat = File.ReadAllText($"/proc/{process}/stat");
        var fields = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
        return Number(fields[13]) + Number(fields[14]);
    }

    static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
