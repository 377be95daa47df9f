namespace Primacy.Hooks;

/// <summary>A directory that the wrapper has written before a rewind.</summary>
internal sealed record KeptRescue(string Path)
{
    /// <summary>True if the rescue has shown that the server had no commit of its own.</summary>
    public bool HasNoCommits => File.Exists($"{Path}/exported") && !Directory.Exists($"{Path}/rows");

    public ulong Bytes =>
        (ulong)new DirectoryInfo(Path).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length);

    public static List<KeptRescue> List(ManagedMember member) =>
        Directory.Exists(member.KeptDirectory)
            ?
            [
                .. Directory
                    .GetDirectories(member.KeptDirectory, "rescue-*")
                    .Order(StringComparer.Ordinal)
                    .Select(path => new KeptRescue(path)),
            ]
            : [];
}
