using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using Primacy.Evidence;
using Primacy.Saving.Copies;

namespace Primacy.Saving.Downloads;

/// <summary>A compressed tar archive of files that only their owner may read. Segments in it are plain.</summary>
internal sealed class DownloadArchive(TarWriter archive, CancellationToken cancellation)
{
    const int OpenAttemptsMax = 5;

    public static async Task WriteAsync(
        Stream output,
        string cluster,
        Func<DownloadArchive, Task> fill,
        CancellationToken cancellation
    )
    {
        await using var compressed = new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true);
        // Not disposed after an error, so that a part of the archive does not look like the whole.
        var writer = new TarWriter(compressed, leaveOpen: true);
        // An archive without any entry would not be valid.
        await writer.WriteEntryAsync(new PaxGlobalExtendedAttributesTarEntry([new("comment", cluster)]), cancellation);
        await fill(new(writer, cancellation));
        await writer.DisposeAsync();
    }

    public async Task AddTextAsync(string name, string text)
    {
        using var content = new MemoryStream(Encoding.UTF8.GetBytes($"{text}\n"));
        await AddAsync(name, content);
    }

    public async Task AddFileAsync(string name, string path)
    {
        await using var file = SegmentFile.Open(path);
        await AddAsync(name, file);
    }

    /// <summary>Returns false if the directory is gone.</summary>
    public async Task<bool> AddDirectoryAsync(string name, string directory)
    {
        var files = OpenAll(directory);
        try
        {
            foreach (var (path, file) in files)
            {
                await using (file)
                    await AddAsync($"{name}/{Path.GetRelativePath(directory, path)}", file);
            }
            return files.Count > 0;
        }
        finally
        {
            foreach (var (_, file) in files)
                await file.DisposeAsync();
        }
    }

    Task AddAsync(string name, Stream content)
    {
        var entry = new PaxTarEntry(TarEntryType.RegularFile, name)
        {
            DataStream = content,
            Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        };
        if (content is FileStream file)
            entry.ModificationTime = File.GetLastWriteTimeUtc(file.SafeFileHandle);
        return archive.WriteEntryAsync(entry, cancellation);
    }

    static string PlainPath(string path) => Path.Join(Path.GetDirectoryName(path), SegmentFile.PlainName(path));

    /// <summary>
    /// Opens all files at once. At any moment, an export may be deleted for a newer one, and a segment be renamed.
    /// </summary>
    static List<(string Path, Stream Content)> OpenAll(string directory)
    {
        for (var attempt = 1; Directory.Exists(directory); attempt++)
        {
            List<(string Path, Stream Content)> files = [];
            try
            {
                var unfinished = Path.Combine(directory, SplitStore.DecodedRows + WalSegmentWriter.PartialSuffix);
                foreach (
                    var path in Directory.GetFiles(directory, "*", SearchOption.AllDirectories).DistinctBy(PlainPath)
                )
                {
                    if (Path.GetExtension(path) != ".new" && !path.StartsWith(unfinished, StringComparison.Ordinal))
                        files.Add((PlainPath(path), SegmentFile.Open(path)));
                }
                return files;
            }
            catch (IOException)
            {
                files.ForEach(file => file.Content.Dispose());
                if (attempt == OpenAttemptsMax)
                    throw;
            }
        }
        return [];
    }
}
