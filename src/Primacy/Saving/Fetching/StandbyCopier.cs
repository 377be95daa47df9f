using Primacy.Files;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Saving.Fetching;

/// <summary>
/// Copies the WAL of a standby that is ahead of its reverted primary, and stores it like a recording.
/// </summary>
internal sealed partial class StandbyCopier(
    IServerLookup lookup,
    SplitStore store,
    SegmentKeeper segments,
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
                LastSegment = segments.Find(target),
                Share = new(store, store.BytesMax / 2),
                Limits = new(() => false, () => 0),
            };
            var obstacle = await RecordAsync(recording, settings, deadline.Token);
            var result = obstacle is null ? JobResult.Done : new(JobOutcome.Unsaved, obstacle);
            var extent = obstacle ?? "The primary may have written more.";
            recording.End("incomplete", $"It was copied from the standby {standby.Id}. {extent}");
            if (
                recording.Directory is not { } files
                || BranchDirectory.ReadManifest(files) is not { } manifest
                || store.Entries.Any(other => HasAllOf(other, manifest, loss))
            )
                return result;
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
            return result;
        }
        finally
        {
            SplitStore.TryDelete(partial);
        }
    }

    /// <summary>Checks whether an earlier attempt has got as far.</summary>
    static bool HasAllOf(string entry, BranchManifest copy, Loss loss) =>
        BranchDirectory.ReadManifest(entry) is { } earlier
        && (earlier.Cluster, earlier.Standby, earlier.CurrentAt) == (copy.Cluster, copy.Instance, loss.Branch.SeenAt)
        && Lsn.Parse(earlier.HeldUpTo) >= Lsn.Parse(copy.HeldUpTo);

    /// <summary>
    /// Returns why the copy ends early; null if it does not. The source may not last, so a part stays.
    /// </summary>
    static async Task<string?> RecordAsync(WalRecording recording, ConnectionSettings settings, CancellationToken stop)
    {
        try
        {
            await recording.RecordAsync(settings, stop);
            while (await recording.TryRecordEarlierAsync(settings, stop)) { }
            return null;
        }
        catch (Exception fault) when (fault is BranchStorageException || ReplicationErrors.IsExpected(fault))
        {
            // The primary may have the WAL before the fork. Otherwise the export names the rows that this costs.
            return recording.IsSatisfied ? null : fault.Message;
        }
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: {Standby} is ahead of {Primary}, copied its WAL into {Directory}"
    )]
    partial void LogCopied(string cluster, InstanceId standby, InstanceId primary, string directory);
}
