using Primacy.Files;

namespace Primacy.Evidence;

/// <summary>
/// A stored segment of WAL. While it is read, a recording may complete NAME.partial to NAME, and compress either of
/// them, which appends ".zst".
/// </summary>
internal sealed class SegmentFile(string path)
{
    public const string CompressedSuffix = ".zst";

    ZstdFrames? _frames;

    /// <summary>Returns the file name without the suffix of compression.</summary>
    public static string PlainName(string path) =>
        IsCompressed(path) ? Path.GetFileNameWithoutExtension(path) : Path.GetFileName(path);

    public static bool IsCompressed(string path) => Path.GetExtension(path) == CompressedSuffix;

    /// <summary>Checks for the last segment of a recording, which ends with zeros.</summary>
    public static bool IsPartial(string path) => Path.HasExtension(PlainName(path));

    /// <inheritdoc cref="Open()"/>
    public static Stream Open(string path) => new SegmentFile(path).Open();

    /// <summary>Replaces a plain segment by a compressed one. A crash leaves at least one of them.</summary>
    public static void Compress(string path)
    {
        var temporary = $"{path}{CompressedSuffix}.new";
        try
        {
            using (var plain = OpenShared(path))
            using (var compressed = PrivateFile.Create(temporary, FileMode.Create))
            {
                ZstdFrames.Write(plain, compressed);
                compressed.Flush(flushToDisk: true);
            }
            File.Move(temporary, path + CompressedSuffix, overwrite: true);
        }
        finally
        {
            File.Delete(temporary);
        }
        DurableFile.SyncDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        File.Delete(path);
    }

    /// <summary>Opens the plain content, which is seekable. Damaged parts of a compressed file read as zeros.</summary>
    public Stream Open()
    {
        var complete = Path.ChangeExtension(path, null);
        string[] names = IsCompressed(path)
            ? [path]
            : [path, complete, complete + CompressedSuffix, path + CompressedSuffix];
        foreach (var name in names.Where(File.Exists))
        {
            try
            {
                return IsCompressed(name) ? (_frames ??= new(name)).Open() : OpenShared(name);
            }
            catch (FileNotFoundException)
            {
                // It has just got one of the next names.
            }
        }
        throw new FileNotFoundException($"{path} is missing.", path);
    }

    static FileStream OpenShared(string path) =>
        new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
}
