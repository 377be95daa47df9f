using Primacy.Configuration.Libpq;
using Primacy.Configuration.Yaml;
using Primacy.Files;
using Primacy.Metrics.Scraping;

namespace Primacy.Configuration.PostgresExporter;

/// <summary>
/// The configuration in postgres_exporter's environment variables, so that Primacy can replace it without changes.
/// </summary>
internal sealed record PostgresExporterEnvironment
{
    public IReadOnlyList<ConnectionStringCluster> Clusters { get; init; } = [];

    public ExporterOptions? Exporter { get; init; }

    public Setting? Listen { get; init; }

    public static PostgresExporterEnvironment None { get; } = new();

    /// <summary>
    /// Reads the variables. Reports those in use and those without effect. Not used with a configuration file.
    /// </summary>
    /// <param name="hasConnections">Whether connection strings are given, which take precedence.</param>
    public static PostgresExporterEnvironment Read(
        ProcessEnvironment environment,
        bool hasConnections,
        Problems problems
    )
    {
        var variables = new ExporterVariables(environment);
        var clusters = new DataSourceReader(environment, variables, problems).Read(hasConnections);
        var inheritance = new PostgresExporterEnvironment
        {
            Clusters = clusters,
            Exporter = new ExporterFlagReader(environment, variables, problems).Read(isEnabled: clusters.Count > 0),
            Listen = variables.Use("PG_EXPORTER_WEB_LISTEN_ADDRESS"),
        };
        variables.Report(problems);
        return inheritance;
    }
}

/// <summary>
/// Reads the servers from <c>DATA_SOURCE_NAME</c>, or from <c>DATA_SOURCE_URI</c> and its companions. See
/// https://github.com/prometheus-community/postgres_exporter#environment-variables.
/// </summary>
internal sealed class DataSourceReader(ProcessEnvironment environment, ExporterVariables variables, Problems problems)
{
    const string Scheme = "postgresql://";

    static readonly string[] All =
    [
        "DATA_SOURCE_NAME",
        "DATA_SOURCE_URI_FILE",
        "DATA_SOURCE_URI",
        "DATA_SOURCE_USER_FILE",
        "DATA_SOURCE_USER",
        "DATA_SOURCE_PASS_FILE",
        "DATA_SOURCE_PASS",
    ];

    public IReadOnlyList<ConnectionStringCluster> Read(bool hasConnections)
    {
        if (hasConnections)
        {
            PassOver(All, "overridden by CONNINFO");
            return [];
        }
        if (variables.Use("DATA_SOURCE_NAME") is { } names)
        {
            PassOver(All[1..], "overridden by DATA_SOURCE_NAME");
            return [.. Split(names).Select(Cluster)];
        }
        if (ReadFileOrVariable("DATA_SOURCE_URI_FILE", "DATA_SOURCE_URI") is { } uri)
            return [FromParts(uri)];
        PassOver(All, "neither DATA_SOURCE_NAME nor DATA_SOURCE_URI is set");
        return [];
    }

    /// <summary>
    /// Splits at a comma only if another connection string follows. Other commas separate the hosts of one cluster,
    /// which postgres_exporter does not support.
    /// </summary>
    static IEnumerable<Setting> Split(Setting all)
    {
        var begin = 0;
        for (var comma = all.Value.IndexOf(','); comma >= 0; comma = all.Value.IndexOf(',', comma + 1))
        {
            if (!StartsConnectionString(all.Value[(comma + 1)..]))
                continue;
            yield return new Setting(all.Value[begin..comma], all.At.Offset(begin));
            begin = all.Value.Length - all.Value.AsSpan(comma + 1).TrimStart().Length;
        }
        // Templates leave a comma after the last entry, but it may also be the end of a password.
        var last = all.Value[begin..];
        if (ConnectionStringParser.Parse(last, out _) is not [.., { Keyword: "password" }])
            last = last.TrimEnd().TrimEnd(',');
        yield return new Setting(last, all.At.Offset(begin));
    }

    static bool StartsConnectionString(string rest)
    {
        var text = rest.TrimStart();
        var equals = text.IndexOf('=', StringComparison.Ordinal);
        return ConnectionStringParser.IsUri(text)
            || (equals > 0 && LibpqKeywords.Find(text[..equals].TrimEnd()) is { });
    }

    ConnectionStringCluster Cluster(Setting text) => WithTlsDefault(text.At, Parse(text));

    ConnectionLayer Parse(Setting text) =>
        ConnectionLayer.FromString(text, problems, isFromExporter: true).AddService(environment, problems);

    /// <summary>
    /// postgres_exporter's driver requires TLS by default. Keeping this default keeps existing connections encrypted.
    /// Unix sockets have no TLS.
    /// </summary>
    ConnectionStringCluster WithTlsDefault(SourceLocation at, params ConnectionLayer[] layers)
    {
        var host = new ConnectionLayers(layers, environment, problems).FindExplicit("host");
        var defaults = new ConnectionLayer();
        if (host is { } && !host.Value.StartsWith('/') && environment.GetVariable("PGSSLMODE") is null)
            defaults.Set("sslmode", new Setting("require", at));
        return new ConnectionStringCluster([.. layers, defaults], at, IsFromPostgresExporter: true);
    }

    /// <summary>
    /// Combines a URI without scheme and credentials, "db1:5432/postgres?sslmode=disable", with the other variables.
    /// </summary>
    ConnectionStringCluster FromParts(Setting uri)
    {
        var own = new ConnectionLayer();
        if (ReadFileOrVariable("DATA_SOURCE_USER_FILE", "DATA_SOURCE_USER") is { } user)
            own.Set("user", user);
        if (variables.Use("DATA_SOURCE_PASS_FILE") is { } file)
        {
            // The file is read for each connection, so that a changed password takes effect.
            var path = Path.GetFullPath(file.Value, environment.CurrentDirectory);
            own.Set(ConnectionLayer.PasswordFile, file with { Value = path });
            PassOver(["DATA_SOURCE_PASS"], "overridden by DATA_SOURCE_PASS_FILE");
        }
        else if (variables.Use("DATA_SOURCE_PASS") is { } password)
        {
            own.Set("password", password);
        }
        var whole = ConnectionStringParser.IsUri(uri.Value)
            ? uri
            : new Setting(Scheme + uri.Value, uri.At.Offset(-Scheme.Length));
        return WithTlsDefault(uri.At, own, Parse(whole));
    }

    /// <summary>
    /// Returns the content of the file that a variable names, or else the value of the other variable.
    /// </summary>
    Setting? ReadFileOrVariable(string fileVariable, string variable)
    {
        if (variables.Use(fileVariable) is not { } file)
            return variables.Use(variable);
        PassOver([variable], $"overridden by {fileVariable}");
        var (at, path) = (new SourceLocation(fileVariable), Path.GetFullPath(file.Value, environment.CurrentDirectory));
        var text = problems.TryRead(at, $"cannot read {InputFile.Show(path)}", () => TextFile.Read(path));
        return new Setting(text?.Trim() ?? "", at);
    }

    void PassOver(string[] names, string reason)
    {
        foreach (var name in names)
            variables.Ignore(name, reason);
    }
}

/// <summary>Converts postgres_exporter's <c>PG_EXPORTER_…</c> variables to the keys of <c>exporter:</c>.</summary>
internal sealed class ExporterFlagReader(ProcessEnvironment environment, ExporterVariables variables, Problems problems)
{
    /// <summary>
    /// The collectors that postgres_exporter calls default metrics. Those of the settings have a flag of their own.
    /// </summary>
    static readonly string[] DefaultMetrics =
    [
        "static",
        "stat_activity",
        "stat_archiver",
        "stat_database_conflicts",
        "stat_replication",
        "replication_slots",
    ];

    static readonly (string Variable, string Key)[] Values =
    [
        ("PG_EXPORTER_EXTEND_QUERY_PATH", "queries"),
        ("PG_EXPORTER_EXCLUDE_DATABASES", "excludeDatabases"),
        ("PG_EXPORTER_INCLUDE_DATABASES", "includeDatabases"),
        ("PG_EXPORTER_CONSTANT_LABELS", "constantLabels"),
        ("PG_EXPORTER_COLLECTION_TIMEOUT", "timeout"),
    ];

    readonly List<KeyValuePair<YamlNode.Text, YamlNode>> _keys = [];

    /// <summary>Returns the options; null if scraping is neither enabled nor configured.</summary>
    public ExporterOptions? Read(bool isEnabled)
    {
        foreach (var (variable, key) in Values)
        {
            if (variables.Use(variable) is { } value)
                Add(_keys, key, value);
        }
        if (variables.Use("PG_EXPORTER_AUTO_DISCOVER_DATABASES") is { } discover)
            Add(_keys, "autoDiscoverDatabases", NormalizeFlag(discover));
        ReadSwitches();
        variables.Ignore("PG_EXPORTER_METRIC_PREFIX", "the prefix is always pg", "pg");
        variables.Ignore("PG_EXPORTER_WEB_TELEMETRY_PATH", "the path is always /metrics", "/metrics");
        if (!isEnabled && _keys.Count == 0)
            return null;
        var place = new SourceLocation("environment");
        var item = new YamlNode.Mapping(_keys, place);
        var options = new ExporterReader(environment.CurrentDirectory, problems).Read(item) ?? new ExporterOptions();
        // postgres_exporter's timeout applies to the whole scrape, which one slow query may use up.
        return _keys.Exists(one => one.Key.Value == "timeout")
            ? options with
            {
                Times = options.Times with { Scrape = options.Times.Collector },
            }
            : options;
    }

    void ReadSwitches()
    {
        var off = new List<KeyValuePair<YamlNode.Text, YamlNode>>();
        AddDisabledCollectors("PG_EXPORTER_DISABLE_DEFAULT_METRICS", DefaultMetrics, off);
        AddDisabledCollectors("PG_EXPORTER_DISABLE_SETTINGS_METRICS", ["settings"], off);
        if (off.Count > 0)
            _keys.Add(new(new YamlNode.Text("collectors", off[0].Key.At), new YamlNode.Mapping(off, off[0].Key.At)));
    }

    void AddDisabledCollectors(string variable, string[] collectors, List<KeyValuePair<YamlNode.Text, YamlNode>> off)
    {
        if (variables.Use(variable) is not { } setting)
            return;
        var isDisabled = YamlBoolean.Parse(NormalizeFlag(setting).Value);
        if (isDisabled is null)
            problems.Add(setting.At with { Column = null }, $"the value must be true or false, got '{setting.Value}'");
        if (isDisabled is not true)
            return;
        foreach (var collector in collectors)
            Add(off, collector, setting with { Value = "false" });
    }

    static void Add(List<KeyValuePair<YamlNode.Text, YamlNode>> to, string key, Setting value)
    {
        var at = value.At with { Column = null, IsExact = false };
        to.Add(new(new YamlNode.Text(key, at), new YamlNode.Text(value.Value, at)));
    }

    /// <summary>Converts the additional boolean values that Go accepts.</summary>
    static Setting NormalizeFlag(Setting setting) =>
        setting.Value switch
        {
            "1" or "t" or "T" => setting with { Value = "true" },
            "0" or "f" or "F" => setting with { Value = "false" },
            _ => setting,
        };
}

/// <summary>Tracks which environment variables of postgres_exporter are used and which have no effect.</summary>
internal sealed class ExporterVariables(ProcessEnvironment environment)
{
    static readonly SourceLocation Place = new("environment");

    readonly List<string> _used = [];
    readonly List<string> _ignored = [];

    /// <summary>Returns a variable and records its use; null when it is not set.</summary>
    public Setting? Use(string name)
    {
        if (environment.GetVariable(name) is not { } value)
            return null;
        _used.Add(name);
        return new Setting(value, new SourceLocation(name, Column: 1, IsExact: true));
    }

    /// <summary>Records that a variable has no effect, unless it has the usual value.</summary>
    public void Ignore(string name, string reason, string? usual = null)
    {
        if (environment.GetVariable(name) is { } value && value != usual)
            _ignored.Add($"{name} ({reason})");
    }

    /// <summary>Reports the names only, as some values are secrets.</summary>
    public void Report(Problems problems)
    {
        if (_used.Count > 0)
            problems.Note(Place, $"using postgres_exporter variables: {string.Join(", ", _used)}");
        if (_ignored.Count > 0)
            problems.Warn(Place, $"ignored postgres_exporter variables: {string.Join(", ", _ignored)}");
    }
}
