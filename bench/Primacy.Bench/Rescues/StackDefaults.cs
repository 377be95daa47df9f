using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>The settings by which the service of a stack repairs sooner than it does by default.</summary>
internal static class StackDefaults
{
    static readonly string[] Keys = ["keepFiringFor", "vetoTime", "routerTime", "maxLostTransactions"];

    /// <summary>Sets the service up, and restarts it without those settings.</summary>
    public static async Task StartWithDefaultsAsync(this PrimacyService service, StackHosts hosts)
    {
        await service.StartAsync();
        await service.KillAsync();
        var lines = hosts.Read(StackHosts.Monitor, "primacy.yaml").Split('\n');
        var others = lines.Where(line => !Keys.Contains(line.Split(':')[0].Trim()));
        hosts.Write(StackHosts.Monitor, "primacy.yaml", string.Join('\n', others));
        await service.LaunchAsync();
        await hosts.UntilAsync(() => service.HasSettledAsync("db1"), "Primacy reports db1 as the primary");
    }
}
