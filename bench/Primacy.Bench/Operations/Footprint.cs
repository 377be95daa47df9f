using Primacy.Bench.Rejoins;

namespace Primacy.Bench.Operations;

/// <summary>The resources that the service uses at one moment.</summary>
/// <param name="Sessions">The most sessions and slots that it has on one member.</param>
internal sealed record Footprint(int MemoryMiB, int DiskMiB, int OpenFiles, int Sessions)
{
    /// <summary>The first merge and the first decoding load code and buffers, once.</summary>
    const int MemoryAllowanceMiB = 32;

    /// <summary>The continuous recording keeps about four segments.</summary>
    const int DiskAllowanceMiB = 64;

    /// <summary>Libraries that are loaded on demand, and requests that are under way.</summary>
    const int FileAllowance = 10;

    public static string Limit =>
        $"the service grows by at most {MemoryAllowanceMiB} MiB of memory, {DiskAllowanceMiB} MiB on disk "
        + $"and {FileAllowance} open files";

    public static async Task<Footprint> MeasureAsync(Site site)
    {
        const string Sessions = """
            SELECT ((SELECT count(*) FROM pg_stat_activity WHERE usename ~ '^primacy')
                + (SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ '^primacy'))::text
            """;
        var output = await site.Systems.RunQuietlyAsync(
            Site.Watcher,
            """
            cd /proc/$(cat /run/primacy.pid)
            echo $(awk '/^RssAnon/ { print int($2 / 1024) }' status) $(du -sm /var/lib/primacy 2>/dev/null | cut -f1) $(ls fd | wc -l)
            """
        );
        var numbers = Array.ConvertAll(output.Split(' '), RejoinBench.Number);
        var sessions = await Task.WhenAll(site.Stack.Nodes.Select(node => site.Stack.QueryAsync(node, Sessions)));
        return new(numbers[0], numbers[1], numbers[2], sessions.Max(one => RejoinBench.Number(one[0])));
    }

    public IEnumerable<string> FindGrowthSince(Footprint first)
    {
        if (MemoryMiB > first.MemoryMiB + MemoryAllowanceMiB)
            yield return $"the memory has grown from {first.MemoryMiB} to {MemoryMiB} MiB";
        if (DiskMiB > first.DiskMiB + DiskAllowanceMiB)
            yield return $"the state directory has grown from {first.DiskMiB} to {DiskMiB} MiB";
        if (OpenFiles > first.OpenFiles + FileAllowance)
            yield return $"the open files have grown from {first.OpenFiles} to {OpenFiles}";
        if (Sessions > first.Sessions)
            yield return $"the sessions and slots on a member have grown from {first.Sessions} to {Sessions}";
    }

    public override string ToString() =>
        $"{MemoryMiB} MiB of memory, {DiskMiB} MiB on disk, {OpenFiles} open files, {Sessions} sessions";
}
