using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using Primacy.Losses.Copies;

namespace Primacy.Losses.Downloads;

/// <summary>A compressed tar archive of files that only their owner may read.</summary>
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
        await using var file = Open(path);
        await AddAsync(name, file);
    }

    /// <summary>Returns false if the directory is gone.</summary>
    public async Task<bool> AddDirectoryAsync(string name, string directory)
    {
        var files = OpenAll(directory);
        try
        {
            foreach (var file in files)
                await AddAsync($"{name}/{Path.GetRelativePath(directory, file.Name)}", file);
            return files.Count > 0;
        }
        finally
        {
            foreach (var file in files)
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

    static FileStream Open(string path) =>
        new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);

    /// <summary>
    /// Opens all files at once. At any moment, an export may be deleted for a newer one, and a segment be renamed.
    /// </summary>
    static List<FileStream> OpenAll(string directory)
    {
        for (var attempt = 1; Directory.Exists(directory); attempt++)
        {
            List<FileStream> files = [];
            try
            {
                var unfinished = Path.Combine(directory, SplitStore.DecodedRows + WalSegmentWriter.PartialSuffix);
                foreach (var path in Directory.GetFiles(directory, "*", SearchOption.AllDirectories))
                {
                    if (Path.GetExtension(path) != ".new" && !path.StartsWith(unfinished, StringComparison.Ordinal))
                        files.Add(Open(path));
                }
                return files;
            }
            catch (IOException)
            {
                files.ForEach(file => file.Dispose());
                if (attempt == OpenAttemptsMax)
                    throw;
            }
        }
        return [];
    }
}
