using Primacy.Losses.Copies;
using Primacy.Losses.Downloads;
using Primacy.Postgres;
using Primacy.Recovery;
using Primacy.Rows.Merging;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>The commands that merge an export.</summary>
/// <param name="Primary">The address of the server to merge into; null if it is not known.</param>
/// <param name="Kept">The member whose branch was kept, which may be a standby by now; null if it is not known.</param>
internal sealed record MergeHint((string Host, int Port)? Primary = null, string? Kept = null)
{
    /// <summary>The open losses whose most complete export is not on the service's host.</summary>
    IReadOnlyList<LossReport> Rescued { get; init; } = [];

    /// <summary>True if the directory has all that a service has saved.</summary>
    public bool IsDownload { get; init; }

    /// <summary>Asks a service. Errors only make the commands less specific.</summary>
    public static async Task<MergeHint> RequestAsync(ServiceClient service, string name)
    {
        var path = $"/api/v1/clusters/{Uri.EscapeDataString(name)}";
        if (await service.RequestAsync(Get(path), ApiJson.Compact.ClusterReport) is not { } cluster)
            return new() { IsDownload = true };
        var losses = await service.RequestAsync(Get("/api/v1/losses"), ApiJson.Compact.IReadOnlyListLossReport);
        var (target, kept) = cluster.Primaries is [var only]
            ? (only, losses?.FirstOrDefault(loss => loss.Cluster == name)?.To)
            : (cluster.Keep, cluster.Keep);
        var primary = cluster.Instances.FirstOrDefault(one => one.Name == target);
        return new(primary is null ? null : (primary.Host, primary.Port), kept)
        {
            IsDownload = true,
            Rescued = [.. losses?.Where(loss => loss.Cluster == name && loss.ExportHost is not null) ?? []],
        };

        static ServiceRequest Get(string path) => ServiceRequest.Get(path) with { Errors = TextWriter.Null };
    }

    /// <summary>Prints the commands for the scripts to run below a directory.</summary>
    public void Print(TextWriter error, string directory)
    {
        foreach (var loss in Rescued)
            error.WriteLine(
                ConsoleOutput.Sanitize($"The most complete export is on {loss.ExportHost}, in {loss.ExportPath}.")
            );
        if (FindScripts(new DirectoryInfo(directory)) is not [_, ..] scripts)
            return;
        var conninfo = Primary is var (host, port) ? $"host={Conninfo.Quote(host)} port={port}" : "host=KEPT_PRIMARY";
        var recoveries =
            from script in scripts
            group script by script.Directory?.Parent?.FullName ?? directory into export
            select $"primacy recover --from {ConsoleOutput.ShellQuoted(export.Key)}{SelectSide(export)} "
                + $"--primary {ConsoleOutput.ShellQuoted(conninfo)}";
        new ConsoleOutput(error).Commands("To get the rows back:", [.. recoveries]);
    }

    /// <summary>Names the lost side of an export that also has the kept one.</summary>
    static string SelectSide(IGrouping<string, FileInfo> export) =>
        export.Select(ExportedCopy.SideOf).Distinct().ToArray() is [var side]
        && MergeScript.FindAll(new(export.Key)).Any(script => ExportedCopy.SideOf(script) != side)
            ? $" --side {ConsoleOutput.ShellQuoted(side)}"
            : "";

    /// <summary>Returns the scripts that the service has listed, or those of a single export.</summary>
    FileInfo[] FindScripts(DirectoryInfo root)
    {
        var list = Path.Combine(root.FullName, SavedData.ScriptsFile);
        var listed = File.Exists(list) ? File.ReadAllLines(list) : [];
        return
        [
            .. MergeScript
                .FindAll(root)
                .Where(script => !IsDownload || IsAdvised(script))
                .GroupBy(script => script.Directory?.Parent?.FullName)
                .SelectMany(export => export.All(IsOfKept) ? export : export.Where(script => !IsOfKept(script))),
        ];

        // Exports of version 0.2 have no summary, so the service cannot list them.
        bool IsAdvised(FileInfo script) =>
            listed is []
                ? script.Directory?.Parent is { } export && !ExportSummary.Exists(export.FullName)
                : listed.Contains(Path.GetRelativePath(root.FullName, script.FullName));

        // An export of that member alone is from another loss.
        bool IsOfKept(FileInfo script) => script.Name == CopyCatalog.ScriptNameOf(Kept ?? "");
    }
}
