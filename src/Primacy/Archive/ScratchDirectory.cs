using Primacy.Files;
using Primacy.Saving.Copies;

namespace Primacy.Archive;

/// <summary>Private directories for the rows of a recovery. A lock shows that they are in use.</summary>
/// <param name="volume">The directory to use instead of /tmp, which is small in a pod; null for /tmp.</param>
internal sealed class ScratchDirectory(string? volume) : IDisposable
{
    /// <summary>The explanation for an operator who has to provide more space.</summary>
    public const string Location =
        "Temporary files go to TMPDIR, which is /tmp by default. In Primacy's pod, they go to its volume instead.";

    const string Prefix = "primacy-recover-";
    const string Rows = "rows";

    readonly string _parent = Directory.Exists(volume) ? volume : Path.GetTempPath();
    readonly List<(string Path, FileStream Lock)> _created = [];

    public string Create()
    {
        var path = Path.Combine(_parent, $"{Prefix}{Guid.NewGuid():N}");
        PrivateDirectory.Create(path);
        _created.Add((path, OpenLock(path, FileMode.CreateNew)));
        var rows = Path.Combine(path, Rows);
        PrivateDirectory.Create(rows);
        return rows;
    }

    public void Clear()
    {
        foreach (var (path, held) in _created)
        {
            // A restore_command may still be prefetching files there. The next recovery then deletes the rest.
            SplitStore.TryDelete(path);
            held.Dispose();
        }
        _created.Clear();
    }

    public void Dispose() => Clear();

    /// <summary>Deletes the rows that killed runs of this user have left.</summary>
    public void DeleteAbandoned()
    {
        if (!OperatingSystem.IsLinux() || !Directory.Exists(_parent))
            return;
        foreach (var path in Directory.GetDirectories(_parent, $"{Prefix}*", new EnumerationOptions()))
        {
            // Another user could plant links. A directory without rows may be about to get its lock.
            if (FileIdentity.IsOwn(path) && Directory.Exists(Path.Combine(path, Rows)))
                DeleteIfAbandoned(path);
        }
    }

    static void DeleteIfAbandoned(string path)
    {
        try
        {
            using var held = OpenLock(path, FileMode.Open);
            Directory.Delete(path, recursive: true);
        }
        catch (IOException)
        {
            // Another recovery is using it.
        }
    }

    static FileStream OpenLock(string directory, FileMode mode) =>
        new(Path.Combine(directory, "lock"), mode, FileAccess.Write, FileShare.None);
}
