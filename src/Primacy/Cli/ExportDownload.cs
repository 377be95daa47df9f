using System.Formats.Tar;
using System.IO.Compression;
using Primacy.Export.Writing;
using Primacy.Files;
using Primacy.Saving.Copies;

namespace Primacy.Cli;

/// <summary>Fetches the saved copies of a cluster from a service.</summary>
internal static class ExportDownload
{
    /// <summary>The service exports the rows of a current split before it responds.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(30);

    /// <summary>Returns the directories that were fetched; null after printing an error.</summary>
    /// <exception cref="IOException">The directory exists or cannot be written, or the download fails.</exception>
    public static async Task<string[]?> RunAsync(CommandCall call, string cluster, string path)
    {
        var target = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        var partial = $"{target}.partial";
        if (new[] { target, partial }.FirstOrDefault(Path.Exists) is { } existing)
            throw new IOException($"'{existing}' already exists. Name a new directory.");
        var request = CreateRequest($"/api/v1/clusters/{Uri.EscapeDataString(cluster)}/export");
        PrivateDirectory.Create(partial);
        try
        {
            if (await call.Api.SendAsync(request, ExtractAsync) is not { } fetched)
                return null;
            if (fetched.Length == 0)
            {
                call.Report(ConsoleOutput.Sanitize($"no rows or WAL of {cluster} are saved"));
                return fetched;
            }
            Directory.Move(partial, target);
            foreach (var name in fetched)
                call.Report(ConsoleOutput.Sanitize(Describe(Path.Combine(target, name))));
            (await MergeHint.RequestAsync(call.Api, cluster)).Print(call.Error, target);
            return fetched;
        }
        finally
        {
            if (Directory.Exists(partial))
                Directory.Delete(partial, recursive: true);
        }

        async Task<string[]> ExtractAsync(Stream body, CancellationToken stop)
        {
            await UnpackAsync(body, partial, stop);
            return
            [
                .. Directory
                    .GetDirectories(partial)
                    .SelectMany(kind => Path.GetFileName(kind) is "current" ? [kind] : Directory.GetDirectories(kind))
                    .Select(one => Path.GetRelativePath(partial, one))
                    .Order(StringComparer.Ordinal),
            ];
        }
    }

    public static ServiceRequest CreateRequest(string path) =>
        new(HttpMethod.Post, path) { Timeout = Timeout, Completion = HttpCompletionOption.ResponseHeadersRead };

    public static async Task UnpackAsync(Stream body, string directory, CancellationToken stop)
    {
        try
        {
            await using var archive = new GZipStream(body, CompressionMode.Decompress, leaveOpen: true);
            await TarFile.ExtractToDirectoryAsync(archive, directory, overwriteFiles: false, stop);
            // Only the end of the response shows that the service has not aborted it.
            await body.CopyToAsync(Stream.Null, stop);
        }
        catch (InvalidDataException fault)
        {
            throw new IOException("the response is not an export of Primacy: check --url", fault);
        }
    }

    static string Describe(string directory)
    {
        var stale = Path.Combine(directory, CopyCatalog.StaleFile);
        return File.Exists(stale) ? $"fetched {directory}, which is stale: {File.ReadLines(stale).FirstOrDefault()}"
            : ExportDirectory.FindGap(directory) is { } gap ? $"fetched {directory}, which is incomplete: {gap}"
            : $"fetched {directory}";
    }
}
