using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Postgres;

public sealed class PostgresLoginTests
{
    const string Rules = """
        local all all trust
        host all by_md5 samenet md5
        host all by_password samenet password
        hostssl all by_certificate samenet cert
        hostnossl all only_tls samenet reject
        hostssl all only_plain samenet reject
        host all all samenet scram-sha-256

        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Open_RealServer_LogsInByEachMethodAndSslMode(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major);
        using var files = new TemporaryDirectory();
        await ConfigureAsync(servers, files);
        var usual = servers.Settings(1) with { SslMode = SslMode.Prefer };
        var verified = usual with
        {
            Host = "localhost",
            SslMode = SslMode.VerifyFull,
            SslRootCert = files["server.crt"],
        };
        var byCertificate = verified with
        {
            User = "by_certificate",
            SslCert = files["client.crt"],
            SslKey = files["client.key"],
        };

        (ConnectionSettings Settings, string Result)[] cases =
        [
            (usual, "tls"),
            (usual with { Password = "wrong" }, "authentication"),
            (usual with { SslMode = SslMode.Allow }, "plain"),
            (usual with { ChannelBinding = ChannelBinding.Require }, "tls"),
            (usual with { ChannelBinding = ChannelBinding.Disable }, "tls"),
            (usual with { ChannelBinding = ChannelBinding.Require, SslMode = SslMode.Disable }, "authentication"),
            (usual with { User = "by_md5", RequireAuth = AuthenticationMethods.MD5 }, "tls"),
            (usual with { User = "only_plain" }, "plain"),
            (usual with { User = "only_plain", SslMode = SslMode.Require }, "authentication"),
            (usual with { User = "only_tls", SslMode = SslMode.Allow }, "tls"),
            (usual with { Host = servers.Lab.Instances[0].SocketDirectory, SslMode = SslMode.Require }, "plain"),
            (usual with { Database = "postgres\0user\0postgres" }, "configuration"),
            (verified with { User = "by_password", RequireAuth = AuthenticationMethods.Password }, "tls"),
            (verified with { Host = "127.0.0.1", SslMode = SslMode.VerifyCA }, "tls"),
            (verified with { Host = "127.0.0.1" }, "tls failure"),
            (verified with { SslRootCert = "system" }, "tls failure"),
            (verified with { SslRootCert = files["client.crt"] }, "tls failure"),
            (byCertificate, "tls"),
            (byCertificate with { SslCert = null, SslKey = null }, "authentication"),
        ];

        var results = new List<string>();
        foreach (var (settings, _) in cases)
            results.Add(await TryAsync(settings));
        Assert.Equal(cases.Select(one => one.Result), results);
    }

    [Theory]
    [InlineData("r={0}x,s=c2FsdA==,i=1", 12, "the server did not prove that it knows the password")]
    [InlineData("r={0}x,s=c2FsdA==,i=1", 0, "the server did not complete the authentication")]
    [InlineData("r={0}x,s=c2FsdA==,i=1", 3, "the server did not complete the authentication")]
    [InlineData("r=other,s=c2FsdA==,i=1", 12, "its SCRAM message is malformed")]
    [InlineData("r={0}x,s=?,i=1", 12, "its SCRAM message is malformed")]
    [InlineData("r={0}x,s=c2FsdA==,i=2000000000", 12, "scram_iterations must be between 1 and 1000000")]
    public async Task Open_ServerBreaksScram_IsRejected(string challenge, byte nextRequest, string reason)
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            var nonce = (await session.AuthenticateAsync(10, [.. "SCRAM-SHA-256\0\0"u8])).Split(",r=")[1];
            var text = challenge.Replace("{0}", nonce, StringComparison.Ordinal);
            await session.SendAsync('R', [0, 0, 0, 11, .. System.Text.Encoding.UTF8.GetBytes(text)]);
            await session.ReceiveTextAsync();
            await session.SendAsync('R', [0, 0, 0, nextRequest, .. "v=d3Jvbmc="u8]);
            await session.StaySilentAsync();
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);

        Assert.StartsWith(reason, (await probe.ObserveFailureAsync()).Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Open_UntrustedServerAsksForFewIterations_GetsNoProof()
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            var nonce = (await session.AuthenticateAsync(10, [.. "SCRAM-SHA-256\0\0"u8])).Split(",r=")[1];
            await session.SendAsync(
                'R',
                [0, 0, 0, 11, .. System.Text.Encoding.UTF8.GetBytes($"r={nonce}x,s=c2FsdA==,i=1")]
            );
            await session.StaySilentAsync();
        });
        await using var probe = ProbeExtensions.Of(ProbeExtensions.Settings(server.Port) with { Md5Refusal = "no" });

        var failure = await probe.ObserveFailureAsync();

        Assert.StartsWith("scram_iterations must be between 4096 and", failure.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Open_ServerAnnouncesHugeError_FailsWithoutReadingIt()
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveStartupAsync();
            await session.WriteAsync(new byte[] { (byte)'E', 0x38, 0, 0, 4 });
            await session.StaySilentAsync();
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout, SslMode.Prefer);

        Assert.Equal("it announces a message of 939524096 bytes", (await probe.ObserveFailureAsync()).Detail);
    }

    static async Task<string> TryAsync(ConnectionSettings settings)
    {
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(
                settings,
                ProbeExtensions.GenerousTimeout,
                Cancellation
            );
            var row = await connection.QueryRowAsync("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()");
            return row is ["t"] ? "tls" : "plain";
        }
        catch (Exception e) when (ConnectionErrors.IsExpected(e))
        {
            var failure = ProbeFailureClassifier.Classify(e, "").Failure;
            return failure is ProbeFailure.Tls ? "tls failure" : failure.Slug;
        }
    }

    static async Task ConfigureAsync(ProbeLab servers, TemporaryDirectory files)
    {
        using var server = Certificates.SelfSigned("localhost");
        using var client = Certificates.SelfSigned("by_certificate");
        Certificates.Write(server, files["server.crt"], files["server.key"]);
        Certificates.Write(client, files["client.crt"], files["client.key"]);
        await File.WriteAllTextAsync(files["pg_hba.conf"], Rules, Cancellation);
        foreach (var name in (string[])["server.crt", "server.key", "client.crt", "pg_hba.conf"])
            await servers.InstallFileAsync(1, files[name]);
        foreach (var role in (string[])["by_md5", "by_password", "by_certificate", "only_tls", "only_plain"])
        {
            var encryption = role is "by_md5" ? "md5" : "scram-sha-256";
            await servers.RunAsync(
                1,
                $"SET password_encryption = '{encryption}'; CREATE USER {role} PASSWORD '{servers.Lab.Password}'"
            );
        }
        await servers.RunAsync(1, "ALTER SYSTEM SET ssl = on");
        await servers.RunAsync(1, "ALTER SYSTEM SET ssl_ca_file = 'client.crt'");
        await servers.RestartAsync(1);
    }
}
