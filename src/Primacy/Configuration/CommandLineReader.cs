using Primacy.Configuration.Libpq;
using Primacy.Configuration.Yaml;
using Primacy.Evidence;
using Primacy.Monitoring;

namespace Primacy.Configuration;

/// <summary>Reads the clusters that the command line defines, and the timings that it sets for all clusters.</summary>
internal sealed class CommandLineReader(CommandLineSettings settings, ProcessEnvironment environment, Problems problems)
{
    /// <summary>
    /// Returns the clusters of the file and of the command line. Without the latter, those of postgres_exporter's
    /// environment variables are used.
    /// </summary>
    public IReadOnlyList<ClusterOptions> ReadClusters(
        IReadOnlyList<ClusterOptions> fromFile,
        IReadOnlyList<ConnectionStringCluster> inherited
    )
    {
        IReadOnlyList<ConnectionStringCluster> defined =
            settings.Connections.Count > 0 ? [.. settings.Connections.Select(Given)] : inherited;
        if (defined.Count == 0 && settings.ConfigFile is null)
            problems.Add(
                new SourceLocation("CONNINFO"),
                "a connection string such as 'host=db1,db2,db3 user=primacy' or --config FILE is required"
            );
        if (settings.Names.Count > defined.Count)
            problems.Add(
                new SourceLocation("--name"),
                $"got {settings.Names.Count} names for {defined.Count} connection strings: repeat --name at most once for each"
            );
        if (settings.Patroni.Count > 0 && defined.Count != 1)
            problems.Add(
                new SourceLocation("--patroni"),
                $"requires exactly one CONNINFO, got {defined.Count}: for several clusters, set 'managers' in a file"
            );
        var interval = ClusterTimings.ReadInterval(Setting.From("--interval", settings.Interval), problems);
        var timeout = ClusterTimings.ReadTimeout(Setting.From("--timeout", settings.Timeout), problems);
        var clusters = new ClusterList(problems);
        clusters.AddChecked(fromFile);
        for (var i = 0; i < defined.Count; i++)
            clusters.Add(ReadCluster(defined[i], settings.Names.ElementAtOrDefault(i), clusters), defined[i].At);
        return
        [
            .. clusters.All.Select(c => c with { Interval = interval ?? c.Interval, Timeout = timeout ?? c.Timeout }),
        ];
    }

    ConnectionStringCluster Given(string text, int index)
    {
        var at = Source(index);
        if (!text.AsSpan().ContainsAny('=', ':') && Path.GetExtension(text) is ".yaml" or ".yml")
        {
            problems.Add(at, $"'{text}' is not a connection string: use --config {text}");
            text = "";
        }
        var layer = ConnectionLayer.FromString(new Setting(text, at with { Column = 1, IsExact = true }), problems);
        if (index > 0 && settings.Names is [] && layer.Keywords.ToArray() is [not ("host" or "hostaddr" or "service")])
            problems.Add(at, "each argument is a cluster: put a connection string in quotes, as in 'host=a user=b'");
        return new([layer.AddService(environment, problems)], at, IsFromPostgresExporter: false);
    }

    ClusterOptions ReadCluster(ConnectionStringCluster defined, string? name, ClusterList others)
    {
        var layers = new ConnectionLayers(defined.Layers, environment, problems);
        var members = ClusterMembers.Make(
            ServerAddressReader.Read(layers, problems),
            ConnectionReader.Read(layers, problems),
            problems
        );
        var derived = members.Count > 0 ? ClusterNames.FromHost(members[0].Instance.Host) : "local";
        if (defined.IsFromPostgresExporter && members.Count > 0 && others.All.Any(other => other.Name == derived))
            derived = $"{derived}-{members[0].Instance.Port}";
        if (ClusterNames.FindError(name ?? derived) is { } error)
            problems.Add(new SourceLocation("--name"), error);
        return new ClusterOptions
        {
            Name = name ?? derived,
            Instances = members,
            Managers = ReadManagers(),
        };
    }

    ManagerOptions ReadManagers()
    {
        var urls = new List<Uri>();
        foreach (var url in settings.Patroni)
            PatroniUrlReader.Add(urls, Setting.From("--patroni", url), problems);
        return urls.Count == 0 ? ManagerOptions.None : new() { Patroni = new PatroniOptions { Urls = [.. urls] } };
    }

    /// <summary>
    /// Numbers the connection strings if there are several. They are never shown, as they may contain a password.
    /// </summary>
    SourceLocation Source(int index) => new(settings.Connections.Count == 1 ? "CONNINFO" : $"CONNINFO {index + 1}");
}

/// <summary>A cluster that is defined only by a connection string.</summary>
/// <param name="Layers">The connection parameters, in order of precedence.</param>
/// <param name="IsFromPostgresExporter">
/// True if it comes from the variables of postgres_exporter. Several of them may be on one host, so derived names get
/// the port where necessary.
/// </param>
internal sealed record ConnectionStringCluster(
    IReadOnlyList<ConnectionLayer> Layers,
    SourceLocation At,
    bool IsFromPostgresExporter
);
