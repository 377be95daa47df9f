using System.Net;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.Logging;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Notifications;
using Primacy.Notifications.Http;
using Primacy.Tests.Cli;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Clients of a server that requires a certificate, and knows only the root of its chain.</summary>
public sealed class ClientTlsTests : IDisposable
{
    readonly TemporaryDirectory _files = new();
    readonly X509Certificate2 _root = Certificates.SelfSigned("localhost");

    public ClientTlsTests() => File.WriteAllText(_files["ca.crt"], _root.ExportCertificatePem());

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    ClientTls Tls => new(_files["ca.crt"], _files["client.crt"], _files["client.key"]);

    public void Dispose()
    {
        _root.Dispose();
        _files.Dispose();
    }

    [Theory]
    [InlineData(SslProtocols.Tls12)]
    [InlineData(SslProtocols.Tls13)]
    public async Task Receiver_NamesEachFault_AndUsesRenewedFiles(SslProtocols protocol)
    {
        await using var server = await StartAsync(protocol);
        using var untrusting = CreateSender(ClientTls.None);
        using var anonymous = CreateSender(new(_files["ca.crt"]));
        using var sender = CreateSender(Tls);

        Assert.Matches("^cannot be trusted: .*set ca", await SendAsync(untrusting));
        Assert.Matches("may require a client certificate", await SendAsync(anonymous));
        Assert.Matches("cannot read .*client.crt", await SendAsync(sender));
        using var stranger = Certificates.SelfSigned("stranger");
        Certificates.Write(stranger, _files["other.crt"], _files["other.key"]);
        using var misled = CreateSender(new(_files["other.crt"]));
        Assert.Matches(@"^cannot be trusted: .*other\.crt\)$", await SendAsync(misled));
        var intermediate = WriteClientCertificate();
        Assert.Matches("may have rejected the client certificate in .*client.crt", await SendAsync(sender));
        await File.AppendAllTextAsync(_files["client.crt"], intermediate, Cancellation);
        Assert.Null(await SendAsync(sender));
        await File.WriteAllTextAsync(_files["client.key"], "", Cancellation);
        Assert.Null(await SendAsync(sender));

        static HttpSender CreateSender(ClientTls tls) =>
            new(TimeSpan.FromSeconds(30), tls, new("hook", null, TimeProvider.System));

        async Task<string?> SendAsync(HttpSender one)
        {
            using var request = JsonRequests.Post(UrlOf(server), "{}"u8.ToArray());
            return (await one.SendAsync(request, []) as DeliveryOutcome.Undelivered)?.Reason;
        }
    }

    [Fact]
    public async Task Patroni_GetsTheChain()
    {
        await using var server = await StartAsync(SslProtocols.Tls13);
        var intermediate = WriteClientCertificate();
        var options = new PatroniOptions { Urls = [UrlOf(server)], Tls = Tls };
        await using var client = new PatroniClient(options, ProbeExtensions.GenerousTimeout, TimeProvider.System);

        Assert.Matches("rejected the client certificate", (await client.GetReportAsync(Cancellation)).Error);
        await File.AppendAllTextAsync(_files["client.crt"], intermediate, Cancellation);
        Assert.Null((await client.GetReportAsync(Cancellation)).Error);
    }

    [Fact]
    public async Task ConfigCheck_ReceiversAndHeartbeat_UseTheirKeys()
    {
        await using var server = await StartAsync(SslProtocols.Tls13);
        await File.AppendAllTextAsync(_files["client.crt"], WriteClientCertificate(), Cancellation);
        const string Keys = "ca: ca.crt, cert: client.crt, key: client.key";
        await File.WriteAllTextAsync(
            _files["primacy.yaml"],
            $$"""
            heartbeat: { url: "{{UrlOf(server)}}", {{Keys}} }
            receivers:
              - { name: on-call, alertmanager: { urls: ["{{UrlOf(server)}}"], timeout: 30s, {{Keys}} } }
              - { name: hook, webhook: { url: "{{UrlOf(server)}}", timeout: 30s, {{Keys}} } }
            clusters: [{ name: orders, connection: "host={{_files.Path}} user=primacy" }]
            """,
            Cancellation
        );

        var run = await CliRun.Of(["config", "check", "--connect", _files["primacy.yaml"]]);

        Assert.All(["heartbeat", "on-call", "hook"], name => Assert.Matches($"(?m)^ *ok .*{name}", run.Out));
    }

    [Theory]
    [InlineData("ca: typo.crt", "cannot read .*typo.crt")]
    [InlineData("ca: empty.crt", "empty.crt.*contains no certificate")]
    [InlineData("cert: ca.crt, key: client.key", "client.key does not contain the private key")]
    public async Task ConfigCheck_UnusableFile_IsAWarning(string keys, string expected)
    {
        WriteClientCertificate();
        await File.WriteAllTextAsync(_files["empty.crt"], "", Cancellation);
        await File.WriteAllTextAsync(
            _files["primacy.yaml"],
            $$"""
            heartbeat: { url: "https://localhost/", {{keys}} }
            clusters: [{ name: orders, connection: "host={{_files.Path}} user=primacy" }]
            """,
            Cancellation
        );

        var run = await CliRun.Of(["config", "check", _files["primacy.yaml"]]);

        Assert.Equal(0, run.Exit);
        Assert.Matches(expected, run.Error);
    }

    static Uri UrlOf(WebApplication server) => new UriBuilder(server.Urls.Single()) { Host = "localhost" }.Uri;

    /// <summary>Returns the intermediate certificate, which is not in the file.</summary>
    string WriteClientCertificate()
    {
        using var intermediate = Certificates.SignedBy(_root, "intermediate");
        using var own = Certificates.SignedBy(intermediate, "primacy");
        Certificates.Write(own, _files["client.crt"], _files["client.key"]);
        return $"\n{intermediate.ExportCertificatePem()}";
    }

    async Task<WebApplication> StartAsync(SslProtocols protocol)
    {
        var https = new HttpsConnectionAdapterOptions
        {
            ServerCertificate = _root,
            SslProtocols = protocol,
            ClientCertificateMode = ClientCertificateMode.RequireCertificate,
            OnAuthenticate = (_, tls) => tls.CertificateChainPolicy = CertificateFiles.TrustOnly(_files["ca.crt"]),
        };
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelHttpsConfiguration();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, 0, listen => listen.UseHttps(https))
        );
        var server = builder.Build();
        server.Run(context => context.Response.WriteAsync("""{"members":[{"name":"a","role":"leader"}]}"""));
        await server.StartAsync(Cancellation);
        return server;
    }
}
