using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Tests.Mechanisms;

/// <summary>The independent pgpool servers in front of a cluster.</summary>
internal sealed class PgpoolServers : IAsyncDisposable
{
    readonly List<PgpoolServer> _started = [];

    public PgpoolServer this[int index] => _started[index];

    public async Task<ManagerOptions> StartAsync(LabCluster lab, int count, bool detachesServers = false)
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        while (_started.Count < count)
            _started.Add(await PgpoolServer.StartAsync(lab, MonitoredCluster.Cancellation, detachesServers));
        return new ManagerOptions { Pgpools = [.. _started.Select(pgpool => Settings(pgpool, lab))] };
    }

    /// <summary>Checks whether a report comes from this pgpool and names this backend as the primary.</summary>
    public bool Names(ManagerReport report, int index, string node) =>
        report.Source == Address(index)
        && report.Members.Any(member => member.Name == node && member.Role is ServerRole.Primary);

    /// <summary>Returns the sentence in the evidence about the vote of a pgpool.</summary>
    public string DescribeVote(int index, string primary) =>
        $"pgpool ({Address(index)}) votes for {primary}: it names {primary}, without a quorum.";

    public async ValueTask DisposeAsync()
    {
        foreach (var pgpool in _started)
            await pgpool.DisposeAsync();
    }

    string Address(int index) => $"127.0.0.1:{_started[index].Port}";

    static ConnectionSettings Settings(PgpoolServer pgpool, LabCluster lab) =>
        new()
        {
            Host = "127.0.0.1",
            Port = pgpool.Port,
            User = LabCluster.MonitorRole,
            Password = lab.Password,
            SslMode = SslMode.Disable,
        };
}
