using Primacy.Evidence;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>Runs <see cref="SavingJob.List"/> and <see cref="SavingJob.Advance"/>.</summary>
internal sealed partial class RecordingSteps(
    IServerLookup lookup,
    SplitStore store,
    CopyCatalog catalog,
    FindEarlierWal findEarlier,
    TimeProvider time,
    ILogger<RecordingSteps> logger
)
{
    public JobResult List(string cluster)
    {
        EquatableArray<StoredRecording> recordings =
        [
            .. from entry in SplitStore.List(store.GetDirectory(cluster))
            let manifest = BranchDirectory.ReadManifest(entry)
            where manifest?.Cluster == cluster
            select CopyCatalog.ReadRecording(entry, manifest),
        ];
        catalog.Synchronize(cluster);
        return JobResult.Done with { Recordings = recordings };
    }

    /// <param name="isLastAttempt">True to keep the result of a decoding that was interrupted.</param>
    public async Task<JobResult> AdvanceAsync(
        SavingJob.Advance job,
        SavingFacts facts,
        bool isLastAttempt,
        CancellationToken cancellation
    )
    {
        var path = job.Path;
        try
        {
            if (BranchDirectory.ReadManifest(path) is not { } manifest)
                return JobResult.Done;
            switch (job.Step)
            {
                case RecordingStep.Close:
                    BranchDirectory.Close(path, "The end of the saved WAL could not be written.", time.GetUtcNow());
                    break;
                case RecordingStep.Survey:
                    BranchDirectory.WriteManifest(path, new RecordingDecoder(path).Survey(cancellation));
                    break;
                case RecordingStep.Compare:
                    await CompareAsync(path, manifest, facts, cancellation);
                    break;
                case RecordingStep.Decode:
                    await DecodeAsync(path, manifest, facts, isLastAttempt, cancellation);
                    break;
                default:
                    Release(job, manifest);
                    break;
            }
            catalog.Obstacles.TryRemove(path, out _);
            return JobResult.Done;
        }
        // Whatever has failed, the WAL is still there.
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            logger.LogIfDefect("Decoding a recording", fault);
            catalog.Obstacles[path] = $"Its rows were not decoded: {fault.Message}";
            LogFailed(path, fault.Message);
            return new(JobOutcome.Failed, fault.Message);
        }
    }

    void Release(SavingJob.Advance job, BranchManifest manifest)
    {
        // The ledger gets the proof before the WAL goes.
        catalog.Synchronize(manifest.Cluster);
        if (job.Step is RecordingStep.MarkSpare)
        {
            BranchDirectory.WriteManifest(job.Path, manifest with { Spare = true });
            return;
        }
        store.Delete(job.Path);
        if (manifest.LastCommit is not null)
            LogEmpty(manifest.Cluster, manifest.Instance, manifest.HeldUpTo, manifest.Why);
    }

    (InstanceId Id, ConnectionSettings Settings) FindPrimary(SavedCopy wal, ClusterView view) =>
        CopyPolicy.FindNearestPrimary(wal.Lineage, view) is { } primary
        && lookup.FindInstance(view.Cluster, primary.Id) is { } instance
            ? (primary.Id, instance.Connection)
            : throw new IOException("the primary is no longer monitored");

    async Task CompareAsync(string path, BranchManifest manifest, SavingFacts facts, CancellationToken cancellation)
    {
        var wal = CopyCatalog.ReadWal(path, manifest);
        var bound = CopyPolicy.FindFork(wal, facts.Ledger.Losses, facts.View).GetValueOrDefault();
        var (id, settings) = FindPrimary(wal, facts.View);
        await using var primary = new ComparedServer(id, settings, BranchSource.Timeout, time);
        var comparison = await new RecordingDecoder(path).CompareAsync(primary, bound, store.Find, cancellation);
        BranchDirectory.WriteManifest(path, manifest with { Comparison = comparison });
    }

    async Task DecodeAsync(
        string path,
        BranchManifest manifest,
        SavingFacts facts,
        bool isLastAttempt,
        CancellationToken cancellation
    )
    {
        var (wal, target) = (CopyCatalog.ReadWal(path, manifest), Path.Combine(path, SplitStore.DecodedRows));
        var (primary, entries) = (FindPrimary(wal, facts.View), facts.Ledger.Losses);
        var fork = CopyPolicy.FindFork(wal, entries, facts.View);
        // The export for another fork goes, so the WAL is the only copy again.
        BranchDirectory.WriteManifest(path, manifest with { Spare = false });
        SplitStore.TryDelete(target);
        catalog.Synchronize(manifest.Cluster);
        var exporter = Exporter.OutsideBudget(target, store.Root, time) with { SpaceBytes = store.FindRoomToDecode() };
        var ofEntry = (
            CopyPolicy.FindRevert(wal, entries) ?? entries.LastOrDefault(one => one.Outcome is null && wal.IsOf(one))
        )?.Fork;
        await using var earlier = findEarlier(manifest, path);
        var decoder = new RecordingDecoder(path) { EarlierWal = earlier.TryReadIntoAsync };
        var source = decoder.ToSource(primary, ofEntry, time, cancellation);
        await exporter.ExportAsync(source, cancellation);
        if (
            (source.Branch.Interruption ?? earlier.Interruption) is { } interruption
            && ExportSummary.Read(target) is not { Sides: [{ Databases: not null }] }
            && !isLastAttempt
        )
        {
            SplitStore.TryDelete(target);
            catalog.Synchronize(manifest.Cluster);
            throw new IOException(interruption);
        }
        BranchDirectory.WriteManifest(path, manifest with { Spare = false, DecodedFor = fork?.ToString() });
        if (ExportSummary.Read(target) is { Sides: [{ Databases: not null }] })
            store.MarkExported(manifest);

        LogExported(manifest.Cluster, manifest.Instance, target);
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: the saved WAL of {Instance} has no lost commit up to {End}, and was deleted. {Reason}"
    )]
    partial void LogEmpty(string cluster, string instance, string end, string reason);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: the last changes of {Instance} are in {Directory}"
    )]
    partial void LogExported(string cluster, string instance, string directory);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Decoding the WAL in {Directory} failed, will retry: {Reason}")]
    partial void LogFailed(string directory, string reason);
}
