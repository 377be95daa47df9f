using System.Runtime.Versioning;
using System.Text;
using Primacy.Configuration;
using Primacy.Configuration.PostgresExporter;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>Files and variables as editors, templates and other programs leave them.</summary>
[UnsupportedOSPlatform("windows")]
public sealed class HandWrittenInputTests : IDisposable
{
    const string Cluster = "clusters:\n  - name: a\n    ";
    const string Minimal = Cluster + "host: db1\n";
    const string Queries = Minimal + "exporter: { queries: other }";
    const string Query = "q: { query: SELECT 1 AS v, metrics: [{ v: { usage: GAUGE } }] }\n";

    readonly TemporaryDirectory _home = new();

    [Theory]
    [InlineData(Cluster + "host: db1, db2:5433 ,[::1]:7", "db1:5432 db2:5433 ::1:7")]
    [InlineData(Cluster + "instances: [{ host: 'db1:5433' }]", "db1:5433")]
    [InlineData(Cluster + "connection: host=db1:5433,db2 port=6", "db1:5433 db2:6")]
    [InlineData(Cluster + "host: /cloudsql/project:region:db", "/cloudsql/project:region:db:5432")]
    [InlineData("---\n---\n" + Minimal + "---\n# end\n", "db1:5432")]
    [InlineData("defaults:\n  # größe\n" + Minimal, "db1:5432")]
    public void File_UnusualButClear_IsAccepted(string yaml, string servers)
    {
        var instances = Assert.IsType<LoadedConfiguration.Valid>(LoadFile(yaml, "")).Options.Clusters[0].Instances;

        Assert.Equal(servers, string.Join(' ', instances.Select(i => $"{i.Connection.Host}:{i.Connection.Port}")));
    }

    [Theory]
    [InlineData(Cluster + "host: db1 db2", "", "3:11: invalid host 'db1 db2'")]
    [InlineData(Cluster + "host: db1;db2", "", "invalid host")]
    [InlineData(Cluster + "host: tcp://db1:5432", "", "invalid host")]
    [InlineData(Cluster + "host: db1,db2,", "", "ends with a comma")]
    [InlineData(Cluster + "host: /run/.s.PGSQL.5433", "", "use the directory of the socket")]
    [InlineData(Cluster + "instances: [{ host: 'db1:1', port: 2 }]", "", "'host' has another port")]
    [InlineData(Minimal + "    password: größe", "", "4:15: invalid YAML: this value is not UTF-8")]
    [InlineData("```yaml\n" + Minimal + "```", "", "1:1: invalid YAML: this is a code fence")]
    [InlineData(Minimal + "\0\0", "", "UTF-16 without a byte order mark")]
    [InlineData(Minimal + "defaults:\n\tuser: postgres", "", "5:1: invalid YAML: line starts with a tab")]
    [InlineData("defaults:\n  user:\u00C2\u00A0postgres\n  port: 1\n", "", "2:8: invalid YAML: no-break space")]
    [InlineData(Minimal + "webConfigFile: other", "# nothing\n---\n", "other:1:1: the file is empty")]
    [InlineData(Minimal + "exporter: { metrics: {} }", "", "move its 'customMetrics'")]
    [InlineData(Queries, "image: {}\nmetrics: { customMetrics: {} }", "values of a Helm chart")]
    [InlineData(Queries, "q: { query: x, metrics: [{ v: , usage: GAUGE, description: d }] }", "indent it")]
    [InlineData(Cluster + "connection: service=s servicefile=other", "[s]\nhost = a", "other:2:1: the line must be")]
    public void File_ThatCannotWork_HasOneErrorWithTheCause(string yaml, string other, string message) =>
        AssertOne(message, Assert.IsType<LoadedConfiguration.Invalid>(LoadFile(yaml, other)).Errors);

    [Theory]
    [InlineData(Minimal + "    passwordFile: other", "\n", "other is empty")]
    [InlineData(Minimal + "    passwordFile: other", "größe", "line 1 is not UTF-8")]
    [InlineData(Minimal + "    passFile: other", "# a\nhunter2", "other:2:1: skipped a line")]
    [InlineData(Minimal + "    passFile: other", "*:*:*:*:hunter2:x", "more than five fields")]
    [InlineData(Minimal + "    passFile: other", "*:*:*:*:hunter2ö", "is not UTF-8")]
    [InlineData(Minimal + "webConfigFile: other", "tls_server_config: { cert_file: '', key_file: '' }", "TLS is off")]
    [InlineData(Cluster + "connection: host=a,b target_session_attrs=read-write", "", "all hosts are probed")]
    [InlineData(Queries, Query + "---\n" + Query, "other:2:1: ignored a further document")]
    [InlineData(Queries, "q: { query: x, runonserver: '>=13.0.0,<16.0.0' }", "'q' has no 'metrics'")]
    [InlineData(Queries, "q: { query: x, metrics: [], runonserver: new }", "ignored 'runonserver'")]
    public void File_WithProbableMistake_HasOneWarning(string yaml, string other, string message) =>
        AssertOne(message, Assert.IsType<LoadedConfiguration.Valid>(LoadFile(yaml, other)).Warnings);

    [Fact]
    public void DefaultPassFile_ReadableByAll_HasWarning()
    {
        File.WriteAllText(_home[".pgpass"], "*:*:*:*:hunter2");
        File.SetUnixFileMode(_home[".pgpass"], UnixFileMode.UserRead | UnixFileMode.OtherRead);

        AssertOne(".pgpass: the file contains a password", LoadFile(Minimal, "").Warnings);
    }

    [Theory]
    [InlineData("PGSERVICE", "missing")]
    [InlineData("PGGSSENCMODE", "require")]
    [InlineData("PGSSLMAXPROTOCOLVERSION", "TLSv1.1")]
    [InlineData("PGPASSWORD", "gr\uFFFDe")]
    public void Variable_ThatCannotBeHonoured_IsRejectedByName(string name, string value) =>
        AssertOne(
            $"{name}: ",
            Assert.IsType<LoadedConfiguration.Invalid>(Load(new() { Connections = ["host=a"] }, (name, value))).Errors
        );

    [Fact]
    public void Variables_WithoutParameter_AreHonoured()
    {
        var loaded = Load(
            new() { Connections = ["host=a"] },
            ("PGREQUIRESSL", "1"),
            ("PGGEQO", "off"),
            ("PGTZ", "CET")
        );

        var settings = Assert.IsType<LoadedConfiguration.Valid>(loaded).Options.Clusters[0].Instances[0].Connection;
        Assert.Equal(("Require", "-c geqo=off", "CET"), ($"{settings.SslMode}", settings.Options, settings.TimeZone));
    }

    [Fact]
    public void DataSourceName_SettingsOfTheServer_BecomeOptions()
    {
        const string Text =
            "postgres://a?statement_timeout=30000&binary_parameters=yes&options=-e, "
            + "postgres://b?search_path=x,%20y&enable_seqscan=off,";

        var clusters = Assert
            .IsType<LoadedConfiguration.Valid>(Load(new(), ("DATA_SOURCE_NAME", Text)))
            .Options.Clusters;

        Assert.Equal(
            ["-e -c statement_timeout=30000", @"-c search_path=x,\ y -c enable_seqscan=off"],
            clusters.Select(cluster => cluster.Instances[0].Connection.Options)
        );
    }

    [Theory]
    [InlineData("postgres://a?sslmod=require", "Did you mean 'sslmode'?")]
    [InlineData("postgres://a/one,postgres://a/two", "PG_EXPORTER_AUTO_DISCOVER_DATABASES")]
    public void DataSourceName_Invalid_NamesTheSolution(string text, string message) =>
        AssertOne(message, Assert.IsType<LoadedConfiguration.Invalid>(Load(new(), ("DATA_SOURCE_NAME", text))).Errors);

    [Fact]
    public void DataSourceName_PasswordThatEndsWithComma_KeepsIt()
    {
        var loaded = Assert.IsType<LoadedConfiguration.Valid>(Load(new(), ("DATA_SOURCE_NAME", "host=a password=x,")));

        Assert.Equal("x,", loaded.Options.Clusters[0].Instances[0].Connection.Password);
    }

    [Fact]
    public void Service_WithPasswordReadableByAll_HasWarningAboutItsFileOnly()
    {
        File.WriteAllText(_home[".pg_service.conf"], "[s]\nhost=a\npassword=hunter2");
        File.SetUnixFileMode(_home[".pg_service.conf"], UnixFileMode.UserRead | UnixFileMode.OtherRead);

        AssertOne(
            ".pg_service.conf: the file contains a password",
            LoadFile(Cluster + "connection: service=s", "").Warnings
        );
    }

    [Theory]
    [InlineData("host=' HOME'", "must be a host and port")]
    [InlineData("host=[HOME]", "must be a host and port")]
    [InlineData("host=a service=s servicefile=HOME/other", "'service' is not allowed")]
    [InlineData("host=a search_path=x", "'options' is not allowed")]
    public void ScrapeTarget_CannotNameLocalFilesOrSettings(string target, string message)
    {
        var text = $"password=x {target.Replace("HOME", _home.Path, StringComparison.Ordinal)}";

        var (_, error) = new ScrapeTargetReader(TestEnvironment.Nothing).Read(text, null, null);

        Assert.Contains(message, error, StringComparison.Ordinal);
    }

    public void Dispose() => _home.Dispose();

    static void AssertOne(string message, IReadOnlyList<ConfigurationError> problems)
    {
        var problem = Assert.Single(problems).ToString();
        Assert.Contains(message, problem, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", problem, StringComparison.Ordinal);
    }

    /// <summary>Saves the configuration and the file "other" as an editor does that uses Latin-1.</summary>
    LoadedConfiguration LoadFile(string yaml, string other)
    {
        File.WriteAllText(_home["primacy.yaml"], yaml, Encoding.Latin1);
        File.WriteAllText(_home["other"], other, Encoding.Latin1);
        File.SetUnixFileMode(_home["other"], UnixFileMode.UserRead);
        return Load(new() { ConfigFile = _home["primacy.yaml"] });
    }

    LoadedConfiguration Load(CommandLineSettings settings, params (string, string)[] variables) =>
        new ConfigurationSource(
            settings,
            TestEnvironment.With(variables) with
            {
                FileExists = File.Exists,
                HomeDirectory = _home.Path,
            }
        ).Load();
}
