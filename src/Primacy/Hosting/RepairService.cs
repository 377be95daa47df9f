using Primacy.Export.Reading;
using Primacy.Monitoring;
using Primacy.Repair.Automation;
using Primacy.Repair.Readiness;

namespace Primacy.Hosting;

/// <summary>Drives the workers of repairs and the checks of readiness.</summary>
internal sealed partial class RepairService(
    RepairWorkers workers,
    ReservedSessions reserved,
    SnapshotFeed feed,
    RepairReadinessMonitor readiness,
    TimeProvider time,
    ILogger<RepairService> logger
)
{
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        var refresh = Task.CompletedTask;
        while (!stoppingToken.IsCancellationRequested)
        {
            if (refresh.Exception is { } fault)
                LogFailed(fault);
            if (refresh.IsCompleted)
                refresh = readiness.RefreshAsync(stoppingToken);
            await workers.StepAsync(stoppingToken);
            reserved.ReleaseAllBut(IsPossiblyClosed, time);
        }
        await Task.WhenAll(refresh, workers.EndAsync()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    bool IsPossiblyClosed((string Host, int Port) address) =>
        feed
            .Newest.Values.SelectMany(snapshot => snapshot.View.Members)
            .Any(member =>
                (member.Instance.Host, member.Instance.Port) == address
                && member.State is null or { ClosedDatabases: not null }
            );

    [LoggerMessage(Level = LogLevel.Error, Message = "The check of readiness failed unexpectedly")]
    partial void LogFailed(Exception fault);
}
