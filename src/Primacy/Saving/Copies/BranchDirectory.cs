using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Copies;

/// <summary>
/// The directory of one recorded branch, accessible to its owner only because WAL contains user data. Existing files
/// are never overwritten: they may be the only copy of a branch.
/// </summary>
internal static class BranchDirectory
{
    const string ManifestCopy = "manifest.copy.json";
    const int NameLengthMax = 100;
    const int RecordingsMax = 100;

    static readonly BranchJson Json = new(
        new JsonSerializerOptions(BranchJson.Default.Options) { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
    );

    /// <summary>Creates branches/CLUSTER/INSTANCE-timeline-LSN, with -2 appended if that exists, and so on.</summary>
    public static string Create(string root, RepairTarget loser, Lsn fork)
    {
        var cluster = Path.Combine(root, Sanitize(loser.Cluster));
        var position = $"{fork.Value >> 32:X}_{(uint)fork.Value:X8}";
        var name = $"{Sanitize(loser.Instance.Name)}-{loser.Timeline}-{position}";
        PrivateDirectory.Create(cluster);
        for (var number = 1; number <= RecordingsMax; number++)
        {
            var path = Path.Combine(cluster, number == 1 ? name : $"{name}-{number}");
            if (Directory.Exists(path))
                continue;
            PrivateDirectory.Create(path);
            DurableFile.SyncDirectory(cluster);
            return path;
        }
        throw new IOException(
            $"{cluster} already contains {RecordingsMax} saved copies of {name}: delete those no longer needed."
        );
    }

    /// <summary>Writes the manifest twice, so that damage to this small file does not cost all WAL.</summary>
    public static void WriteManifest(string directory, BranchManifest manifest)
    {
        var content = JsonSerializer.SerializeToUtf8Bytes(manifest, Json.BranchManifest);
        DurableFile.Write(Path.Combine(directory, ManifestCopy), content);
        DurableFile.Write(Path.Combine(directory, BranchManifest.FileName), content);
    }

    /// <summary>Returns the manifest in a directory; null if it is missing, or broken together with its copy.</summary>
    public static BranchManifest? ReadManifest(string directory) =>
        Path.Combine(directory, BranchManifest.FileName) is var path && File.Exists(path)
            ? ReadFile(path) ?? ReadFile(Path.Combine(directory, ManifestCopy))
            : null;

    static BranchManifest? ReadFile(string path)
    {
        try
        {
            var content = File.ReadAllBytes(path);
            var manifest = JsonSerializer.Deserialize(content, Json.BranchManifest);
            return manifest?.IsValid() is true ? manifest : null;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }

    /// <summary>Returns the history of a recording; null if its file is missing or broken.</summary>
    public static Lineage? ReadLineage(string directory, TimelineId timeline)
    {
        try
        {
            var file = Path.Combine(directory, HistoryFile.NameOf(timeline));
            if (timeline.Value == 1)
                return new(timeline, []);
            return HistoryFile.Read(File.ReadAllText(file)) is { } switches ? Lineage.Of(timeline, switches) : null;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Updates the manifests of recordings that were in progress when the last process ended.</summary>
    public static void CloseInterrupted(string root, DateTimeOffset now)
    {
        if (!Directory.Exists(root))
            return;
        foreach (var file in Directory.EnumerateFiles(root, BranchManifest.FileName, SearchOption.AllDirectories))
        {
            try
            {
                Close(Path.GetDirectoryName(file)!, "Primacy was stopped while it saved the WAL.", now);
            }
            // The recording itself is intact, and a broken manifest must not prevent the start.
            catch (Exception fault) when (fault is IOException or UnauthorizedAccessException) { }
        }
    }

    /// <summary>Ends the manifest of a recording that could not do that itself.</summary>
    public static void Close(string directory, string reason, DateTimeOffset now)
    {
        if (ReadManifest(directory) is not { State: BranchManifest.Recording } manifest)
            return;
        var why = $"{reason} The files may contain more than is stated here.";
        WriteManifest(directory, manifest with { WrittenAt = now, State = "incomplete", Why = why });
    }

    /// <summary>Replaces characters that are not safe in a path.</summary>
    public static string Sanitize(string name)
    {
        var safe = name.Select(one => char.IsAsciiLetterOrDigit(one) || one is '-' or '_' or '.' ? one : '_');
        var sanitized = string.Concat(safe.Take(NameLengthMax));
        return sanitized is [] or ['.', ..] ? $"_{sanitized}" : sanitized;
    }
}

/// <summary>The local disk cannot store a branch.</summary>
internal sealed class BranchStorageException(string message, Exception? cause = null) : Exception(message, cause)
{
    /// <summary>Runs a disk operation and converts its errors.</summary>
    public static T Wrap<T>(string directory, Func<T> act)
    {
        try
        {
            return act();
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            throw new BranchStorageException($"{directory} cannot be written: {fault.Message}", fault);
        }
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(BranchManifest))]
[JsonSerializable(typeof(ExportSummary))]
internal sealed partial class BranchJson : JsonSerializerContext;

/// <summary>Describes a recorded branch in a file next to its WAL, for people and scripts.</summary>
internal sealed record BranchManifest
{
    public const string FileName = "manifest.json";

    /// <summary>The state of a recording in progress.</summary>
    public const string Recording = "recording";

    /// <summary>The state of a recording that has ended with the shutdown of its server.</summary>
    public const string Complete = "complete";

    public const string RecordingReason = "The server is still streaming.";

    public const string CompleteReason = "The server shut down after sending all of its WAL.";

    public required string Cluster { get; init; }

    public required string Instance { get; init; }

    public required string SystemIdentifier { get; init; }

    /// <summary>Start time of the postmaster that wrote the branch.</summary>
    public required DateTimeOffset ServerStartedAt { get; init; }

    /// <summary>The timeline of the branch.</summary>
    public required uint Timeline { get; init; }

    /// <summary>The position where the branches diverge.</summary>
    public required string Fork { get; init; }

    /// <summary>Start of the recording, which is the start of a segment.</summary>
    public required string From { get; init; }

    /// <summary>Durable end of the recording when this file was written; the segments may contain more.</summary>
    public required string HeldUpTo { get; init; }

    public required ulong SegmentBytes { get; init; }

    public required DateTimeOffset BeganAt { get; init; }

    public required DateTimeOffset WrittenAt { get; init; }

    /// <summary>"recording", "complete", "blocked" or "incomplete".</summary>
    public required string State { get; init; }

    /// <summary>The reason for the state, as a sentence.</summary>
    public required string Why { get; init; }

    /// <summary>True if this is not the only copy: the server was kept, or all of its rows were exported.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Spare { get; init; }

    /// <summary>True if <see cref="Fork"/> is only the position from which on WAL was at risk.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool ForkUnknown { get; init; }

    /// <summary>True if it was recorded without a split, because a member lacked it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Precaution { get; init; }

    /// <summary>The position after which it has no commit; null until it was read.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? LastCommit { get; init; }

    /// <inheritdoc cref="SavedCopy.IntactFrom"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? IntactFrom { get; init; }

    /// <summary>The fork for which its export was last derived; null if unknown.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? DecodedFor { get; init; }

    /// <summary>The place of the WAL before a fetched branch; null if it is not needed.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public MemberPlace? EarlierWal { get; init; }

    /// <summary>The last revert that its postmaster had outlasted when it began; null if there was none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public DateTimeOffset? AfterRevert { get; init; }

    /// <summary>For fetched WAL, the last answer of its primary; null for a recording.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public DateTimeOffset? CurrentAt { get; init; }

    /// <inheritdoc cref="StoredRecording.Standby"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public string? Standby { get; init; }

    /// <inheritdoc cref="SavedCopy.Comparison"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public SavedComparison? Comparison { get; init; }

    public bool IsValid() =>
        SegmentBytes > 0
        && ulong.TryParse(SystemIdentifier, CultureInfo.InvariantCulture, out _)
        && Array.TrueForAll(
            [
                Fork,
                From,
                HeldUpTo,
                LastCommit ?? From,
                IntactFrom ?? From,
                DecodedFor ?? From,
                Comparison?.Fork ?? From,
            ],
            one => Lsn.TryParse(one, out _)
        );

    public RecordingState StateIn(string directory) =>
        State is Recording ? RecordingState.Streaming
        : Spare ? RecordingState.Spare
        : Directory.Exists(Path.Combine(directory, SplitStore.DecodedRows)) ? RecordingState.Decoded
        : LastCommit is null ? RecordingState.Ended
        : RecordingState.Surveyed;

    /// <summary>Checks for the same postmaster, without a revert between the two recordings.</summary>
    public bool IsOfSameBranch(BranchManifest other) =>
        (Instance, ServerStartedAt) == (other.Instance, other.ServerStartedAt)
        && AfterRevert.MayBeAtMost(other.BeganAt)
        && other.AfterRevert.MayBeAtMost(BeganAt);
}

/// <inheritdoc cref="RevertComparison"/>
internal sealed record SavedComparison(string? Fork, bool Contained = false);

/// <summary>A directory of a member, whose path follows the name of its data directory.</summary>
internal sealed record MemberPlace(string Member, string Place);
