using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Configuration;
using Primacy.Configuration.Libpq;
using Primacy.Export;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Downloads;
using Primacy.Saving.Exporting;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy divergence</c> shows the rows that each side of a split has changed.</summary>
internal static class DivergenceCommand
{
    /// <summary>The service responds when it has read the WAL of all sides.</summary>
    static readonly TimeSpan ServiceTimeout = TimeSpan.FromMinutes(3);

    static readonly TimeSpan ServerTimeout = TimeSpan.FromSeconds(30);

    static readonly Argument<string> Cluster = new("CLUSTER")
    {
        Description = "The name of the cluster, or a CONNINFO to read its servers directly, without a service.",
    };

    static readonly Option<string?> At = new("--at")
    {
        Description = "Show what was recorded during this incident. 'primacy incidents --all -o json' shows the keys.",
        HelpName = "INCIDENT",
    };

    static readonly Option<string?> Config = new("--config", "-c")
    {
        Description = "Read the servers of this configuration file directly, without a service.",
        HelpName = "FILE",
    };

    static readonly Option<string?> Export = new("--export")
    {
        Description =
            "Write the changed rows to this new directory, which only you can read. A service adds its saved "
            + "copies, and requires the privilege to approve.",
        HelpName = "DIR",
    };

    const string Examples = """
        primacy divergence orders
            Show per table how many rows each side has inserted, updated and deleted since the fork.
        primacy divergence orders --config /etc/primacy/primacy.yaml --output json
            Read the servers directly, and print the result as JSON.
        primacy divergence 'host=db1,db2,db3 user=primacy' --export orders-split
            Write the changed rows as JSON lines, and each side's transactions for a merge.
        primacy recover --from orders-split --primary 'host=db2 user=postgres'
            Merge the transactions of that export that db2 lacks.
        primacy divergence orders --at orders/multiple-primaries/20260301T031200.000Z
            Show what was recorded during an earlier incident.
        """;

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  the report is complete
        1  the service is unreachable or rejected the request, or the command line is invalid
        2  there are no diverged servers
        3  the report is incomplete; it lists what is missing
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand(
            "divergence",
            "Show what each side of a split has written.",
            Examples,
            Exits,
            SharedOptions.Connections
        )
        {
            Arguments = { Cluster },
            Options = { At, Config, Export, SharedOptions.Timeout, ServiceConnection.Options, SharedOptions.Output },
            Validators = { Validate },
            Action = new CommandAction(RunAsync, services),
        };

    static void Validate(CommandResult result)
    {
        var isConnection = result.GetResult(Cluster)?.Tokens is [var cluster] && IsConnectionString(cluster.Value);
        var hasFile = result.GetValue(Config) is not null;
        if (isConnection && hasFile)
            result.AddError("--config requires the name of a cluster, and cannot be combined with a CONNINFO");
        if (result.GetValue(At) is not null && (isConnection || hasFile))
            result.AddError("--at requires a service, and cannot be combined with a CONNINFO or --config");
        if (result.GetValue(SharedOptions.Timeout) is not null && !isConnection && !hasFile)
            result.AddError("--timeout requires a CONNINFO or --config, because a service has its own");
        if (result.GetValue(Export) is "")
            result.AddError("--export requires the name of a new directory, got ''");
    }

    /// <summary>The name of a cluster contains no equals sign and no colon.</summary>
    static bool IsConnectionString(string cluster) =>
        cluster.Contains('=', StringComparison.Ordinal) || ConnectionStringParser.IsUri(cluster);

    static DivergenceSource FindSource(CommandCall call)
    {
        if (call.GetValue(At) is not null)
            return DivergenceSource.Record;
        var hasServers = call.GetValue(Config) is not null || IsConnectionString(call.GetRequiredValue(Cluster));
        return !hasServers ? DivergenceSource.Service
            : call.GetValue(Export) is null ? DivergenceSource.Servers
            : DivergenceSource.Export;
    }

    static async Task<int> RunAsync(CommandCall call)
    {
        var source = FindSource(call);
        string[]? fetched = [];
        if (source is not DivergenceSource.Export && call.GetValue(Export) is { } path)
            fetched = await ExportDownload.RunAsync(call, call.GetRequiredValue(Cluster), path);
        if (fetched is null)
            return ExitCodes.Failed;
        var report = source is DivergenceSource.Servers or DivergenceSource.Export
            ? await ReadServersAsync(call)
            : await RequestAsync(call);
        if (report is null)
            return ExitCodes.Failed;
        if (fetched.Length > 0 && source is DivergenceSource.Service)
            source = DivergenceSource.Fetched;
        call.Show(
            report,
            ApiJson.Readable.RowComparisonReport,
            (screen, _) => DivergenceOutput.Write(screen, report, source)
        );
        var lacksCurrent =
            call.GetValue(Export) is { } target
            && ExportDirectory.FindGap(Path.Combine(target, SavedData.Current)) is { };
        if (!report.Complete || lacksCurrent)
            return ExitCodes.Incomplete;
        return report.Sides.Count + fetched.Length == 0 ? ExitCodes.NotDiverged : ExitCodes.Success;
    }

    static Task<RowComparisonReport?> RequestAsync(CommandCall call)
    {
        var path = $"/api/v1/clusters/{Uri.EscapeDataString(call.GetRequiredValue(Cluster))}/divergence";
        var query = call.GetValue(At) is { } incident ? $"?at={Uri.EscapeDataString(incident)}" : "";
        var request = ServiceRequest.Get(path + query) with { Timeout = ServiceTimeout };
        return call.Api.RequestAsync(request, ApiJson.Compact.RowComparisonReport);
    }

    /// <summary>Returns the report; null after printing an error.</summary>
    static async Task<RowComparisonReport?> ReadServersAsync(CommandCall call)
    {
        var (given, file) = (call.GetRequiredValue(Cluster), call.GetValue(Config));
        var settings = new CommandLineSettings
        {
            ConfigFile = file,
            Connections = file is null ? [given] : [],
            Timeout = call.GetValue(SharedOptions.Timeout),
        };
        if (call.Load(settings) is not { } options)
            return null;
        var name = file is null ? options.Clusters[0].Name : given;
        if (options.Clusters.FirstOrDefault(cluster => cluster.Name == name) is not { } cluster)
        {
            var names = options.Clusters.Select(one => one.Name).ToArray();
            call.Report($"unknown cluster '{name}'.{Spelling.Suggest(name, names)}");
            return null;
        }
        var snapshot = await call.Services.Check(cluster, call.Time, call.Cancellation);
        var reader = new DivergenceReader(call.Time, ServerTimeout)
        {
            FindRecording = new SplitStore(options.StateDirectory, options.Splits, call.Time).Find,
        };
        var servers = await FindServersAsync(cluster, snapshot.View, reader, call.Cancellation);
        if (servers.Count < 2)
            return RowComparisonReport.None(snapshot);
        var source = new ServerSource(reader, servers) { View = snapshot.View };
        if (call.GetValue(Export) is not { } path)
            return RowComparisonReport.From(name, null, await source.CountAsync(call.Cancellation));
        try
        {
            var divergence = await new Exporter(path, call.Time).ExportAsync(source, call.Cancellation);
            var rows = divergence.IsComplete ? "changed rows" : "rows that could be read";
            call.Report($"the {rows} are in {Path.GetFullPath(path)}");
            new MergeHint { Security = string.Join(' ', cluster.Instances[0].Instance.Security) }.Print(
                call.Error,
                path
            );
            return RowComparisonReport.From(name, null, divergence);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            call.Report($"the rows cannot be written: {e.Message}");
            return null;
        }
    }

    /// <summary>A single check does not know the past: only its WAL shows that a standby has diverged.</summary>
    static async Task<List<(InstanceId, ConnectionSettings)>> FindServersAsync(
        ClusterOptions cluster,
        ClusterView view,
        DivergenceReader reader,
        CancellationToken cancellation
    )
    {
        var servers = view.Primaries.Select(Connect).ToList();
        if (servers is not [var primary])
            return servers;
        var known = DivergedServers.Of(view);
        foreach (var standby in view.Standbys)
        {
            if (known.Contains(standby.Id) || !await reader.HaveSameWalAsync(primary, Connect(standby), cancellation))
                servers.Add(Connect(standby));
        }
        return servers;

        (InstanceId, ConnectionSettings) Connect(Member member) =>
            (member.Id, cluster.Instances.First(instance => instance.Instance.Id == member.Id).Connection);
    }
}
