using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Downloads;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>The commands that merge an export.</summary>
/// <param name="Primary">The address of the server to merge into; null if it is not known.</param>
/// <param name="Kept">The member whose branch was kept, which may be a standby by now; null if it is not known.</param>
internal sealed record MergeHint((string Host, int Port)? Primary = null, string? Kept = null)
{
    /// <summary>The open losses whose most complete export is not on the service's host.</summary>
    IReadOnlyList<LossReport> Rescued { get; init; } = [];

    /// <summary>The parameters that verify the cluster's servers; null or empty if there are none.</summary>
    public string? Security { get; init; }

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
            Security = (primary ?? (cluster.Instances is [var first, ..] ? first : null))?.Security,
            Rescued = [.. losses?.Where(loss => loss.Cluster == name && loss.ExportHost is not null) ?? []],
        };

        static ServiceRequest Get(string path) => ServiceRequest.Get(path) with { Errors = TextWriter.Null };
    }

    /// <summary>Prints the commands for the exports to merge below a directory.</summary>
    public void Print(TextWriter error, string directory)
    {
        foreach (var loss in Rescued)
            error.WriteLine(
                ConsoleOutput.Sanitize($"The most complete export is on {loss.ExportHost}, in {loss.ExportPath}.")
            );
        var all = CopyCatalog.FindExports(directory);
        var advised = IsDownload ? SelectAdvised(directory, all) : all;
        if (advised is [])
            return;
        var conninfo = Primary is var (host, port) ? $"host={Conninfo.Quote(host)} port={port}" : "host=KEPT_PRIMARY";
        var recoveries =
            from copy in advised
            group copy by copy.Directory into export
            select $"primacy recover --from {ConsoleOutput.ShellQuoted(export.Key)}{SelectSide(export, all)} "
                + $"--primary {ShellWord.Quoted(ConsoleOutput.Sanitize($"{conninfo} {Security}".TrimEnd()))}";
        new ConsoleOutput(error).Commands("To get the rows back:", [.. recoveries]);
    }

    /// <summary>
    /// Returns the copies that the service has listed. It cannot list those of version 0.2, which have no summary.
    /// </summary>
    static List<ExportedCopy> SelectAdvised(string download, List<ExportedCopy> all)
    {
        var list = Path.Combine(download, SavedData.ListOfFiles);
        if (!File.Exists(list))
            return ExportedCopy.SelectBest(all.Where(copy => !ExportSummary.Exists(copy.Directory)));
        var listed = File.ReadAllLines(list);
        return all.FindAll(copy =>
            copy.Files.Any(file => listed.Contains(Path.GetRelativePath(download, file.FullName)))
        );
    }

    /// <summary>
    /// Names the lost side of an export that has several. An export of the kept member alone is from another loss.
    /// </summary>
    string SelectSide(IGrouping<string, ExportedCopy> export, List<ExportedCopy> all)
    {
        ExportedCopy[] lost = export.Count() == 1 ? [.. export] : [.. export.Where(copy => copy.Side != Kept)];
        return lost is [var only] && all.Count(copy => copy.Directory == export.Key) > 1
            ? $" --side {ConsoleOutput.ShellQuoted(only.Side)}"
            : "";
    }
}
