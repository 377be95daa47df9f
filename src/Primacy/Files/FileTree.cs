using System.IO.Enumeration;

namespace Primacy.Files;

/// <summary>Searches a directory that a person has named, which may be the root of a volume.</summary>
internal static class FileTree
{
    static readonly EnumerationOptions Options = new()
    {
        RecurseSubdirectories = true,
        IgnoreInaccessible = false,
        AttributesToSkip = FileAttributes.None,
    };

    /// <summary>Leaves out lost+found. Any other directory that cannot be read is an error.</summary>
    public static IEnumerable<FileInfo> Find(string directory, string pattern) =>
        new FileSystemEnumerable<FileInfo>(directory, (ref entry) => (FileInfo)entry.ToFileSystemInfo(), Options)
        {
            ShouldIncludePredicate = (ref entry) =>
                !entry.IsDirectory
                && FileSystemName.MatchesSimpleExpression(pattern, entry.FileName, ignoreCase: false),
            ShouldRecursePredicate = (ref entry) => entry.FileName is not "lost+found",
        };
}
