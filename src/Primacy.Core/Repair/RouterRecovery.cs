using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Follows a pgpool in a pod after a repair, until it serves clients or needs a restart.</summary>
/// <param name="Since">The first time at which the servers were whole and this pod existed.</param>
internal sealed record RouterRecovery(DateTimeOffset Since)
{
    /// <summary>pgpool rejects clients until DNS has the new pods, which a restart does not speed up.</summary>
    static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(45);

    /// <summary>Only some of its processes may be stuck, so a single login proves little.</summary>
    static readonly TimeSpan ServingMin = TimeSpan.FromSeconds(10);

    /// <summary>The time for a move through pcp, which is quicker than a restart.</summary>
    static readonly TimeSpan MoveMax = TimeSpan.FromSeconds(15);

    /// <summary>What is missing, as the end of a sentence that starts with the router; null if nothing is.</summary>
    public string? Missing { get; private init; }

    public bool NeedsRestart { get; private init; }

    DateTimeOffset? ServingSince { get; init; }

    /// <param name="source">The address in its reports.</param>
    /// <param name="isReady">True if its Service sends clients there.</param>
    public RouterRecovery Next(ClusterView view, string source, bool isReady, InstanceId keep)
    {
        var report = view.Evidence.ManagerReports.FirstOrDefault(one => one.Source == source && one.At > Since);
        if (report?.IsFresh(view.At) is not true)
        {
            // A pod that is ready serves clients, and may only reject Primacy.
            var isDead = report is { IsStuck: true } || (!isReady && view.At - Since > SilenceMax);
            return Lacking(report?.Error ?? "has not responded", isDead);
        }
        if (!view.IsNamedPrimary(report, keep))
            return Lacking(
                $"does not send writes to {keep}",
                needsRestart: !report.CanBeMoved || view.At - Since > MoveMax
            );
        // It may get stuck at the moment when that backend returns.
        if (report.MissesBackend)
            return Lacking("does not reach all of its backends yet");
        if (!isReady)
            return Lacking("is not ready");
        var servingSince = ServingSince ?? report.At;
        return new(Since)
        {
            ServingSince = servingSince,
            Missing = report.At - servingSince < ServingMin ? "has only just begun to serve clients" : null,
        };
    }

    RouterRecovery Lacking(string missing, bool needsRestart = false) =>
        new(Since) { Missing = missing, NeedsRestart = needsRestart };
}
