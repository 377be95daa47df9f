using System.Net;
using Primacy.Configuration;
using Primacy.Metrics.Scraping;
using Primacy.Monitoring;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>Primacy as a replacement for postgres_exporter, with its environment variables.</summary>
public sealed class PostgresExporterEnvironmentTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    [Fact]
    public void DataSourceUri_WithUserAndPassword_DefinesScrapedCluster()
    {
        var loaded = Load(
            ("DATA_SOURCE_URI", "db1:5433/shop?sslmode=require"),
            ("DATA_SOURCE_USER", "scraper"),
            ("DATA_SOURCE_PASS", "p@ss:/w,rd")
        );

        var options = Valid(loaded);
        var cluster = Assert.Single(options.Clusters);
        var connection = Assert.Single(cluster.Instances).Connection;
        Assert.Equal("db1", cluster.Name);
        Assert.Equal("host=db1 port=5433 user=scraper dbname=shop", connection.ToString());
        Assert.Equal("p@ss:/w,rd", connection.Password);
        Assert.Equal(new ExporterOptions(), options.Exporter);
        Assert.Equal(
            "environment: using postgres_exporter variables: DATA_SOURCE_URI, DATA_SOURCE_USER, DATA_SOURCE_PASS",
            Assert.Single(loaded.Notes).ToString()
        );
        Assert.Empty(loaded.Warnings);
    }

    [Fact]
    public void FileVariables_OverridePlainVariables()
    {
        File.WriteAllText(_directory["uri"], "db1\n");
        File.WriteAllText(_directory["user"], " scraper\n");

        var loaded = Load(
            ("DATA_SOURCE_URI_FILE", _directory["uri"]),
            ("DATA_SOURCE_URI", "db2"),
            ("DATA_SOURCE_USER_FILE", _directory["user"]),
            ("DATA_SOURCE_USER", "other"),
            ("DATA_SOURCE_PASS_FILE", "password"),
            ("DATA_SOURCE_PASS", "other")
        );

        var connection = Valid(loaded).Clusters[0].Instances[0].Connection;
        Assert.Equal(("db1", "scraper"), (connection.Host, connection.User));
        Assert.Equal((null, "/work/password"), (connection.Password, connection.PasswordFile));
        Assert.Contains(
            loaded.Warnings,
            warning => warning.ToString().Contains("DATA_SOURCE_PASS (overridden by", StringComparison.Ordinal)
        );
    }

    [Theory]
    [InlineData("port=5432,port=6432", "postgresql:5432", "postgresql-6432:6432")]
    [InlineData("postgresql://a:x,y@db1/p,postgres://db2:5433", "db1:5432", "db2:5433")]
    [InlineData("host=db1 user=a, host = db2", "db1:5432", "db2:5432")]
    [InlineData("host=db1,db2,db3 user=a", "db1:5432+5432+5432")]
    [InlineData("postgresql://a@db1,db2:5433/p?sslmode=disable", "db1:5432+5433")]
    public void DataSourceName_IsSplitBetweenConnectionStrings(string text, params string[] expected)
    {
        var clusters = Valid(Load(("DATA_SOURCE_NAME", text))).Clusters;

        Assert.Equal(
            expected,
            clusters.Select(cluster =>
                $"{cluster.Name.Replace("var-run-", "", StringComparison.Ordinal)}:"
                + string.Join('+', cluster.Instances.Select(instance => instance.Connection.Port))
            )
        );
    }

    [Theory]
    [InlineData("host=db1", "", SslMode.Require)]
    [InlineData("postgresql://db1/", "", SslMode.Require)]
    [InlineData("host=db1 sslmode=disable", "", SslMode.Disable)]
    [InlineData("host=db1", "allow", SslMode.Allow)]
    [InlineData("host=/var/run/postgresql/", "", SslMode.Prefer)]
    internal void DataSourceName_WithoutSslMode_RequiresTls(string text, string variable, SslMode expected)
    {
        var options = Valid(Load(("DATA_SOURCE_NAME", text), ("PGSSLMODE", variable)));

        Assert.Equal(expected, options.Clusters[0].Instances[0].Connection.SslMode);
    }

    [Fact]
    public void InvalidVariables_AreReportedWithoutPasswords()
    {
        var errors = Errors(
            ("DATA_SOURCE_NAME", "host=db1 password=secret,host=db2 prt=1"),
            ("PG_EXPORTER_COLLECTION_TIMEOUT", "1h"),
            ("PG_EXPORTER_AUTO_DISCOVER_DATABASES", "perhaps"),
            ("PG_EXPORTER_DISABLE_SETTINGS_METRICS", "perhaps"),
            ("PG_EXPORTER_CONSTANT_LABELS", "cluster=a"),
            ("PG_EXPORTER_EXTEND_QUERY_PATH", "no-such.yaml"),
            ("PG_EXPORTER_WEB_LISTEN_ADDRESS", "9187")
        );

        Golden.Verify("bad-exporter-variables", string.Join('\n', errors));
        Assert.DoesNotContain("secret", string.Join('\n', errors), StringComparison.Ordinal);
    }

    [Fact]
    public void MissingFile_IsReported()
    {
        var errors = Errors(("DATA_SOURCE_URI", "db1"), ("DATA_SOURCE_USER_FILE", "/no/such/file"));

        Assert.Equal(["DATA_SOURCE_USER_FILE: cannot read /…: no such file"], errors);
    }

    [Fact]
    public void ExporterFlags_SetExporterOptions()
    {
        File.WriteAllText(_directory["q.yaml"], "one: { query: SELECT 1 AS v, metrics: [{ v: { usage: GAUGE } }] }");
        var loaded = Load(
            ("DATA_SOURCE_NAME", "host=db1"),
            ("PG_EXPORTER_EXTEND_QUERY_PATH", _directory["q.yaml"]),
            ("PG_EXPORTER_DISABLE_DEFAULT_METRICS", "true"),
            ("PG_EXPORTER_DISABLE_SETTINGS_METRICS", "1"),
            ("PG_EXPORTER_AUTO_DISCOVER_DATABASES", "T"),
            ("PG_EXPORTER_EXCLUDE_DATABASES", "a, b"),
            ("PG_EXPORTER_INCLUDE_DATABASES", "c"),
            ("PG_EXPORTER_CONSTANT_LABELS", "team=x,site=y"),
            ("PG_EXPORTER_COLLECTION_TIMEOUT", "1m"),
            ("PG_EXPORTER_WEB_LISTEN_ADDRESS", ":9187"),
            ("PG_EXPORTER_METRIC_PREFIX", "pg"),
            ("PG_EXPORTER_WEB_TELEMETRY_PATH", "/metrics")
        );

        var options = Valid(loaded);
        var exporter = options.Exporter!;
        Assert.Equal("one", Assert.Single(exporter.Queries).Name);
        Assert.Equivalent(
            (string[])
                [
                    "static",
                    "stat_activity",
                    "stat_archiver",
                    "stat_database_conflicts",
                    "stat_replication",
                    "replication_slots",
                    "settings",
                ],
            exporter.Collectors.Where(one => !one.IsOn).Select(one => one.Name),
            strict: true
        );
        Assert.True(exporter.Databases.IsDiscoveryEnabled);
        Assert.Equal(["a", "b"], exporter.Databases.Exclude);
        Assert.Equal(["c"], exporter.Databases.Include);
        Assert.Equal([new ConstantLabel("team", "x"), new ConstantLabel("site", "y")], exporter.ConstantLabels);
        Assert.Equal(TimeSpan.FromMinutes(1), exporter.Times.Collector);
        Assert.Equal(TimeSpan.FromMinutes(1), exporter.Times.Scrape);
        Assert.Equal(new IPEndPoint(IPAddress.Any, 9187), options.Listen);
        Assert.Empty(loaded.Warnings);
    }

    [Fact]
    public void IgnoredVariables_AreReportedInOneLine()
    {
        var loaded = Load(
            ("DATA_SOURCE_NAME", "host=db1 password=secret"),
            ("DATA_SOURCE_URI", "db2"),
            ("DATA_SOURCE_PASS", "secret"),
            ("PG_EXPORTER_METRIC_PREFIX", "mine"),
            ("PG_EXPORTER_WEB_TELEMETRY_PATH", "/other")
        );

        Assert.Equal(
            "environment: ignored postgres_exporter variables: DATA_SOURCE_URI (overridden by DATA_SOURCE_NAME), "
                + "DATA_SOURCE_PASS (overridden by DATA_SOURCE_NAME), PG_EXPORTER_METRIC_PREFIX (the prefix is always pg), "
                + "PG_EXPORTER_WEB_TELEMETRY_PATH (the path is always /metrics)",
            Assert.Single(loaded.Warnings).ToString()
        );
        Valid(loaded);
    }

    [Fact]
    public void CommandLine_OverridesEnvironment()
    {
        var settings = new CommandLineSettings { Connections = ["host=db9"], Listen = "none" };
        var loaded = Load(settings, ("DATA_SOURCE_NAME", "host=db1"), ("PG_EXPORTER_WEB_LISTEN_ADDRESS", ":9187"));

        var options = Valid(loaded);
        Assert.Equal("db9", Assert.Single(options.Clusters).Name);
        Assert.Null(options.Exporter);
        Assert.Null(options.Listen);
        Assert.Contains(
            "DATA_SOURCE_NAME (overridden by CONNINFO)",
            loaded.Warnings[0].Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void NameAndPatroniOptions_ApplyToEnvironment()
    {
        var settings = new CommandLineSettings { Names = ["orders"], Patroni = ["http://db1:8008"] };
        var cluster = Valid(Load(settings, ("DATA_SOURCE_URI", "db1"))).Clusters[0];

        Assert.Equal("orders", cluster.Name);
        Assert.NotNull(cluster.Managers.Patroni);
    }

    [Fact]
    public void ConfigurationFile_DisablesVariables()
    {
        File.WriteAllText(_directory["primacy.yaml"], "clusters: [{ name: a, host: a1 }]");
        var settings = new CommandLineSettings { ConfigFile = _directory["primacy.yaml"] };
        var loaded = Load(settings, ("DATA_SOURCE_NAME", "host=db1"), ("PG_EXPORTER_CONSTANT_LABELS", "a=b"));

        Assert.Equal("a", Assert.Single(Valid(loaded).Clusters).Name);
        Assert.Null(Valid(loaded).Exporter);
        Assert.Empty(loaded.Notes);
    }

    [Fact]
    public void MissingDataSource_IsReported()
    {
        Assert.Equal(
            ["CONNINFO: a connection string such as 'host=db1,db2,db3 user=primacy' or --config FILE is required"],
            Errors()
        );
        var loaded = Load(("DATA_SOURCE_USER", "scraper"));
        Assert.Equal(
            "environment: ignored postgres_exporter variables: DATA_SOURCE_USER "
                + "(neither DATA_SOURCE_NAME nor DATA_SOURCE_URI is set)",
            Assert.Single(loaded.Warnings).ToString()
        );
    }

    public void Dispose() => _directory.Dispose();

    static LoadedConfiguration Load(params (string, string)[] variables) => Load(new CommandLineSettings(), variables);

    static LoadedConfiguration Load(CommandLineSettings settings, params (string, string)[] variables) =>
        new ConfigurationSource(settings, TestEnvironment.With(variables)).Load();

    static WatchOptions Valid(LoadedConfiguration loaded)
    {
        if (loaded is LoadedConfiguration.Invalid invalid)
            Assert.Fail(string.Join('\n', invalid.Errors));
        return Assert.IsType<LoadedConfiguration.Valid>(loaded).Options;
    }

    static IEnumerable<string> Errors(params (string, string)[] variables) =>
        Assert.IsType<LoadedConfiguration.Invalid>(Load(variables)).Errors.Select(error => error.ToString());
}
