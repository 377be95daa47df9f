using Primacy.Evidence;
using Primacy.Topology;

namespace Primacy.Saving.Copies;

/// <summary>
/// Finds the WAL of a postmaster, which is in several recordings after a restart of Primacy or a plan.
/// </summary>
internal static class RecordedSegments
{
    /// <summary>Returns the files by the position of their start.</summary>
    /// <param name="withPartial">True to include the last segment of a recording, which ends with zeros.</param>
    public static Dictionary<Lsn, string> Find(
        IEnumerable<string> recordings,
        InstanceId instance,
        WalServerInfo server,
        bool withPartial
    )
    {
        var segments = new Dictionary<Lsn, string>();
        try
        {
            var files =
                from directory in recordings
                let manifest = BranchDirectory.ReadManifest(directory)
                where
                    manifest is not null
                    && (manifest.Instance, manifest.SystemIdentifier, manifest.ServerStartedAt, manifest.Timeline)
                        == (instance.Name, server.System, server.StartedAt, server.Timeline?.Value)
                from file in Directory.GetFiles(directory)
                where withPartial || !SegmentFile.IsPartial(file)
                orderby SegmentFile.IsPartial(file), manifest.BeganAt descending
                select file;
            foreach (var file in files)
            {
                if (
                    WalSegmentWriter.FindStart(file, server.SegmentBytes) is { } start
                    && !segments.TryAdd(start, file)
                    && HasMore(file, segments[start])
                )
                    segments[start] = file;
            }
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // Other users than that of the service read from the servers only.
        }
        return segments;

        bool HasMore(string file, string other) =>
            SegmentFile.IsPartial(other)
            && MeasureWritten(file, server.SegmentBytes) > MeasureWritten(other, server.SegmentBytes);
    }

    /// <summary>Returns the files of each earlier postmaster on the same timeline, the newest one first.</summary>
    public static List<Dictionary<Lsn, string>> FindEarlier(
        IEnumerable<string> recordings,
        InstanceId instance,
        WalServerInfo server
    )
    {
        try
        {
            var earlier =
                from directory in recordings
                let manifest = BranchDirectory.ReadManifest(directory)
                where
                    manifest?.ServerStartedAt < server.StartedAt
                    && (manifest.Instance, manifest.SystemIdentifier, manifest.Timeline)
                        == (instance.Name, server.System, server.Timeline?.Value)
                orderby manifest.BeganAt descending
                group (Directory: directory, Manifest: manifest) by manifest.ServerStartedAt into postmaster
                let newest = postmaster.First().Manifest
                select Find(
                    postmaster.Where(one => one.Manifest.IsOfSameBranch(newest)).Select(one => one.Directory),
                    instance,
                    server with
                    {
                        StartedAt = postmaster.Key,
                    },
                    withPartial: true
                );
            return [.. earlier];
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // Other users than that of the service read from the servers only.
            return [];
        }
    }

    /// <summary>Returns the directories that may continue a recording, in a state directory or in a download.</summary>
    public static IEnumerable<string> ListNeighbours(string recording)
    {
        var parent = new DirectoryInfo(recording).Parent ?? new(recording);
        string[] ofPlans = parent switch
        {
            { Parent: { Name: "splits", Parent: { } state } } =>
            [
                Path.Combine(state.FullName, "branches", parent.Name),
            ],
            { Name: "splits", Parent: { } download } => [Path.Combine(download.FullName, "branches")],
            _ => [],
        };
        return ofPlans.Prepend(parent.FullName).SelectMany(SplitStore.List);
    }

    /// <summary>Returns the length of a segment up to its last byte that is not zero.</summary>
    public static ulong MeasureWritten(string path, ulong segmentBytes)
    {
        using var file = SegmentFile.Open(path);
        var piece = new byte[64 << 10];
        for (var offset = (long)segmentBytes - piece.Length; offset >= 0; offset -= piece.Length)
        {
            file.Position = offset;
            var written = piece.AsSpan(0, file.Read(piece)).LastIndexOfAnyExcept((byte)0) + 1;
            if (written > 0)
                return (ulong)(offset + written);
        }
        return 0;
    }
}
