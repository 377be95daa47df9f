using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Postgres;

public sealed class ConnectionSecurityTests
{
    static readonly ConnectionSettings Usual = new() { Host = "db1", User = "postgres" };

    [Theory]
    [InlineData("host=db2 sslmode=prefer channel_binding=prefer ssl_min_protocol_version=TLSv1.2", "")]
    [InlineData("sslmode=require channel_binding=require", "sslmode=require channel_binding=require")]
    [InlineData("sslmode=require sslrootcert=ca.crt", "sslmode=verify-ca sslrootcert=DIR/ca.crt")]
    [InlineData(
        "postgresql://db2/x?sslmode=verify-full&sslrootcert=ca.crt",
        "sslmode=verify-full sslrootcert=DIR/ca.crt"
    )]
    [InlineData("sslmode=prefer host=db2 sslmode=require", "sslmode=require")]
    [InlineData("sslrootcert=system", "sslmode=verify-full sslrootcert=system")]
    [InlineData("require_auth=!password,!md5,!none password=x", "require_auth=gss,sspi,scram-sha-256")]
    [InlineData("ssl_min_protocol_version=TLSv1.3", "ssl_min_protocol_version=TLSv1.3")]
    [InlineData(
        "sslmode=verify-full sslrootcert=ca.crt sslcrl=ca.crl",
        "sslmode=verify-full sslrootcert=DIR/ca.crt sslcrl=DIR/ca.crl"
    )]
    public void Require_UsualLogin_TakesEachCheck(string required, string expected)
    {
        using var files = new TemporaryDirectory();
        File.WriteAllText(files["ca.crt"], "");
        File.WriteAllText(files["ca.crl"], "");

        var secured = ConnectionSecurity.Of(Usual.Require(required, files.Path));

        Assert.Equal(expected, string.Join(' ', secured).Replace(files.Path, "DIR", StringComparison.Ordinal));
    }

    [Fact]
    public void Require_StricterLogin_KeepsItsModeAndItsOwnRoot()
    {
        var own = Usual with { SslMode = SslMode.VerifyFull, SslRootCert = "/here/ca.crt" };

        Assert.Equal(own, own.Require("sslmode=verify-ca sslrootcert=/there/ca.crt"));
        Assert.Equal(own, own.Require("sslmode=disable"));
    }

    [Fact]
    public void Require_MissingListThatMayLack_KeepsTheOtherChecks()
    {
        var secured = Usual.Require("sslrootcert=system sslcrl=/missing/ca.crl", mayLackList: _ => true);

        Assert.Equal("sslmode=verify-full sslrootcert=system", string.Join(' ', ConnectionSecurity.Of(secured)));
    }

    [Theory]
    [InlineData("sslrootcert=system sslcrl=/missing/ca.crl")]
    [InlineData("require_auth=md5")]
    public void Require_CheckThatCannotBeMade_Fails(string required)
    {
        var own = Usual with { RequireAuth = AuthenticationMethods.ScramSHA256 };

        Assert.Throws<ConnectionFailureException>(() => own.Require(required));
    }
}
