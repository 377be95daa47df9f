using Primacy.Files;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>Copies the abandoned WAL of a stopped server to where the service fetches it after the rejoin.</summary>
internal static class KeptWal
{
    /// <summary>Returns a sentence about the result. A failure does not affect the export of the rows.</summary>
    public static async Task<string> SaveAsync(LocalServer local, Lsn fork, CancellationToken cancellation)
    {
        var control = await local.ReadControlDataAsync(cancellation);
        var wal = new LocalWal(local, control);
        var last = wal.FindLastRecord(cancellation);
        // A repeated rescue finds its copy under this name.
        var directory = $"{local.DataDirectory}.rescue/rescue-{control.Timeline}-{last.Value:X}";
        try
        {
            if (!Directory.Exists(directory))
                Copy(
                    [.. Directory.GetFiles(local.WalDirectory, "*.history"), .. wal.ListBranch(fork, last)],
                    directory
                );
            return $"The WAL is kept in {directory}, from where the service fetches it after the rejoin.";
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return $"The WAL is not kept for the service: {fault.Message}";
        }
    }

    /// <summary>Uses at most half of the free space, because a rewind may need room on the same volume.</summary>
    static void Copy(List<string> files, string directory)
    {
        var partial = $"{directory}.partial";
        PrivateDirectory.Create($"{partial}/pg_wal");
        try
        {
            if (files.Sum(file => new FileInfo(file).Length) > new DriveInfo(partial).AvailableFreeSpace / 2)
                throw new IOException($"{Path.GetDirectoryName(directory)} has too little free space.");
            foreach (var file in files)
                File.Copy(file, $"{partial}/pg_wal/{Path.GetFileName(file)}", overwrite: true);
            DurableFile.SyncTree(partial);
            Directory.Move(partial, directory);
            DurableFile.SyncDirectory($"{directory}/..");
        }
        finally
        {
            if (Directory.Exists(partial))
                Directory.Delete(partial, recursive: true);
        }
    }
}
