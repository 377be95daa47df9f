using Primacy.Configuration;
using Primacy.Configuration.Libpq;
using Primacy.Monitoring;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class ConnectionReaderTests
{
    const string RootDefault = "/home/me/.postgresql/root.crt";

    [Theory]
    [InlineData("host=db1,db2,db3 port=5433", "db1:5433 db2:5433 db3:5433")]
    [InlineData("host=db1,db2,db3 port=5432,,5434", "db1:5432 db2:5432 db3:5434")]
    [InlineData("host=db1", "db1:5432")]
    [InlineData("user=x", "/var/run/postgresql:5432")]
    [InlineData("host=,db2 port=1,2", "/var/run/postgresql:1 db2:2")]
    [InlineData("hostaddr=10.0.0.1,::1", "10.0.0.1:5432 [::1]:5432")]
    [InlineData("postgres://[::1],h2:7", "[::1]:5432 h2:7")]
    public void Read_HostsAndPorts_AreCombinedAsInLibpq(string text, string expected) =>
        Assert.Equal(expected, string.Join(' ', Read(text).Select(i => i.Instance.Id.Name)));

    [Theory]
    [InlineData("", "All")]
    [InlineData("scram-sha-256", "ScramSHA256")]
    [InlineData("scram-sha-256,none", "ScramSHA256, None")]
    [InlineData("!password,!md5,!oauth", "GSS, SSPI, ScramSHA256, None")]
    public void Read_RequireAuth_AcceptsTheMethodsThatLibpqAccepts(string text, string expected) =>
        Assert.Equal(expected, Read($"host=a require_auth='{text}'")[0].Connection.RequireAuth.ToString());

    [Fact]
    public void Read_Hostaddr_IsConnectedToAndHostKeepsItsName()
    {
        var members = Read("host=db1,db2 hostaddr=10.0.0.1,10.0.0.2");

        Assert.Equal(["db1", "db2"], members.Select(m => m.Instance.Host));
        Assert.Equal(["10.0.0.1", "10.0.0.2"], members.Select(m => m.Connection.Host));
    }

    [Theory]
    [InlineData("host=a,b port=1,2,3", 15, "port has 3 entries and host has 2")]
    [InlineData("host=a port=x", 13, "between 1 and 65535")]
    [InlineData("host=a port=65536", 13, "between 1 and 65535")]
    [InlineData("host=a port=0", 13, "between 1 and 65535")]
    [InlineData("host=a hostaddr=1.1.1.1,2.2.2.2", 17, "hostaddr has 2 entries and host has 1")]
    [InlineData("hostaddr=db1", 10, "hostaddr must be an IP address")]
    [InlineData("host=a,b,A", 6, "duplicate address A:5432")]
    [InlineData("host=a sslmode=requrie", 16, "Did you mean 'require'?")]
    [InlineData("host=a conect_timeout=1", 8, "Did you mean 'connect_timeout'?")]
    [InlineData("host=a connect_timeout=2s", 24, "whole number of seconds")]
    [InlineData("host=a enable_seqscan=off", 8, "options='-c NAME=VALUE'")]
    [InlineData("host=a service=orders", 16, "the service 'orders' is not defined")]
    [InlineData("host=a require_auth=scram", 21, "must be a list of password, md5")]
    [InlineData("host=a require_auth=!md5,password", 21, "either all with '!' or none")]
    [InlineData("host=a require_auth=oauth", 21, "a method that Primacy supports")]
    [InlineData("host=a channel_binding=yes", 24, "disable, prefer or require")]
    [InlineData("host=a sslcert=/no", 16, "'/no' does not exist")]
    [InlineData("host=a sslmode=verify-full sslrootcert=/no", 40, "'/no' does not exist")]
    [InlineData("host=a sslmode=require sslrootcert=/no", 36, "'/no' does not exist")]
    [InlineData("host=a sslmode=require sslrootcert=system", 16, "requires sslmode=verify-full")]
    [InlineData("postgres://a/db?Host=b", 17, "Did you mean 'host'?")]
    public void Read_InvalidValue_ReportsErrorWithPosition(string text, int column, string message)
    {
        var error = Assert.Single(ErrorsOf(text, TestEnvironment.Nothing));

        Assert.Equal(column, error.Column);
        Assert.Contains(message, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Read_MissingValues_AreTakenFromEnvironment()
    {
        var environment = TestEnvironment.With(
            ("PGHOST", "e1,e2"),
            ("PGPORT", "1,2"),
            ("PGUSER", "eve"),
            ("PGDATABASE", "edb"),
            ("PGPASSWORD", "secret"),
            ("PGPASSFILE", "/e/pass"),
            ("PGSSLMODE", "disable"),
            ("PGCONNECT_TIMEOUT", "7"),
            ("PGOPTIONS", "-c x=y"),
            ("PGAPPNAME", "app"),
            ("PGCHANNELBINDING", "require")
        );

        var connection = Read("", environment)[1].Connection;

        Assert.Equal(
            new ConnectionSettings
            {
                Host = "e2",
                Port = 2,
                User = "eve",
                Database = "edb",
                Password = "secret",
                PassFile = "/e/pass",
                SslMode = SslMode.Disable,
                ConnectTimeout = TimeSpan.FromSeconds(7),
                Options = "-c x=y",
                ApplicationName = "app",
                ChannelBinding = ChannelBinding.Require,
            },
            connection
        );
        Assert.Equal(
            ("me", "db"),
            Read("user=me dbname=db", environment)[0].Connection is var c ? (c.User, c.Database) : default
        );
    }

    [Fact]
    public void Read_EmptyString_UsesDefaults()
    {
        var connection = Assert.Single(Read("")).Connection;

        Assert.Equal(new ConnectionSettings { Host = "/var/run/postgresql", User = "me" }, connection);
    }

    [Fact]
    public void Read_ConfiguredHost_IgnoresPghostaddr() =>
        Assert.Equal("db1", Read("host=db1", TestEnvironment.With(("PGHOSTADDR", "10.0.0.9")))[0].Connection.Host);

    [Fact]
    public void Read_InvalidEnvironmentVariable_IsNamedInError()
    {
        var error = Assert.Single(ErrorsOf("host=a", TestEnvironment.With(("PGPORT", "abc"))));

        Assert.Equal("PGPORT: the port must be between 1 and 65535", error.ToString());
    }

    [Theory]
    [InlineData("", false, SslMode.Prefer, null)]
    [InlineData("", true, SslMode.Prefer, null)]
    [InlineData("sslmode=allow", true, SslMode.Allow, null)]
    [InlineData("sslmode=require", false, SslMode.Require, null)]
    [InlineData("sslmode=require", true, SslMode.VerifyCA, RootDefault)]
    [InlineData("sslmode=verify-ca", true, SslMode.VerifyCA, RootDefault)]
    [InlineData("sslmode=verify-full", true, SslMode.VerifyFull, RootDefault)]
    [InlineData("sslrootcert=system", false, SslMode.VerifyFull, "system")]
    [InlineData("sslrootcert=system sslmode=verify-full", false, SslMode.VerifyFull, "system")]
    internal void Read_SslMode_MatchesLibpq(string text, bool hasRoot, SslMode mode, string? root)
    {
        var environment = hasRoot ? TestEnvironment.Nothing.WithFiles(RootDefault) : TestEnvironment.Nothing;

        var connection = Read(text, environment)[0].Connection;

        Assert.Equal((mode, root), (connection.SslMode, connection.SslRootCert));
    }

    [Fact]
    public void Read_VerifyFullWithoutRootCertificate_SuggestsSystemStore()
    {
        var error = Assert.Single(ErrorsOf("host=a sslmode=verify-full", TestEnvironment.Nothing));

        Assert.Contains(RootDefault, error.Message, StringComparison.Ordinal);
        Assert.Contains("sslrootcert=system", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Read_DefaultClientCertificate_IsUsed()
    {
        const string Directory = "/home/me/.postgresql/";
        var environment = TestEnvironment.Nothing.WithFiles(Directory + "postgresql.crt", Directory + "postgresql.key");

        var used = Read("host=a sslmode=require", environment)[0].Connection;
        var disabled = Read("host=a sslmode=require sslcertmode=disable", environment)[0].Connection;

        Assert.Equal((Directory + "postgresql.crt", Directory + "postgresql.key"), (used.SslCert, used.SslKey));
        Assert.Null(disabled.SslCert);
    }

    [Fact]
    public void Keywords_WithoutFullSupport_HaveReason()
    {
        foreach (var keyword in LibpqKeywords.All)
        {
            var why = keyword.Support switch
            {
                KeywordSupport.Ignored ignored => ignored.Why,
                KeywordSupport.Limited only => only.Why,
                KeywordSupport.Unsupported refused => refused.Why,
                _ => "honoured",
            };
            Assert.NotEmpty(why);
        }
        Assert.Equal(LibpqKeywords.All.Count, LibpqKeywords.All.Select(k => k.Name).Distinct().Count());
    }

    [Fact]
    public void Errors_NeverContainPassword()
    {
        string[] texts =
        [
            "password=hunter2 passwrd=hunter2 port=x",
            "password=my hunter2",
            "password='hunter2",
            "password=my hunter2-=1",
            "postgres://u:hunter2%@h",
            "postgres://u:hunter2@h:x",
            "postgres://u:hunter2/x@h",
            "postgres://u:p@hunter2@h",
        ];

        foreach (var error in texts.SelectMany(text => ErrorsOf(text, TestEnvironment.Nothing)))
            Assert.DoesNotContain("hunter2", error.Message, StringComparison.Ordinal);
    }

    static EquatableArray<InstanceOptions> Read(string text, ProcessEnvironment? environment = null)
    {
        var loaded = Load(text, environment ?? TestEnvironment.Nothing);
        return Assert.IsType<LoadedConfiguration.Valid>(loaded).Options.Clusters[0].Instances;
    }

    static IReadOnlyList<ConfigurationError> ErrorsOf(string text, ProcessEnvironment environment) =>
        Assert.IsType<LoadedConfiguration.Invalid>(Load(text, environment)).Errors;

    static LoadedConfiguration Load(string text, ProcessEnvironment environment) =>
        new ConfigurationSource(new CommandLineSettings { Connections = [text] }, environment).Load();
}
