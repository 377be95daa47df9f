using System.Net;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Primacy.Tests.Cli;
using Xunit;

namespace Primacy.Tests.Web.Security;

/// <summary>Tests TLS and passwords of the real service.</summary>
[Trait("Category", "Slow")]
public sealed class SecuredServiceTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Request_WithoutPassword_Returns401ForEveryPath()
    {
        using var service = await SecuredService.StartAsync(SecuredService.Tls + SecuredService.Users);
        string[] paths =
        [
            "/",
            "/events",
            "/assets/page.css",
            "/metrics",
            "/probe?target=a",
            "/healthz",
            "/readyz",
            "/api/v1/clusters",
            "/no-such-page",
        ];

        foreach (var path in paths)
        {
            Assert.Equal(HttpStatusCode.Unauthorized, await service.AskAsync(null, path));
            Assert.NotEqual(HttpStatusCode.Unauthorized, await service.AskAsync("alice:geheim", path));
        }
    }

    [Fact]
    public async Task Request_WrongPassword_Returns401()
    {
        using var service = await SecuredService.StartAsync(SecuredService.Users);
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync("alice:geheim"));

        foreach (var credentials in (string[])["alice:Geheim", "alice:", "alice", "bob:geheim", ":", ""])
            Assert.Equal(HttpStatusCode.Unauthorized, await service.AskAsync(credentials));

        using var client = service.Client("bob:geheim");
        using var answer = await client.GetAsync(new Uri("/metrics", UriKind.Relative), Cancellation);

        Assert.Equal(HttpStatusCode.Unauthorized, answer.StatusCode);
        Assert.Equal("Basic realm=\"Primacy\", charset=\"UTF-8\"", answer.Headers.WwwAuthenticate.ToString());
        Assert.True(answer.Headers.Contains("Content-Security-Policy"));
        Assert.DoesNotContain("primacy_", await answer.Content.ReadAsStringAsync(Cancellation));
    }

    [Fact]
    public async Task Request_PlainHttpToTlsPort_Fails()
    {
        using var service = await SecuredService.StartAsync(SecuredService.Tls);
        using var client = new HttpClient();

        await Assert.ThrowsAsync<HttpRequestException>(() =>
            client.GetAsync(new UriBuilder(service.Address) { Scheme = "http" }.Uri, Cancellation)
        );
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync(null));
    }

    [Theory]
    [InlineData("RequireAndVerifyClientCert", true, false, false)]
    [InlineData("RequireAnyClientCert", true, true, false)]
    [InlineData("VerifyClientCertIfGiven", true, false, true)]
    [InlineData("RequestClientCert", true, true, true)]
    [InlineData("RequireAndVerifyClientCert\n  client_allowed_sans: [prometheus]", true, false, false)]
    [InlineData("RequireAndVerifyClientCert\n  client_allowed_sans: [other]", false, false, false)]
    public async Task ClientCertificate_PerAuthType_IsAcceptedAsInGo(
        string type,
        bool acceptsTrusted,
        bool acceptsUntrusted,
        bool acceptsMissing
    )
    {
        using var ours = Certificates.SelfSigned("prometheus");
        using var foreign = Certificates.SelfSigned("prometheus");
        var web = $"{SecuredService.Tls.TrimEnd()}\n  client_ca_file: client.crt\n  client_auth_type: {type}\n";
        using var service = new SecuredService();
        await File.WriteAllTextAsync(service["client.crt"], ours.ExportCertificatePem(), Cancellation);
        await service.BeginAsync(web);

        Assert.Equal(acceptsTrusted, await IsAcceptedAsync(service, ours));
        Assert.Equal(acceptsUntrusted, await IsAcceptedAsync(service, foreign));
        Assert.Equal(acceptsMissing, await IsAcceptedAsync(service, null));
    }

    [Fact]
    public async Task ServerCertificate_Renewed_IsUsedUnlessInvalid()
    {
        using var service = await SecuredService.StartAsync(SecuredService.Tls);
        var old = service.Certificate;
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync(null));

        service.Renew();
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync(null));
        using (var trusting = service.Client(trusted: old))
            await Assert.ThrowsAsync<HttpRequestException>(() => trusting.GetAsync(service.Address, Cancellation));

        // Certificate and key do not match, as while both files are being replaced.
        await File.WriteAllTextAsync(service["server.crt"], old.ExportCertificatePem(), Cancellation);
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync(null));
        await service.LogsAsync("failed, the previous one stays in use: the certificate in");
    }

    [Fact]
    public async Task WebConfigFile_Changed_UpdatesUsersUnlessInvalid()
    {
        using var service = await SecuredService.StartAsync(SecuredService.Users);
        using var alice = service.Client("alice:geheim");
        await using var events = await alice.GetStreamAsync(new Uri("/events", UriKind.Relative), Cancellation);

        service.Write(SecuredService.Users.Replace("alice", "bob", StringComparison.Ordinal));
        await events.CopyToAsync(Stream.Null, Cancellation).WaitAsync(TimeSpan.FromMinutes(1), Cancellation);
        Assert.Equal(HttpStatusCode.Unauthorized, await service.AskAsync("alice:geheim"));
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync("bob:geheim"));

        service.Write("basic_auth_users:\n  alice: geheim\n");
        Assert.Equal(HttpStatusCode.Unauthorized, await service.AskAsync("alice:geheim"));
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync("bob:geheim"));
        await service.LogsAsync("web.yaml:2:10: the password of 'alice' must be a bcrypt hash");
        Assert.DoesNotContain(SecuredService.Hash, service.Errors, StringComparison.Ordinal);

        foreach (var truncated in (string[])["", "# users\n", "basic_auth_users:\n"])
        {
            service.Write(truncated);
            Assert.Equal(HttpStatusCode.Unauthorized, await service.AskAsync(null));
        }
        await service.LogsAsync("removes the login, which needs a restart");
    }

    [Fact]
    public async Task WebConfigFile_TlsRemoved_KeepsTlsUntilRestart()
    {
        using var service = await SecuredService.StartAsync(SecuredService.Tls + SecuredService.Users);
        Assert.Equal(HttpStatusCode.Unauthorized, await service.AskAsync(null));

        service.Write(SecuredService.Users);

        Assert.Equal(HttpStatusCode.OK, await service.AskAsync("alice:geheim"));
        Assert.Equal("https", service.Address.Scheme);
        await service.LogsAsync("takes effect after a restart");
    }

    [Theory]
    [InlineData("", 2)]
    [InlineData("http_server_config: { http2: false }\n", 1)]
    public async Task Http2_UnlessDisabled_IsUsed(string section, int version)
    {
        using var service = await SecuredService.StartAsync(SecuredService.Tls + section);
        using var client = service.Client();
        client.DefaultRequestVersion = HttpVersion.Version20;

        using var answer = await client.GetAsync(new Uri("/healthz", UriKind.Relative), Cancellation);

        Assert.Equal(version, answer.Version.Major);
    }

    [Fact]
    public async Task TlsVersionAndCipherSuites_Configured_AreUsed()
    {
        using var service = await SecuredService.StartAsync(
            $"{SecuredService.Tls.TrimEnd()}\n  max_version: TLS12\n"
                + "  cipher_suites: [TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384]\n"
        );
        Assert.Equal(
            (SslProtocols.Tls12, "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"),
            await TlsHandshake.WithAsync(service.Address, service.Certificate, SslProtocols.None)
        );
        await Assert.ThrowsAnyAsync<Exception>(() =>
            TlsHandshake.WithAsync(service.Address, service.Certificate, SslProtocols.Tls13)
        );
    }

    [Fact]
    public async Task Headers_Configured_OverrideDefaults()
    {
        using var service = await SecuredService.StartAsync(
            "http_server_config:\n  headers:\n    X-Frame-Options: deny\n    Content-Security-Policy: default-src 'self'\n"
        );
        using var client = service.Client();
        using var answer = await client.GetAsync(service.Address, Cancellation);

        Assert.Equal(["deny"], answer.Headers.GetValues("X-Frame-Options"));
        Assert.Equal(["default-src 'self'"], answer.Headers.GetValues("Content-Security-Policy"));
    }

    [Fact]
    public async Task RateLimit_Exceeded_Returns429()
    {
        using var service = await SecuredService.StartAsync("rate_limit: { interval: 1h, burst: 2 }\n");

        Assert.Equal(HttpStatusCode.OK, await service.AskAsync(null));
        Assert.Equal(HttpStatusCode.OK, await service.AskAsync(null));
        Assert.Equal(HttpStatusCode.TooManyRequests, await service.AskAsync(null));
    }

    [Fact]
    public async Task Start_MissingKeyFile_FailsWithReason()
    {
        using var service = new SecuredService();
        File.Delete(service["server.key"]);

        var (exit, errors) = await service.FailAsync(SecuredService.Tls);

        Assert.Equal(1, exit);
        Assert.Equal(
            $"primacy: {service["web.yaml"]}:2:3: {service["…"]} cannot be read: there is no such file",
            errors
        );
    }

    [Fact]
    public async Task Commands_WithPasswordAndCa_Connect()
    {
        using var service = await SecuredService.StartAsync(SecuredService.Tls + SecuredService.Users);
        await File.WriteAllTextAsync(service["password"], "geheim\n", Cancellation);
        var url = new UriBuilder(service.Address) { UserName = "alice" }.ToString();
        string[] trusting = ["incidents", "--url", url, "--ca", service["server.crt"]];

        Assert.Equal(0, (await CliRun.Of([.. trusting, "--password-file", service["password"]])).Exit);
        Assert.StartsWith(
            "primacy: A user name and password are required.\nprimacy: to send a token, use --token-file",
            (await CliRun.Of(trusting)).Error,
            StringComparison.Ordinal
        );
        Assert.Contains("Use --ca", (await CliRun.Of("incidents --url " + url)).Error, StringComparison.Ordinal);
        var plain = await CliRun.Of($"incidents --url http://{service.Address.Authority}");
        Assert.Contains("--url https://", plain.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Commands_WithClientCertificate_Connect()
    {
        using var service = new SecuredService();
        using var ours = Certificates.SelfSigned("operator");
        Certificates.Write(ours, service["client.crt"], service["client.key"]);
        string[] parts = [service["client.crt"], service["client.key"]];
        await File.WriteAllLinesAsync(service["client.pem"], parts.SelectMany(File.ReadLines), Cancellation);
        await service.BeginAsync(
            SecuredService.Tls.TrimEnd()
                + "\n  client_ca_file: client.crt\n  client_auth_type: RequireAndVerifyClientCert\n"
        );
        string[] trusting = ["incidents", "--url", service.Address.ToString(), "--ca", service["server.crt"]];

        foreach (
            var showing in (string[][])
                [
                    ["--cert", service["client.crt"], "--key", service["client.key"]],
                    ["--cert", service["client.pem"]],
                ]
        )
            Assert.Equal(0, (await CliRun.Of([.. trusting, .. showing])).Exit);
        Assert.Contains("Use --cert", (await CliRun.Of(trusting)).Error, StringComparison.Ordinal);
        Assert.Contains(
            $"cannot read '{service["client.crt"]}'",
            (await CliRun.Of([.. trusting, "--cert", service["client.crt"]])).Error,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "--key requires --cert",
            (await CliRun.Of([.. trusting, "--key", service["client.key"]])).Error,
            StringComparison.Ordinal
        );
    }

    static async Task<bool> IsAcceptedAsync(SecuredService service, X509Certificate2? own)
    {
        using var client = service.Client(own: own);
        try
        {
            using var answer = await client.GetAsync(new Uri("/healthz", UriKind.Relative), Cancellation);
            return answer.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
