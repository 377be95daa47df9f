namespace Primacy.Hooks;

/// <summary>A directory that the wrapper has written before a rewind.</summary>
internal sealed record KeptRescue(string Path)
{
    /// <summary>True if all rows are exported, so that the WAL is not their only copy.</summary>
    public bool IsExported => File.Exists($"{Path}/exported");

    /// <summary>The end of the rescue. One that has not begun its log counts from the creation of its files.</summary>
    public DateTimeOffset SavedAt =>
        File.Exists($"{Path}/log") ? File.GetLastWriteTimeUtc($"{Path}/log") : Directory.GetLastWriteTimeUtc(Path);

    /// <summary>True if the rescue has shown that the server had no commit of its own.</summary>
    public bool HasNoCommits => IsExported && !Directory.Exists($"{Path}/rows");

    public ulong Bytes =>
        (ulong)new DirectoryInfo(Path).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length);

    /// <summary>
    /// True for a link that was made by hand. With PRIMACY_RESCUE_DIR, the wrapper links a directory of the same name.
    /// </summary>
    public bool IsForeignLink =>
        new DirectoryInfo(Path) is { LinkTarget: not null } link
        && link.ResolveLinkTarget(returnFinalTarget: true)?.Name != link.Name;

    public static List<KeptRescue> List(ManagedMember member) => List(member.KeptDirectory);

    public static List<KeptRescue> List(string directory) =>
        Directory.Exists(directory)
            ?
            [
                .. Directory
                    .GetDirectories(directory, "rescue-*")
                    .Order(StringComparer.Ordinal)
                    .Select(path => new KeptRescue(path)),
            ]
            : [];
}
