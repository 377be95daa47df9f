using Primacy.Configuration;
using Primacy.Configuration.PostgresExporter;
using Primacy.Configuration.Yaml;
using Primacy.Metrics.Scraping;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>Targets and auth modules in postgres_exporter's format.</summary>
public sealed class ScrapeTargetReaderTests : IDisposable
{
    const string Modules = """
        auth_modules:
          main:
            type: userpass
            userpass: { username: scraper, password: secret }
            options: { sslmode: disable, dbname: shop }
          bare:
            type: userpass
            userpass: { username: scraper, password: secret }
        """;

    readonly TemporaryDirectory _directory = new();

    [Theory]
    [InlineData("db1:5433", "host=db1 port=5433 user=scraper dbname=shop")]
    [InlineData("db1", "host=db1 port=5432 user=scraper dbname=shop")]
    [InlineData("[2001:db8::1]:5433", "host=2001:db8::1 port=5433 user=scraper dbname=shop")]
    [InlineData("postgresql://me:mine@db1/other?sslmode=require", "host=db1 port=5432 user=scraper dbname=shop")]
    [InlineData("host=db1 user=me port=5433", "host=db1 port=5433 user=scraper dbname=shop")]
    public void Read_ModuleOverridesTarget(string target, string expected)
    {
        var (settings, error) = Read(target, Module("main"));

        Assert.Null(error);
        Assert.Equal(expected, settings!.ToString());
        Assert.Equal(("secret", SslMode.Disable), (settings.Password, settings.SslMode));
    }

    [Fact]
    public void Read_WithoutModuleValue_UsesTargetAndRequiresTls()
    {
        var (settings, _) = Read("db1:5433/other", Module("bare"));

        Assert.Equal("host=db1 port=5433 user=scraper dbname=other", settings!.ToString());
        Assert.Equal(SslMode.Require, settings.SslMode);
        Assert.Equal("mine", Read("postgresql://me:mine@db1", null).Settings!.Password);
    }

    [Theory]
    [InlineData("db1:5432", "auth_module is required for a target that is not configured")]
    [InlineData("postgresql://me@db1", "auth_module is required for a target that is not configured")]
    [InlineData("host=/tmp password=x", "the target must be a host and port such as db1:5432")]
    [InlineData("postgresql://:x@/postgres?host=/tmp", "the target must be a host and port such as db1:5432")]
    [InlineData("password=x", "the target must be a host and port such as db1:5432")]
    [InlineData("postgresql://a:x@db1,db2/", "the target must be a single server")]
    [InlineData("postgresql://a:x@db1:port/", "the port must be between 1 and 65535")]
    [InlineData("host=db1 password=x prt=1", "unknown connection parameter 'prt'. Did you mean 'port'?")]
    [InlineData("host=db1 password=x passfile=/etc/shadow", "'passfile' is not allowed in a target: ")]
    [InlineData("postgresql://a:x@db1?sslkey=/root/key", "'sslkey' is not allowed in a target: ")]
    [InlineData("postgresql://a:x@db1?sslmode=no", "sslmode must be one of disable, ")]
    public void Read_InvalidTarget_ReturnsError(string target, string reason)
    {
        var (settings, error) = Read(target, null);

        Assert.Null(settings);
        Assert.StartsWith(reason, error, StringComparison.Ordinal);
    }

    [Fact]
    public void Read_UnconfiguredTarget_IgnoresEnvironment()
    {
        var environment = TestEnvironment.With(("PGPASSWORD", "ours"), ("PGHOST", "db9"), ("PGSSLMODE", "disable"));

        Assert.Null(new ScrapeTargetReader(environment).Read("db1:5432", null, null).Settings);
        Assert.Equal(
            SslMode.Require,
            new ScrapeTargetReader(environment).Read("db1", null, Module("bare")).Settings!.SslMode
        );
    }

    [Fact]
    public void Read_ConfiguredServer_ModuleOverridesOnlyItsValues()
    {
        var configured = new ConnectionSettings
        {
            Host = "db1",
            User = "primacy",
            PasswordFile = "/etc/password",
            SslMode = SslMode.VerifyFull,
            SslRootCert = "/etc/root.crt",
            Database = "postgres",
        };

        var bare = new ScrapeTargetReader(TestEnvironment.Nothing)
            .Read("orders/db1", configured, Module("bare"))
            .Settings!;
        var main = new ScrapeTargetReader(TestEnvironment.Nothing)
            .Read("orders/db1", configured, Module("main"))
            .Settings!;

        Assert.Equal(configured with { User = "scraper", Password = "secret", PasswordFile = null }, bare);
        Assert.Equal((SslMode.Disable, "shop", null), (main.SslMode, main.Database, main.SslRootCert));
    }

    [Theory]
    [InlineData("password,scram-sha-256", AuthenticationMethods.ScramSHA256)]
    [InlineData(
        "!md5",
        AuthenticationMethods.GSS
            | AuthenticationMethods.SSPI
            | AuthenticationMethods.ScramSHA256
            | AuthenticationMethods.None
    )]
    public void Read_ConfiguredServer_ModuleCanOnlyExcludeAuthenticationMethods(string text, object expected)
    {
        var discovered = new ConnectionSettings
        {
            Host = "db1",
            User = "primacy",
            RequireAuth = AuthenticationMethods.All & ~AuthenticationMethods.Password,
        };
        var module = Module("bare") with { Options = [new AuthOption("require_auth", text)] };

        var read = new ScrapeTargetReader(TestEnvironment.Nothing).Read("orders/db1", discovered, module);

        Assert.Equal(expected, read.Settings!.RequireAuth);
    }

    [Fact]
    public void AuthModules_InlineAndInFile_AreEqual()
    {
        var one = Configure("authModules: postgres_exporter.yml").AuthModules;
        var same = Configure(
            $"authModules:\n{Modules[(Modules.IndexOf('\n', StringComparison.Ordinal) + 1)..]}"
        ).AuthModules;

        Assert.Equal(one, same);
        Assert.DoesNotContain("secret", string.Join(' ', one), StringComparison.Ordinal);
        Assert.Equal([], Configure("authModules:").AuthModules);
    }

    [Fact]
    public void AuthModulesFile_ReportsErrorsAndInsecurePermissions()
    {
        File.WriteAllText(_directory["bad.yml"], "auth_modules:\n  a: { type: userpass, usrpass: {} }\nmodules: {}\n");
        var problems = new Problems();
        ReadOptions("authModules: bad.yml\nallowUnconfiguredTargets: true", problems);

        Assert.Equal(
            [
                "bad.yml:2:3: 'a' requires 'userpass' with 'username' and 'password'",
                "bad.yml:2:24: unknown key 'usrpass'. Did you mean 'userpass'?",
                "bad.yml:3:1: unknown key 'modules'. Known keys: auth_modules.",
            ],
            problems.Errors.Select(error => error.ToString())
        );
        Assert.StartsWith(
            "bad.yml: the file contains a password and is readable by all users",
            Assert.Single(problems.Warnings).ToString(),
            StringComparison.Ordinal
        );
    }

    public void Dispose() => _directory.Dispose();

    static (ConnectionSettings? Settings, string? Error) Read(string target, AuthModule? module) =>
        new ScrapeTargetReader(TestEnvironment.Nothing).Read(target, null, module);

    AuthModule Module(string name) =>
        Configure("authModules: postgres_exporter.yml").AuthModules.Single(module => module.Name == name);

    ExporterOptions Configure(string yaml)
    {
        File.WriteAllText(_directory["postgres_exporter.yml"], Modules);
        var problems = new Problems();
        var options = ReadOptions(yaml, problems);
        Assert.Empty(problems.Errors);
        return options!;
    }

    ExporterOptions? ReadOptions(string yaml, Problems problems) =>
        new ExporterReader(_directory.Path, problems).Read(
            YamlReader.Read("primacy.yaml", new StringReader(yaml), problems)
        );
}
