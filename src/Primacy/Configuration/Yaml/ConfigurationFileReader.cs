using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Webhook;
using Primacy.Saving.CatchUp;
using Primacy.Saving.Copies;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads a configuration file and reports all of its errors.</summary>
/// <param name="directory">The start of relative paths; null for the directory of the file.</param>
internal sealed class ConfigurationFileReader(
    string path,
    ProcessEnvironment environment,
    Problems problems,
    string? directory = null
)
{
    readonly string _directory = directory is null
        ? Path.GetDirectoryName(Path.GetFullPath(path, environment.CurrentDirectory))!
        : Path.GetFullPath(directory, environment.CurrentDirectory);

    public ConfigurationFile? Read(TextReader text)
    {
        var start = new SourceLocation(path, 1, 1);
        var before = problems.Any;
        if (YamlReader.Read(path, text, problems) is not { } root)
        {
            if (problems.Any == before)
                problems.Add(start, "the file is empty: add 'clusters' with at least one cluster");
            return null;
        }
        if (MappingReader.Open(root, "the file", _directory, problems) is not { } reader)
            return null;
        var defaults = reader.TakeOptionalMapping("defaults") is { } keys
            ? ClusterDefaults.Read(keys, ClusterDefaults.None) with
            {
                Managers = ManagersReader.ReadDefaults(keys),
            }
            : ClusterDefaults.None;
        var clusters = ReadClusters(reader, new ClusterReader(defaults, environment, problems));
        var discovery = new KubernetesReader(defaults, environment, problems).Read(reader);
        var listen = reader.TakeText("listen") is { } address ? ListenAddress.Read("listen", address, problems) : null;
        var options = new WatchOptions
        {
            Listen = listen is null ? WatchOptions.ListenDefault : listen.EndPoint,
            Web = reader.TakeText("webConfigFile") is { } web ? WebFileLoader.Read(web, _directory, problems) : null,
            StateDirectory = reader.TakePath("state") ?? DefaultStateDirectory.Of(environment),
            Splits = reader.TakeMapping("splits") is { } splits ? ReadSplits(splits) : new(),
            CatchUp = reader.TakeMapping("catchUp") is { } catchUp ? ReadCatchUp(catchUp) : null,
            Webhooks = ReadWebhooks(reader),
            Notifications = NotificationsReader.Read(reader),
            Exporter = new ExporterReader(_directory, problems).Read(reader.Take("exporter")),
            IsRepairOff = RepairSettings.IsOff(reader),
            Leadership = LeadershipReader.Read(reader),
            Clusters = clusters,
            Kubernetes = discovery?.Kubernetes,
            Discovered = discovery?.Defaults,
            Maintenance = MaintenanceReader.Read(
                reader,
                [.. clusters.Select(one => one.Name)],
                isDiscoveryOn: discovery is not null
            ),
            SeparateSites = SeparateSitesReader.Read(
                reader,
                [.. clusters.Select(one => one.Name)],
                isDiscoveryOn: discovery is not null
            ),
        };
        var access = WebReader.Read(reader);
        reader.ReportUnknownKeys();
        return new(options, access);
    }

    CatchUpOptions? ReadCatchUp(MappingReader reader) =>
        reader.TakeRequired("listen", "the address for members, such as :9433") is { } address
        && ListenAddress.Read("listen", address, problems)?.EndPoint is { } listen
            ? new(listen, _directory)
            : null;

    SplitOptions ReadSplits(MappingReader reader)
    {
        var options = new SplitOptions { ExportsRows = reader.TakeFlag("exportRows") };
        if (reader.TakeNumber("maxMiB", 0u, "a whole number without a unit") is not { } mebibytes)
            return options;
        if (mebibytes == 0 && options.ExportsRows is true)
            problems.Add(reader.Take("maxMiB")!.At, "'maxMiB' must be more than 0 with 'exportRows'");
        return options with { BytesMax = (long)mebibytes << 20 };
    }

    List<WebhookOptions> ReadWebhooks(MappingReader reader)
    {
        var webhooks = new List<WebhookOptions>();
        foreach (var entry in reader.TakeMappings("notify"))
        {
            if (ReceiverKinds.All.FirstOrDefault(one => one.Key != "webhook" && entry.Has(one.Key)) is { } kind)
                problems.Add(
                    entry.Take(kind.Key)!.At,
                    $"'notify' only takes webhooks: use 'receivers: [{{name: NAME, {kind.Key}: ...}}]'"
                );
            else if (entry.TakeRequired("webhook", "the URL that receives alerts") is { } url)
                WebhookReader.Add(webhooks, url, problems);
        }
        return webhooks;
    }

    List<ClusterOptions> ReadClusters(MappingReader reader, ClusterReader clusterReader)
    {
        if (!reader.Has("clusters") && !reader.Has("kubernetes"))
            problems.Add(reader.At, "no clusters to monitor: set 'clusters' or 'kubernetes'");
        var clusters = new ClusterList(problems);
        foreach (var entry in reader.TakeMappings("clusters", "a cluster"))
            clusterReader.Read(entry, clusters);
        return [.. clusters.All];
    }
}

/// <summary>The content of a configuration file. Its access options are separate until their tokens are read.</summary>
internal sealed record ConfigurationFile(WatchOptions Options, WebAccessSection? Access);
