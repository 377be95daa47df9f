using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Losses.Recording;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving;
using Primacy.Topology;

namespace Primacy.Losses.Fetching;

/// <summary>Copies the WAL of a standby that is ahead of its reverted primary, and stores it like a recording.</summary>
internal sealed partial class StandbyCopier(
    IServerLookup lookup,
    SplitStore store,
    TimeProvider time,
    ILogger<StandbyCopier> logger
)
{
    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(30);

    public async Task<JobResult> CopyAsync(Loss loss, Member standby, ClusterView view, CancellationToken cancellation)
    {
        if (
            loss is not { Fork: { } fork, Timeline: { } timeline }
            || lookup.FindInstance(view.Cluster, standby.Id) is not { Connection: var settings }
        )
            return JobResult.Done;
        var target = RepairCaseFinder.TargetOnAnyTimeline(view, standby) with { Timeline = timeline };
        var name =
            $"{BranchDirectory.Sanitize(standby.Id.Name)}-{timeline}-copied-{time.GetUtcNow():yyyyMMdd-HHmmss-fff}";
        var directory = Path.Combine(store.GetDirectory(view.Cluster), name);
        var partial = directory + WalSegmentWriter.PartialSuffix;
        try
        {
            using var deadline = new Deadline(Timeout, time, cancellation);
            using var recording = new WalRecording(
                target,
                new(fork) { IsSplit = true, EndsWhenCurrent = true },
                partial,
                time
            )
            {
                IsDecoded = true,
                Share = new(store, store.Options.BytesMax / 2),
                Limits = new(() => false, () => 0),
            };
            var extent = await RecordAsync(recording, settings, deadline.Token);
            recording.End("incomplete", $"It was copied from the standby {standby.Id}. {extent}");
            if (recording.Directory is not { } files || BranchDirectory.ReadManifest(files) is not { } manifest)
                return new(JobOutcome.Failed, $"{standby.Id} has sent no WAL.");
            BranchDirectory.WriteManifest(
                files,
                manifest with
                {
                    Instance = loss.Instance.Name,
                    // With this time, it is not taken for a part of any recording.
                    ServerStartedAt = manifest.BeganAt,
                    CurrentAt = loss.Branch.SeenAt,
                    Standby = standby.Id.Name,
                }
            );
            Directory.Move(files, directory);
            DurableFile.SyncDirectory(store.GetDirectory(view.Cluster));
            LogCopied(view.Cluster, standby.Id, loss.Kept, directory);
            return JobResult.Done;
        }
        finally
        {
            SplitStore.TryDelete(partial);
        }
    }

    /// <summary>Returns a sentence about the end of the copy. What fits is kept, because the source may not last.</summary>
    static async Task<string> RecordAsync(WalRecording recording, ConnectionSettings settings, CancellationToken stop)
    {
        try
        {
            await recording.RecordAsync(settings, stop);
            while (await recording.TryRecordEarlierAsync(settings, stop)) { }
        }
        catch (Exception fault)
            when (recording.IsSatisfied && (fault is BranchStorageException || ReplicationErrors.IsExpected(fault)))
        {
            // The primary may have the WAL before the fork. Otherwise the export names the rows that this costs.
        }
        catch (BranchStorageException shortage) when (recording.Directory is not null)
        {
            return shortage.Message;
        }
        return "The primary may have written more.";
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: {Standby} is ahead of {Primary}, copied its WAL into {Directory}"
    )]
    partial void LogCopied(string cluster, InstanceId standby, InstanceId primary, string directory);
}
