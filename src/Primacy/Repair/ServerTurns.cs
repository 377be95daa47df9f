using System.Collections.Concurrent;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Admits one change to a server at a time, whether it comes from its worker or from an operator.</summary>
internal sealed class ServerTurns
{
    readonly ConcurrentDictionary<(string Cluster, InstanceId Member), Limiter> _servers = new();

    public ValueTask<Permit> EnterAsync(RepairTarget server, CancellationToken cancellation) =>
        _servers
            .GetOrAdd((server.Cluster, server.Instance), _ => Limiter.Of(1, TimeProvider.System))
            .EnterAsync(cancellation);
}
