using Primacy.Monitoring;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Saving.Fetching;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>
/// Carries out the jobs of <see cref="SavingStateMachine"/>. It decides nothing, and repeats nothing.
/// </summary>
internal sealed partial class SavingExecutor(
    WalRecorder recorder,
    WalRetainer retainer,
    SegmentKeeper segments,
    RevertVerifier reverts,
    RestartInspector restarts,
    EarlierCopySearch earlierCopies,
    WalFetcher fetcher,
    StandbyCopier standbys,
    RecordingSteps recordings,
    DivergenceMonitor divergences,
    LossEvidenceReader evidence,
    CopyCatalog catalog,
    ILogger<SavingExecutor> logger
)
{
    /// <param name="step">The step that has started the job.</param>
    /// <param name="cancellation">Stops this job.</param>
    /// <param name="stop">Stops the service.</param>
    public async Task<JobResult> RunAsync(
        SavingJob job,
        SavingStep step,
        ClusterSnapshot snapshot,
        CancellationToken cancellation,
        CancellationToken stop
    )
    {
        var (state, facts) = (step.State, step.Facts);
        var isRepeated = state.CountFailures(job) > 0;
        try
        {
            return job switch
            {
                SavingJob.Record(var target) => await recorder.RecordAsync(
                    target,
                    state.Streams[target].Need,
                    facts,
                    cancellation
                ),
                SavingJob.Retain(var member) => await retainer.HoldAsync(
                    facts.Site?.View ?? facts.View,
                    member,
                    isRepeated,
                    () => !cancellation.IsCancellationRequested,
                    stop
                ),
                SavingJob.KeepSegment keep => LogFirstFailure(
                    $"copying the last segment of {keep.Standby}",
                    await segments.KeepAsync(keep, facts.View, cancellation)
                ),
                SavingJob.Verify verify => LogFirstFailure(
                    $"checking {verify.Primary} for a revert",
                    await reverts.VerifyAsync(verify, facts, cancellation)
                ),
                SavingJob.Inspect(var standby, _) => LogFirstFailure(
                    $"checking {standby.Member} for a rewind",
                    await restarts.InspectAsync(standby, facts.View, cancellation)
                ),
                SavingJob.Search(var member) => LogFirstFailure(
                    $"searching {member} for WAL that its hook has saved",
                    await earlierCopies.SearchAsync(member, facts.View, cancellation)
                ),
                SavingJob.Fetch fetch => await FetchAsync(fetch, facts, isRepeated, cancellation),
                SavingJob.Advance advance => await recordings.AdvanceAsync(
                    advance,
                    facts,
                    state.IsLastAttempt(job),
                    cancellation
                ),
                SavingJob.ReadEvidence => await ReadEvidenceAsync(snapshot, cancellation),
                SavingJob.CheckRoom => divergences.HasRoom(snapshot.Cluster) ? JobResult.Done : new(JobOutcome.Failed),
                SavingJob.Export => await ExportAsync(snapshot.Cluster, cancellation),
                SavingJob.List => recordings.List(snapshot.Cluster),
                _ => throw new System.Diagnostics.UnreachableException(),
            };
        }
        catch (Exception) when (cancellation.IsCancellationRequested)
        {
            return new(JobOutcome.Interrupted);
        }
        // Whatever has failed, the loss is notified and stays open.
        catch (Exception fault)
        {
            logger.LogIfDefect("Reading the state of a loss", fault);
            LogFailed(fault.Message);
            return new(JobOutcome.Failed, fault.Message);
        }

        JobResult LogFirstFailure(string work, JobResult result)
        {
            if (result.Reason is { } reason && !isRepeated && !cancellation.IsCancellationRequested)
                LogPrecautionFailed(snapshot.Cluster, work, reason);
            return result;
        }
    }

    async Task<JobResult> ExportAsync(string cluster, CancellationToken cancellation)
    {
        await divergences.ExportAsync(cluster, cancellation);
        return JobResult.Done;
    }

    async Task<JobResult> ReadEvidenceAsync(ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        try
        {
            await evidence.ReadAsync(snapshot, cancellation);
        }
        finally
        {
            catalog.Synchronize(snapshot.Cluster);
        }
        return JobResult.Done;
    }

    async Task<JobResult> FetchAsync(
        SavingJob.Fetch job,
        SavingFacts facts,
        bool isRepeated,
        CancellationToken cancellation
    )
    {
        var (view, loss) = (facts.View, facts.Ledger.Losses.Last(one => BranchKey.Of(one) == job.Branch));
        var member = view.Members.First(one => one.Id == job.Member);
        var before = ListPaths();
        JobResult result;
        try
        {
            result =
                job.Kind is FetchKind.StandbyWal
                    ? await standbys.CopyAsync(loss, member, view, cancellation)
                    : await fetcher.FetchAsync(loss, member, view, cancellation);
        }
        // Whatever has failed, the WAL is still on the member.
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            logger.LogIfDefect("Fetching WAL", fault);
            result = new(JobOutcome.Failed, fault.Message);
        }
        if (result.Reason is { } reason && !isRepeated)
            LogUnread(view.Cluster, job.Member, reason);
        return result with { HasSaved = ListPaths().Except(before).Any() };

        List<string> ListPaths() => catalog.List(view.Cluster).ConvertAll(copy => copy.Path);
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Reading the state of a loss failed, will retry: {Reason}")]
    partial void LogFailed(string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "{Cluster}: {Work} failed, will retry: {Reason}")]
    partial void LogPrecautionFailed(string cluster, string work, string reason);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: fetching abandoned WAL from {Member} failed, will retry: {Reason}"
    )]
    partial void LogUnread(string cluster, InstanceId member, string reason);
}
