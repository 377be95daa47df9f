using System.Globalization;
using Primacy.Configuration.Libpq;
using Primacy.Evidence;
using Primacy.Notifications.Http;
using Primacy.Postgres;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>managers:</c> of a cluster.</summary>
/// <remarks>The layers are the connection parameters of the members, in order of precedence.</remarks>
internal sealed class ManagersReader(
    IReadOnlyList<ConnectionLayer> layers,
    ProcessEnvironment environment,
    Problems problems
)
{
    /// <summary>The default port of pgpool, whose host may also run PostgreSQL.</summary>
    const string PgpoolPortDefault = "9999";

    readonly NeighbourReader _neighbours = new(layers, environment, problems);

    public ManagerOptions Read(MappingReader cluster)
    {
        var item = cluster.Take("managers");
        if (item is YamlNode.Text { Value: "none" })
            return new ManagerOptions { IsNone = true };
        if (item is YamlNode.Text { Value: var value })
        {
            problems.Add(item.At, $"'managers' must be none, or a mapping such as {{ repmgr: true }}, got '{value}'");
            return ManagerOptions.None;
        }
        if (cluster.TakeMapping("managers") is not { } reader)
            return ManagerOptions.None;
        var pgpools = ReadPgpools(reader);
        return new ManagerOptions
        {
            Patroni = ReadPatroni(reader),
            Repmgr = ReadRepmgr(reader),
            Pgpools = pgpools,
            PgAutoFailover = ReadPgAutoFailover(reader),
            Pcp = ReadPcp(reader, pgpools),
        };
    }

    PcpOptions? ReadPcp(MappingReader managers, EquatableArray<ConnectionSettings> pgpools)
    {
        if (managers.TakeMapping("pcp") is not { } reader)
            return null;
        if (!managers.Has("pgpool"))
            problems.Add(reader.At, "'pcp' requires 'pgpool', which lists the hosts");
        else if (pgpools.DistinctBy(pgpool => pgpool.Host).Count() < pgpools.Count)
            problems.Add(reader.At, "'pcp' has one port, so each pgpool must have a host of its own");
        var port = reader.TakeValue("port", "a number from 1 to 65535", ParsePort) ?? PcpOptions.PortDefault;
        var (user, file) = (reader.TakeText("user"), reader.TakePath("passwordFile"));
        if (!reader.Has("user") || !reader.Has("passwordFile"))
            problems.Add(reader.At, "'pcp' requires 'user' and 'passwordFile': a login in pgpool's pcp.conf");
        return user is null || file is null ? null : new PcpOptions(port, user.Value, file);
    }

    static ushort? ParsePort(string text) =>
        ushort.TryParse(text, CultureInfo.InvariantCulture, out var port) && port > 0 ? port : null;

    PatroniOptions? ReadPatroni(MappingReader managers)
    {
        if (managers.Take("patroni") is YamlNode.Sequence)
            return new PatroniOptions { Urls = ReadUrls(managers, "patroni") };
        if (managers.TakeMapping("patroni") is not { } reader)
            return null;
        reader.Require("urls", "a list such as [http://db1:8008, http://db2:8008]");
        var (username, passwordFile) = (reader.TakeText("username"), reader.TakeText("passwordFile"));
        if ((username is null) != (passwordFile is null))
            problems.Add((username ?? passwordFile)!.At, "'username' and 'passwordFile' require each other");
        return new PatroniOptions
        {
            Urls = ReadUrls(reader, "urls"),
            Tls = ClientTlsReader.Read(reader),
            Username = username?.Value,
            PasswordFile = reader.ToPath(passwordFile),
        };
    }

    EquatableArray<Uri> ReadUrls(MappingReader reader, string key)
    {
        var urls = new List<Uri>();
        foreach (var setting in reader.ToTexts(reader.TakeList(key), "a URL of Patroni"))
            PatroniUrlReader.Add(urls, setting, problems);
        return [.. urls];
    }

    static RepmgrOptions? ReadRepmgr(MappingReader managers) =>
        managers.TakeFeature("repmgr", "true, false, or a mapping with the 'database' of its metadata") is { } reader
            ? new RepmgrOptions(reader.TakeText("database")?.Value ?? RepmgrOptions.DatabaseDefault)
            : null;

    EquatableArray<ConnectionSettings> ReadPgpools(MappingReader managers)
    {
        if (managers.TakeList("pgpool") is not { } list)
            return [];
        var port = ConnectionLayer.Of("port", PgpoolPortDefault, list.At);
        var texts = managers.ToTexts(list, "a pgpool");
        return [.. texts.SelectMany(text => _neighbours.Read(managers, text, port, "pgpool", "host=pool1 port=9999"))];
    }

    /// <summary>Reads <c>pgAutoFailover: host=monitor</c>, or a mapping with further keys.</summary>
    PgAutoFailoverOptions? ReadPgAutoFailover(MappingReader managers)
    {
        if (managers.TakeMapping("pgAutoFailover", shorthandKey: "monitor") is not { } reader)
            return null;
        var formation = reader.TakeText("formation")?.Value ?? PgAutoFailoverOptions.FormationDefault;
        var group = reader.TakeNumber("group", 0, "a whole number") ?? 0;
        if (reader.TakeText("monitor") is not { } monitor)
        {
            problems.Add(reader.At, "'monitor' is required: a connection string such as 'host=monitor'");
            return null;
        }
        var database = ConnectionLayer.Of("dbname", PgAutoFailoverOptions.DatabaseDefault, monitor.At);
        ConnectionSettings[] servers =
        [
            .. _neighbours.Read(reader, monitor, database, "the monitor", "host=monitor", "dbname"),
        ];
        if (servers.Length > 1)
            problems.Add(monitor.At, "pg_auto_failover has one monitor: give one host");
        return servers.Length == 0 ? null : new PgAutoFailoverOptions(servers[0], formation, group);
    }
}

/// <summary>Reads the URLs of Patroni's REST API.</summary>
internal static class PatroniUrlReader
{
    public static void Add(List<Uri> urls, Setting setting, Problems problems)
    {
        if (HttpUrl.Parse(setting.Value) is not { } url)
            problems.Add(setting.At, "the URL of Patroni's REST API must have the form http://db1:8008");
        // URLs appear in messages and in the web UI, so they must not contain a secret.
        else if (url.UserInfo.Length > 0)
            problems.Add(setting.At, "the URL must not contain credentials: use 'username' and 'passwordFile'");
        else if (url.PathAndQuery is not "/" || url.Fragment.Length > 0)
            problems.Add(setting.At, "the URL must not have a path: use the form http://db1:8008");
        else if (urls.Contains(url))
            problems.Add(setting.At, "duplicate URL of Patroni");
        else
            urls.Add(url);
    }
}
