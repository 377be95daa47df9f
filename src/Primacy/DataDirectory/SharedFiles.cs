using Primacy.Files;

namespace Primacy.DataDirectory;

/// <summary>
/// Finds files that a stopped server shares with another one. A copy of a data directory keeps its links to tablespaces
/// and WAL, so replaying its WAL would damage the original, and reading it would return the rows of the original.
/// </summary>
internal sealed class SharedFiles
{
    const string Remedy =
        "Give this directory files of its own from the time when it was copied, or use the original directory";

    readonly string _data;

    /// <summary>The data directories that the last start and the configuration of the server name.</summary>
    readonly List<string> _origins;
    readonly List<string> _directories = [];
    readonly List<string> _symbolicLinks = [];
    readonly List<string> _hardLinks = [];
    readonly List<(string Path, string Target)> _newTablespaces = [];

    SharedFiles(string data, List<string> origins)
    {
        _data = data;
        _origins = origins;
        foreach (var (path, bytes) in DataFiles.List(data))
        {
            var full = Path.Combine(data, path);
            if (new FileInfo(full).LinkTarget is not null)
                _symbolicLinks.Add(path);
            else if (bytes is null)
                _directories.Add(path);
            else if (FileIdentity.HasHardLinks(full))
                _hardLinks.Add(path);
        }
    }

    bool IsOriginal => _origins.Exists(origin => IsSame(origin, _data));

    /// <summary>Lists the links of a stopped server. The lock file of a crash must not be removed before.</summary>
    public static async Task<SharedFiles> ReadAsync(LocalServer local, CancellationToken cancellation)
    {
        var origins = local.ListStartDirectories();
        if (origins is [] && Environment.GetEnvironmentVariable("PGDATA") is [_, ..] usual)
            origins.Add(usual);
        var configured = await local.ReadConfiguredDirectoryAsync(cancellation);
        if (configured != local.DataDirectory || local.HasConfigDirectory)
            origins.Add(configured);
        var files = new SharedFiles(local.DataDirectory, origins);
        if (!files.IsOriginal)
        {
            var wal = new LocalWal(local, await local.ReadControlDataAsync(cancellation));
            files._newTablespaces.AddRange(wal.FindNewTablespaces(cancellation));
        }
        return files;
    }

    /// <summary>Checks that neither the original directory nor a running server has any of the files.</summary>
    /// <exception cref="RejoinException">A file or directory is shared.</exception>
    public void RefuseKnownUsers()
    {
        // Clusters of different versions may share a tablespace, in which each has a directory.
        var paths = _symbolicLinks
            .Concat(_directories)
            .Concat(_hardLinks)
            .Where(path => Path.GetDirectoryName(path) is not "pg_tblspc")
            .ToList();
        foreach (var other in _origins.Union(LocalServer.ListUsedDirectories()).Where(one => !IsSame(one, _data)))
        {
            if (paths.Find(path => IsSame(Path.Combine(_data, path), Path.Combine(other, path))) is { } shared)
                throw new RejoinException($"{_data} shares {shared} with the server in {other}. {Remedy}");
        }
        // The replay of CREATE TABLESPACE replaces a link, even if that leads to a copy.
        foreach (var (path, target) in _newTablespaces)
        {
            if (!IsSame(Path.Combine(_data, path), target))
                throw new RejoinException(
                    $"the WAL of {_data} creates a tablespace in {target}, which another server may use. "
                        + "Use a host or container in which this directory and its tablespace have their original paths"
                );
        }
    }

    /// <summary>Checks that a replay cannot write through a link whose other users are unknown.</summary>
    /// <exception cref="RejoinException">The directory has such a link, and may be a copy.</exception>
    public void RefuseUnknownUsers()
    {
        if (_origins is [] && _symbolicLinks.Concat(_hardLinks).FirstOrDefault() is { } link)
            throw new RejoinException(
                $"{_data} may be a copy that shares {link} with another server. "
                    + "Set PGDATA to the directory in which the server last ran"
            );
        // The server's own directory may have hard links, as after pg_upgrade --link.
        if (_hardLinks is [var file, ..] && !IsOriginal)
            throw new RejoinException($"{_data} shares {file} with another directory, by a hard link. {Remedy}");
        // The original may be out of sight, as in another container that mounts the same volume.
        if (!IsOriginal && _symbolicLinks.Find(LeadsOutside) is { } outward)
            throw new RejoinException(
                $"{_data} is a copy of {_origins[0]}, and its link {outward} leads outside of it, to files that "
                    + $"another server may use. Put this copy's own files below {_data} and link to them there, "
                    + "or use the original directory"
            );
    }

    /// <summary>Lets the kernel resolve each "..", because any part of the target may be a link itself.</summary>
    bool LeadsOutside(string link)
    {
        var path = Path.Combine(_data, link);
        while (!IsSame(path, _data))
        {
            var parent = $"{path}/..";
            if (FileIdentity.Of(parent) is null || IsSame(parent, path))
                return true;
            path = parent;
        }
        return false;
    }

    static bool IsSame(string one, string other) =>
        FileIdentity.Of(one) is { } identity && identity == FileIdentity.Of(other);
}
