using Primacy.Files;

namespace Primacy.Recovery;

/// <summary>Private directories for the rows of a recovery. A lock shows that they are in use.</summary>
/// <param name="volume">The directory to use instead of /tmp, which is small in a pod; null for /tmp.</param>
internal sealed class ScratchDirectory(string? volume) : IDisposable
{
    const string Prefix = "primacy-recover-";

    readonly List<(string Path, FileStream Lock)> _created = [];

    public string Create()
    {
        var path = Directory.Exists(volume) ? CreateIn(volume) : Directory.CreateTempSubdirectory(Prefix).FullName;
        _created.Add((path, OpenLock(path, FileMode.CreateNew)));
        var rows = Path.Combine(path, "rows");
        PrivateDirectory.Create(rows);
        return rows;
    }

    public void Clear()
    {
        foreach (var (path, held) in _created)
        {
            if (Directory.Exists(path))
                Directory.Delete(path, recursive: true);
            held.Dispose();
        }
        _created.Clear();
    }

    public void Dispose() => Clear();

    static string CreateIn(string parent)
    {
        Array.ForEach(Directory.GetDirectories(parent, $"{Prefix}*"), DeleteIfAbandoned);
        var path = Path.Combine(parent, $"{Prefix}{Guid.NewGuid():N}");
        PrivateDirectory.Create(path);
        return path;
    }

    /// <summary>Copies of killed runs must not add up: a pod that outgrows its emptyDir loses all of it.</summary>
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
