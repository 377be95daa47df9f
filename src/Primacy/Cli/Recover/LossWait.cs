using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Incidents;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Waits for the steps of the service that bring a loss or its rows, and prints what it waits for.</summary>
internal sealed class LossWait(CommandCall call, RecoveryDialog dialog, RecoveryService service)
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    static readonly TimeSpan WaitMax = TimeSpan.FromMinutes(2);
    static readonly TimeSpan FetchWaitMax = TimeSpan.FromMinutes(10);

    /// <summary>The step that has outlasted its limit; null if none has.</summary>
    AwaitedStep? _overdue;

    public async Task RunAsync()
    {
        var step = await ReadStepAsync();
        while (step is { } awaited)
        {
            var (text, limit) = (Describe(awaited), awaited is AwaitedStep.Fetch ? FetchWaitMax : WaitMax);
            // A fetch also stands for the first questions about a new loss, which take a moment.
            if (awaited is not AwaitedStep.Fetch)
                call.Report($"waiting up to {HumanReadable.Elapsed(limit)} {text}");
            step = await dialog.WaitAsync($"Waiting {text}", () => WaitForChangeAsync(awaited, limit));
            if (step != awaited)
                continue;
            _overdue = awaited;
            dialog.Warn($"stopped waiting {text}. Repeat this command later, because more rows may follow.");
            return;
        }
    }

    /// <summary>Fails if a loss may be about to open, which "no open loss" would hide.</summary>
    public void RequireSettled()
    {
        if (_overdue is AwaitedStep.Start or AwaitedStep.Ledger)
            throw new RecoveryException(
                $"it is not known yet whether {service.Cluster} has lost commits: see 'primacy status'"
            );
    }

    static string Describe(AwaitedStep step) =>
        step switch
        {
            AwaitedStep.Start => "for the service to connect to the members",
            AwaitedStep.Ledger => "for the end of the split or failover, which shows what is lost",
            AwaitedStep.Rejoin => "for the old primary to rejoin, so that Primacy can fetch its WAL",
            _ => "for Primacy to fetch and decode the lost WAL",
        };

    async Task<AwaitedStep?> WaitForChangeAsync(AwaitedStep awaited, TimeSpan limit)
    {
        var (started, isOver) = (call.Time.GetTimestamp(), false);
        while (call.Time.GetElapsedTime(started) < limit)
        {
            await Task.Delay(PollInterval, call.Time, call.Cancellation);
            var step = await ReadStepAsync();
            // The service needs a moment to begin the next step, so the end has to be read twice.
            if (step != awaited && (step is not null || isOver))
                return step;
            isOver = step is null;
        }
        return awaited;
    }

    async Task<AwaitedStep?> ReadStepAsync()
    {
        var word = (await service.ReadClusterAsync()).State?.Awaits;
        return Enum.TryParse<AwaitedStep>(word, ignoreCase: true, out var step) ? step : null;
    }
}
