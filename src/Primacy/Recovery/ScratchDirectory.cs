using Primacy.Files;

namespace Primacy.Recovery;

/// <summary>Private directories for the rows of one recovery, which are deleted at its end.</summary>
/// <param name="volume">The directory to use instead of /tmp, which is small in a pod; null for /tmp.</param>
internal sealed class ScratchDirectory(string? volume, TimeProvider time) : IDisposable
{
    const string Prefix = "primacy-recover-";

    /// <summary>A process that was killed has left directories of this age.</summary>
    static readonly TimeSpan AbandonedAge = TimeSpan.FromDays(1);

    readonly List<string> _created = [];

    public string Create()
    {
        _created.Add(Directory.Exists(volume) ? CreateIn(volume) : Directory.CreateTempSubdirectory(Prefix).FullName);
        return _created[^1];
    }

    public void Dispose()
    {
        foreach (var path in _created.Where(Directory.Exists))
            Directory.Delete(path, recursive: true);
    }

    string CreateIn(string parent)
    {
        foreach (var old in new DirectoryInfo(parent).GetDirectories($"{Prefix}*"))
        {
            if (time.GetUtcNow() - old.LastWriteTimeUtc > AbandonedAge)
                old.Delete(recursive: true);
        }
        var path = Path.Combine(parent, $"{Prefix}{Guid.NewGuid():N}");
        PrivateDirectory.Create(path);
        return path;
    }
}
