using System.Globalization;
using Primacy.Configuration.Libpq;
using Primacy.Evidence;
using Primacy.Notifications.Http;
using Primacy.Postgres;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>managers:</c> of a cluster or of the defaults.</summary>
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

    /// <summary>Checks each key by itself. What they require of each other is checked for each cluster.</summary>
    public static ManagerDefaults ReadDefaults(MappingReader defaults)
    {
        var item = defaults.Take("managers");
        if (Open(defaults, item) is not { } reader)
            return new(item);
        _ = ReadRepmgr(reader);
        _ = reader.ToTexts(reader.TakeList("pgpool"), "a pgpool");
        if (reader.Take("patroni") is YamlNode.Sequence)
            _ = ReadUrls(reader, "patroni");
        else if (reader.TakeMapping("patroni") is { } patroni)
            _ = ReadPatroniKeys(patroni);
        if (reader.TakeMapping("pcp") is { } pcp)
            _ = ReadPcpKeys(pcp);
        if (reader.TakeMapping("pgAutoFailover", shorthandKey: "monitor") is { } monitor)
            _ = ReadMonitorKeys(monitor);
        return new(item);
    }

    public ManagerOptions Read(MappingReader cluster, ManagerDefaults defaults)
    {
        var item = defaults.ApplyTo(cluster.Take("managers"));
        if (Open(cluster, item) is not { } reader)
            return ManagerOptions.None with { IsNone = item is YamlNode.Text { Value: "none" } };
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

    static MappingReader? Open(MappingReader parent, YamlNode? item)
    {
        if (item is YamlNode.Text { Value: not "none" and var value })
            parent.Problems.Add(
                item.At,
                $"'managers' must be none, or a mapping such as {{ repmgr: true }}, got '{value}'"
            );
        return item is null or YamlNode.Text ? null : parent.Open(item, "'managers'");
    }

    PcpOptions? ReadPcp(MappingReader managers, EquatableArray<ConnectionSettings> pgpools)
    {
        if (managers.TakeMapping("pcp") is not { } reader)
            return null;
        if (!managers.Has("pgpool"))
            problems.Add(reader.At, "'pcp' requires 'pgpool', which lists the hosts");
        else if (pgpools.DistinctBy(pgpool => pgpool.Host).Count() < pgpools.Count)
            problems.Add(reader.At, "'pcp' has one port, so each pgpool must have a host of its own");
        if (!reader.Has("user") || !reader.Has("passwordFile"))
            problems.Add(reader.At, "'pcp' requires 'user' and 'passwordFile': a login in pgpool's pcp.conf");
        return ReadPcpKeys(reader);
    }

    static PcpOptions? ReadPcpKeys(MappingReader reader)
    {
        var port = reader.TakeValue("port", "a number from 1 to 65535", ParsePort) ?? PcpOptions.PortDefault;
        var (user, file) = (reader.TakeText("user"), reader.TakePath("passwordFile"));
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
        ClientTlsReader.Check(reader);
        return ReadPatroniKeys(reader);
    }

    static PatroniOptions ReadPatroniKeys(MappingReader reader) =>
        new()
        {
            Urls = ReadUrls(reader, "urls"),
            Tls = ClientTlsReader.ReadKeys(reader),
            Username = reader.TakeText("username")?.Value,
            PasswordFile = reader.TakePath("passwordFile"),
        };

    static EquatableArray<Uri> ReadUrls(MappingReader reader, string key)
    {
        var urls = new List<Uri>();
        foreach (var setting in reader.ToTexts(reader.TakeList(key), "a URL of Patroni"))
            PatroniUrlReader.Add(urls, setting, reader.Problems);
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
        var (monitor, formation, group) = ReadMonitorKeys(reader);
        if (monitor is null)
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

    static (Setting? Monitor, string Formation, int Group) ReadMonitorKeys(MappingReader reader) =>
        (
            reader.TakeText("monitor"),
            reader.TakeText("formation")?.Value ?? PgAutoFailoverOptions.FormationDefault,
            reader.TakeNumber("group", 0, "a whole number") ?? 0
        );
}

/// <summary>
/// <c>managers:</c> of the defaults. Its nodes are merged with those of a cluster, so each error keeps its position.
/// </summary>
internal sealed record ManagerDefaults(YamlNode? Item)
{
    /// <summary>Returns the managers that a cluster lists, or else the complete ones, with inherited keys.</summary>
    public YamlNode? ApplyTo(YamlNode? own)
    {
        if (Item is not YamlNode.Mapping defaults)
            return own ?? Item;
        own ??= defaults with { Entries = [.. defaults.Entries.Where(one => IsComplete(one.Key.Value, one.Value))] };
        if (own is not YamlNode.Mapping listed)
            return own;
        // 'pcp' is not a manager, but the login for the pgpools.
        var inheritsPcp = Find(listed, "pgpool") is not null && Find(listed, "pcp") is null;
        return listed with
        {
            Entries =
            [
                .. listed.Entries.Select(one =>
                    KeyValuePair.Create(one.Key, Merge(one.Key.Value, one.Value, Find(defaults, one.Key.Value)))
                ),
                .. defaults.Entries.Where(one => inheritsPcp && one.Key.Value is "pcp"),
            ],
        };
    }

    static bool IsComplete(string manager, YamlNode item) =>
        manager switch
        {
            "patroni" => Find(Expand(manager, item), "urls") is not null,
            "pgAutoFailover" => Find(Expand(manager, item), "monitor") is not null,
            _ => manager is not "pcp",
        };

    static YamlNode Merge(string manager, YamlNode own, YamlNode? inherited) =>
        Expand(manager, own) is { } keys && Expand(manager, inherited) is { } others
            ? keys with
            {
                Entries =
                [
                    .. keys.Entries,
                    .. others.Entries.ExceptBy(
                        keys.Entries.SelectMany(one => ListReplaced(one.Key.Value)),
                        one => one.Key.Value
                    ),
                ],
            }
            : own;

    /// <summary>Returns the keys that a cluster's own key replaces: a secret belongs to its identity.</summary>
    static string[] ListReplaced(string key) =>
        key switch
        {
            "cert" => [key, "key"],
            "username" or "user" => [key, "passwordFile"],
            _ => [key],
        };

    /// <summary>Returns a short form as the mapping that it stands for; null if a value has no such form.</summary>
    static YamlNode.Mapping? Expand(string manager, YamlNode? item) =>
        (manager, item) switch
        {
            ("patroni", YamlNode.Sequence { Items.Count: > 0 } urls) => new([new(new("urls", urls.At), urls)], urls.At),
            ("pgAutoFailover", YamlNode.Text text) => new([new(new("monitor", text.At), text)], text.At),
            ("repmgr", YamlNode.Text { Value: "true" } flag) => new([], flag.At),
            _ => item as YamlNode.Mapping,
        };

    static YamlNode? Find(YamlNode.Mapping? mapping, string key) =>
        mapping?.Entries.FirstOrDefault(one => one.Key.Value == key).Value;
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
