using System.Globalization;
using Primacy.Configuration.Libpq;
using Primacy.Evidence;
using Primacy.Postgres;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>managers:</c> of a cluster.</summary>
/// <param name="directory">The directory of the file, for relative paths.</param>
/// <param name="environment">The environment of the process.</param>
/// <param name="problems">Receives the errors.</param>
internal sealed class ManagersReader(string directory, ProcessEnvironment environment, Problems problems)
{
    /// <summary>The default port of pgpool, whose host may also run PostgreSQL.</summary>
    const string PgpoolPortDefault = "9999";

    /// <summary>Parameters that a pgpool does not inherit from the members of the cluster.</summary>
    static readonly string[] AddressKeywords = ["host", "hostaddr", "port"];

    /// <param name="item">The value of the key; null when it is missing.</param>
    /// <param name="layers">The connection parameters of the members, in order of precedence.</param>
    public ManagerOptions Read(YamlNode? item, IReadOnlyList<ConnectionLayer> layers)
    {
        if (item is YamlNode.Text { Value: "none" })
            return new ManagerOptions { IsNone = true };
        if (item is YamlNode.Text { Value: var value })
        {
            problems.Add(item.At, $"'managers' must be none, or a mapping such as {{ repmgr: true }}, got '{value}'");
            return ManagerOptions.None;
        }
        if (item is null || MappingReader.Open(item, "'managers'", problems) is not { } reader)
            return ManagerOptions.None;
        var managers = new ManagerOptions
        {
            Patroni = ReadPatroni(reader.Take("patroni")),
            Repmgr = ReadRepmgr(reader.Take("repmgr")),
            Pgpools = ReadPgpools(reader.TakeList("pgpool"), layers),
            PgAutoFailover = ReadPgAutoFailover(reader.Take("pgAutoFailover"), layers),
        };
        var pcp = ReadPcp(reader.Take("pcp"), reader.Has("pgpool"), managers.Pgpools);
        reader.ReportUnknownKeys();
        return managers with { Pcp = pcp };
    }

    PcpOptions? ReadPcp(YamlNode? item, bool hasPgpool, EquatableArray<ConnectionSettings> pgpools)
    {
        if (item is null || MappingReader.Open(item, "'pcp'", problems) is not { } reader)
            return null;
        if (!hasPgpool)
            problems.Add(reader.At, "'pcp' requires 'pgpool', which lists the hosts");
        else if (pgpools.DistinctBy(pgpool => pgpool.Host).Count() < pgpools.Count)
            problems.Add(reader.At, "'pcp' has one port, so each pgpool must have a host of its own");
        var (port, user, file) = (reader.TakeText("port"), reader.TakeText("user"), reader.TakeText("passwordFile"));
        reader.ReportUnknownKeys();
        ushort number = PcpOptions.PortDefault;
        if (port is { } && !(ushort.TryParse(port.Value, CultureInfo.InvariantCulture, out number) && number > 0))
            problems.Add(port.At, $"'port' must be a number from 1 to 65535, got '{port.Value}'");
        if (!reader.Has("user") || !reader.Has("passwordFile"))
            problems.Add(reader.At, "'pcp' requires 'user' and 'passwordFile': a login in pgpool's pcp.conf");
        return user is null || file is null ? null : new PcpOptions(number, user.Value, Absolute(file)!);
    }

    PatroniOptions? ReadPatroni(YamlNode? item)
    {
        if (item is null)
            return null;
        if (item is YamlNode.Sequence list)
            return new PatroniOptions { Urls = ReadUrls(list) };
        if (MappingReader.Open(item, "'patroni'", problems) is not { } reader)
            return null;
        var urls = reader.TakeList("urls");
        if (!reader.Has("urls"))
            problems.Add(reader.At, "'urls' is required: a list such as [http://db1:8008, http://db2:8008]");
        var (username, passwordFile) = (reader.TakeText("username"), reader.TakeText("passwordFile"));
        if (username is null != passwordFile is null)
            problems.Add((username ?? passwordFile)!.At, "'username' and 'passwordFile' require each other");
        var (certificate, key) = (reader.TakeText("cert"), reader.TakeText("key"));
        if (key is { } && certificate is null)
            problems.Add(key.At, "'key' requires 'cert'");
        var options = new PatroniOptions
        {
            Urls = urls is null ? [] : ReadUrls(urls),
            AuthorityFile = Absolute(reader.TakeText("ca")),
            CertificateFile = Absolute(certificate),
            KeyFile = Absolute(key),
            Username = username?.Value,
            PasswordFile = Absolute(passwordFile),
        };
        reader.ReportUnknownKeys();
        return options;
    }

    EquatableArray<Uri> ReadUrls(YamlNode.Sequence list)
    {
        if (list.Items.Count == 0)
            problems.Add(list.At, "'patroni' must not be empty");
        var urls = new List<Uri>();
        foreach (var setting in Texts(list, "a URL of Patroni"))
            PatroniUrlReader.Add(urls, setting, problems);
        return [.. urls];
    }

    /// <summary>Reads <c>repmgr: true</c> or <c>repmgr: {database: …}</c>.</summary>
    RepmgrOptions? ReadRepmgr(YamlNode? item)
    {
        switch (item)
        {
            case null or YamlNode.Text { Value: "false" }:
                return null;
            case YamlNode.Text { Value: "true" }:
                return new RepmgrOptions(RepmgrOptions.DatabaseDefault);
            case YamlNode.Mapping:
                var reader = MappingReader.Open(item, "'repmgr'", problems)!;
                var database = reader.TakeText("database");
                reader.ReportUnknownKeys();
                return new RepmgrOptions(database?.Value ?? RepmgrOptions.DatabaseDefault);
            default:
                problems.Add(item.At, "'repmgr' must be true, false, or a mapping with the 'database' of its metadata");
                return null;
        }
    }

    EquatableArray<ConnectionSettings> ReadPgpools(YamlNode.Sequence? list, IReadOnlyList<ConnectionLayer> layers)
    {
        if (list is null)
            return [];
        var port = new ConnectionLayer();
        port.Set("port", new Setting(PgpoolPortDefault, list.At));
        ConnectionLayer[] inherited = [.. layers.Select(layer => layer.Without(AddressKeywords)), port];
        return
        [
            .. Texts(list, "a pgpool")
                .SelectMany(text => ReadConnections(text, inherited, "pgpool", "host=pool1 port=9999")),
        ];
    }

    /// <summary>Reads <c>pgAutoFailover: host=monitor</c>, or a mapping with further keys.</summary>
    PgAutoFailoverOptions? ReadPgAutoFailover(YamlNode? item, IReadOnlyList<ConnectionLayer> layers)
    {
        if (item is null)
            return null;
        if (item is YamlNode.Text { Value.Length: > 0 } text)
            return CreatePgAutoFailover(new Setting(text.Value, text.At), null, null, layers);
        if (MappingReader.Open(item, "'pgAutoFailover'", problems) is not { } reader)
            return null;
        var (monitor, formation, group) = (
            reader.TakeText("monitor"),
            reader.TakeText("formation"),
            reader.TakeText("group")
        );
        reader.ReportUnknownKeys();
        if (monitor is { })
            return CreatePgAutoFailover(monitor, formation, group, layers);
        problems.Add(reader.At, "'monitor' is required: a connection string such as 'host=monitor'");
        return null;
    }

    PgAutoFailoverOptions? CreatePgAutoFailover(
        Setting monitor,
        Setting? formation,
        Setting? group,
        IReadOnlyList<ConnectionLayer> layers
    )
    {
        var number = 0;
        if (group is { } && !int.TryParse(group.Value, NumberStyles.None, CultureInfo.InvariantCulture, out number))
            problems.Add(group.At, $"'group' must be a whole number, got '{group.Value}'");
        var database = new ConnectionLayer();
        database.Set("dbname", new Setting(PgAutoFailoverOptions.DatabaseDefault, monitor.At));
        ConnectionLayer[] inherited =
        [
            .. layers.Select(layer => layer.Without([.. AddressKeywords, "dbname"])),
            database,
        ];
        ConnectionSettings[] servers = [.. ReadConnections(monitor, inherited, "the monitor", "host=monitor")];
        if (servers.Length > 1)
            problems.Add(monitor.At, "pg_auto_failover has one monitor: give one host");
        return servers is [var server, ..]
            ? new PgAutoFailoverOptions(server, formation?.Value ?? PgAutoFailoverOptions.FormationDefault, number)
            : null;
    }

    /// <summary>Reads the servers of a connection string, which overrides the settings of the cluster.</summary>
    IEnumerable<ConnectionSettings> ReadConnections(
        Setting text,
        ConnectionLayer[] inherited,
        string name,
        string example
    )
    {
        var own = ConnectionLayer.FromString(text, problems);
        ConnectionKeysReader.ResolvePaths(own, directory);
        var layers = new ConnectionLayers([own.AddService(environment, problems), .. inherited], environment, problems);
        if (layers.FindExplicit("host") is null && layers.FindExplicit("hostaddr") is null)
        {
            problems.Add(text.At, $"the host of {name} is required: use a connection string such as '{example}'");
            return [];
        }
        var settings = ConnectionReader.Read(layers, problems);
        return ServerAddressReader
            .Read(layers, problems)
            .Select(server =>
                settings with
                {
                    Host = server.Address ?? server.Host,
                    HostName = server.HostName,
                    Port = server.Port,
                }
            );
    }

    List<Setting> Texts(YamlNode.Sequence list, string name)
    {
        var texts = new List<Setting>();
        foreach (var item in list.Items)
        {
            if (item is YamlNode.Text { Value.Length: > 0 } text)
                texts.Add(new Setting(text.Value, text.At));
            else
                problems.Add(item.At, $"{name} must be a single value, got {item.Kind}");
        }
        return texts;
    }

    string? Absolute(Setting? path) => path is null ? null : Path.GetFullPath(path.Value, directory);
}

/// <summary>Reads the URLs of Patroni's REST API.</summary>
internal static class PatroniUrlReader
{
    public static void Add(List<Uri> urls, Setting setting, Problems problems)
    {
        if (FindError(setting.Value, out var url) is { } error)
            problems.Add(setting.At, error);
        else if (urls.Contains(url!))
            problems.Add(setting.At, "duplicate URL of Patroni");
        else
            urls.Add(url!);
    }

    /// <summary>
    /// Returns the error of a URL. URLs appear in messages and in the web UI, so they must not contain a secret.
    /// </summary>
    static string? FindError(string text, out Uri? url)
    {
        if (
            !Uri.TryCreate(text, UriKind.Absolute, out url)
            || (url.Scheme != Uri.UriSchemeHttp && url.Scheme != Uri.UriSchemeHttps)
            || url.Host.Length == 0
        )
            return "the URL of Patroni's REST API must have the form http://db1:8008";
        if (url.UserInfo.Length > 0)
            return "the URL must not contain credentials: use 'username' and 'passwordFile'";
        return url.PathAndQuery is "/" && url.Fragment.Length == 0
            ? null
            : "the URL must not have a path: use the form http://db1:8008";
    }
}
