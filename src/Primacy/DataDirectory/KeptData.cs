using System.Buffers.Binary;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>The data that remains of a former primary after its standby has started.</summary>
internal sealed class KeptData(LocalServer local, RejoinWorkspace work, Action<string> report)
{
    /// <summary>The offset of the position in the header of a WAL page.</summary>
    const int PageAddressOffset = 8;

    string Copy => local.DataDirectory + work.Suffix;

    /// <summary>Names the common WAL that the server has not archived. No other server will do that.</summary>
    public void ReportUnarchived(RejoinMethod method, ulong segmentBytes)
    {
        var names = Directory
            .GetFiles(Path.Combine(local.WalDirectory, "archive_status"), "*.ready")
            .Select(path => Path.GetFileNameWithoutExtension(path))
            .Where(name =>
                WalSegmentWriter.ParseFileName(name, segmentBytes)?.Value + segmentBytes <= method.Fork.Value
            )
            .Order(StringComparer.Ordinal)
            .ToArray();
        if (names is [var first, ..])
            report(
                $"The archive lacks WAL from before the fork: {first}{(names is [_, .., var last] ? $" to {last}" : "")}. Archive "
                    + $"those files from {(method.Kind is RejoinKind.Follow ? "" : "the kept ")}pg_wal, or take a new backup."
            );
    }

    /// <summary>Deletes what only an undo needs, closes the workspace, and reports what is kept.</summary>
    public void Finish(bool isNoCopy)
    {
        if (Directory.Exists(Copy) && work.Journal.KeptWal is not null)
        {
            work.DeleteTree(work.Old);
            work.DeleteTree(work.Blocks);
        }
        else if (work.Journal.KeptWal is { } start && Directory.Exists(work.Old))
            DeleteCommonWal(new(start));
        else if (!isNoCopy && Directory.Exists(work.Old))
        {
            try
            {
                Directory.Move(work.Old, Copy);
            }
            catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
            {
                // The data directory is a volume of its own, so the old one stays in the workspace.
            }
        }
        work.Close();
        Report();
    }

    public void Report()
    {
        var rows = Directory.Exists(work.Root) ? Directory.GetDirectories(work.Root, "rows-??????") : [];
        foreach (var path in rows)
            report($"Kept: the changed rows, in {path}. 'primacy recover --from DIR' merges them.");
        var whole =
            Directory.Exists(Copy) ? Copy
            : work.Journal.KeptWal is null && Directory.Exists(work.Old) ? work.Old
            : null;
        if (whole is not null)
            report($"Kept: the old directory, as {whole}. 'primacy rescue' exports its rows.");
        else if (Directory.Exists(work.Old))
            report(
                $"Kept: the WAL since the last common checkpoint, overwritten blocks and unlogged tables, in {work.Root}. "
                    + "'primacy recover --from DIR' gets the rows from its old/pg_wal."
            );
        var linked = DirectoryCopy
            .LinkTargets(Copy)
            .Select(path => Path.GetFileName(path) is "old" ? Path.GetDirectoryName(path)! : path);
        if (work.ListDirectories().Append(Copy).Union(linked).Where(Directory.Exists).ToArray() is [_, ..] kept)
            report(
                $"When that is no longer needed, delete {string.Join(" and ", kept)}. Move what you need out of the data directory: backups skip it, and pg_rewind deletes it."
            );
    }

    /// <summary>
    /// Deletes the segments that are recycled, or from before the fork and not waiting for the archive.
    /// </summary>
    void DeleteCommonWal(Lsn start)
    {
        foreach (var file in new DirectoryInfo(Path.Combine(work.Old, DataFiles.Wal)).GetFiles())
        {
            if (
                WalSegmentWriter.ParseFileName(file.Name, (ulong)file.Length) is { } at
                && LocalServer.ReadPart(file.FullName, PageAddressOffset, sizeof(ulong)) is { } address
                && (
                    at.Value + (ulong)file.Length <= start.Value
                    || BinaryPrimitives.ReadUInt64LittleEndian(address) != at.Value
                )
                && !File.Exists(Path.Combine(file.DirectoryName!, "archive_status", $"{file.Name}.ready"))
            )
                file.Delete();
        }
    }
}
