using System.Formats.Tar;
using System.IO.Compression;
using Primacy.Files;
using Primacy.Repair.Branches;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>Fetches the saved rows and WAL of a cluster from a service.</summary>
internal static class ExportDownload
{
    /// <summary>The service exports the rows of a current split before it answers.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(30);

    /// <summary>Returns the directories that were fetched; null after printing an error.</summary>
    /// <exception cref="IOException">The directory exists or cannot be written, or the download fails.</exception>
    public static async Task<string[]?> RunAsync(CommandCall call, string cluster, string path)
    {
        var target = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        var partial = $"{target}.partial";
        if (new[] { target, partial }.FirstOrDefault(Path.Exists) is { } existing)
            throw new IOException($"'{existing}' already exists. Name a new directory.");
        var resource = $"/api/v1/clusters/{Uri.EscapeDataString(cluster)}";
        var request = new ServiceRequest(HttpMethod.Post, $"{resource}/export")
        {
            Timeout = Timeout,
            Completion = HttpCompletionOption.ResponseHeadersRead,
        };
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
            PointToMerge(call.Error, target, await FindPrimaryAsync(call, resource));
            return fetched;
        }
        finally
        {
            if (Directory.Exists(partial))
                Directory.Delete(partial, recursive: true);
        }

        async Task<string[]> ExtractAsync(Stream body, CancellationToken stop)
        {
            try
            {
                await using var archive = new GZipStream(body, CompressionMode.Decompress, leaveOpen: true);
                await TarFile.ExtractToDirectoryAsync(archive, partial, overwriteFiles: false, stop);
                // Only the end of the response shows that the service has not aborted it.
                await body.CopyToAsync(Stream.Null, stop);
            }
            catch (InvalidDataException fault)
            {
                throw new IOException("the response is not an export of Primacy: check --url", fault);
            }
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

    /// <summary>Returns the address of the only primary; null if there is none, or the service does not say.</summary>
    static async Task<(string Host, int Port)?> FindPrimaryAsync(CommandCall call, string resource)
    {
        var request = ServiceRequest.Get(resource) with { Errors = TextWriter.Null };
        return
            await call.Api.RequestAsync(request, ApiJson.Compact.ClusterReport) is { Primaries: [var name] } cluster
            && cluster.Instances.FirstOrDefault(one => one.Name == name) is { } primary
            ? (primary.Host, primary.Port)
            : null;
    }

    /// <summary>Returns a repair's export that has all of one side of another export: that side has lost.</summary>
    static DirectoryInfo? FindFenced(DirectoryInfo download, DirectoryInfo export)
    {
        var sides = ExportSummary.Read(export.FullName)?.Sides ?? [];
        return download
            .EnumerateDirectories("rows")
            .SelectMany(kind => kind.EnumerateDirectories())
            .FirstOrDefault(one =>
                ExportSummary.Read(one.FullName) is { Sides: [var loser], Gaps: [] }
                && sides.Any(side => side.IsSameBranch(loser) && side.Commits <= loser.Commits)
            );
    }

    static string Describe(string directory)
    {
        var stale = Path.Combine(directory, SavedData.StaleFile);
        return File.Exists(stale) ? $"fetched {directory}, which is stale: {File.ReadLines(stale).FirstOrDefault()}"
            : ExportDirectory.FindGap(directory) is { } gap ? $"fetched {directory}, which is incomplete: {gap}"
            : $"fetched {directory}";
    }

    /// <summary>Prints how to rehearse the newest merge scripts below a directory, unless all are stale.</summary>
    /// <param name="kept">The address of the kept primary; null if it is not known.</param>
    public static void PointToMerge(TextWriter error, string directory, (string Host, int Port)? kept)
    {
        var root = new DirectoryInfo(directory);
        var stale = root.EnumerateFiles(SavedData.StaleFile, SearchOption.AllDirectories)
            .SelectMany(note => MergeScript.FindAll(note.Directory ?? root), (_, script) => script.FullName);
        var scripts = MergeScript.FindAll(root).ExceptBy(stale, script => script.FullName);
        if (scripts.MaxBy(script => script.LastWriteTimeUtc)?.Directory?.Parent is not { } newest)
            return;
        var (psql, title) = kept is var (host, port)
            ? (
                $"psql -h {ConsoleOutput.ShellQuoted(host)} -p {port} -U postgres",
                "Rehearse the merge as a superuser, and then run it without '-v dry_run=1':"
            )
            : ("psql", "Rehearse the script of the losing side. Add -h and -U for a superuser of the kept primary:");
        var lines =
            from script in MergeScript.FindAll(FindFenced(root, newest) ?? newest)
            let database = ConsoleOutput.ShellQuoted(Uri.UnescapeDataString(script.Directory!.Name))
            orderby script.FullName
            select $"PGDATABASE={database} {psql} -v dry_run=1 -f {ConsoleOutput.ShellQuoted(script.FullName)}";
        new ConsoleOutput(error).Commands(title, [.. lines]);
    }
}
