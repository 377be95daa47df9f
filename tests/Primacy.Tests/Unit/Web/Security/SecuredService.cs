using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Primacy.Tests.Hosting;
using Xunit;

namespace Primacy.Tests.Web.Security;

/// <summary>Runs the real executable with a web configuration file, and connects to it.</summary>
internal sealed class SecuredService : IDisposable
{
    /// <summary>"geheim", hashed with a low cost to keep tests fast.</summary>
    public static string Hash { get; } = BCrypt.Net.BCrypt.HashPassword("geheim", workFactor: 4);

    public const string Tls = """
        tls_server_config:
          cert_file: server.crt
          key_file: server.key

        """;

    public static string Users { get; } = $"basic_auth_users:\n  alice: {Hash}\n";

    readonly TemporaryDirectory _directory = new();
    WatchProcess? _process;

    public SecuredService() => Certificate = NewCertificate();

    public X509Certificate2 Certificate { get; private set; }

    public string Errors => _process!.Errors;

    public string this[string name] => _directory[name];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>The address, with the host name of the certificate.</summary>
    public Uri Address => new UriBuilder(_process!.Address!) { Host = "localhost" }.Uri;

    public static async Task<SecuredService> StartAsync(string web)
    {
        var service = new SecuredService();
        await service.BeginAsync(web);
        return service;
    }

    public async Task BeginAsync(string web)
    {
        Write(web);
        _process = TestService.StartProgram(null, Arguments());
        await _process.HoldsAsync(() => Task.FromResult(_process.Address is { }), "it listens");
    }

    /// <summary>Starts the service and returns its exit code and errors.</summary>
    public async Task<(int Exit, string Errors)> FailAsync(string web)
    {
        Write(web);
        _process = TestService.StartProgram(null, Arguments());
        return (await _process.ExitAsync(), _process.Errors);
    }

    public void Write(string web) => File.WriteAllText(_directory["web.yaml"], web);

    /// <summary>Replaces the certificate files.</summary>
    public void Renew() => Certificate = NewCertificate();

    public Task LogsAsync(string words) =>
        _process!.HoldsAsync(() => Task.FromResult(Errors.Contains(words, StringComparison.Ordinal)), words);

    /// <summary>Creates a client that trusts the certificate and uses a new connection for each request.</summary>
    public HttpClient Client(string? credentials = null, X509Certificate2? own = null, X509Certificate2? trusted = null)
    {
        var handler = new SocketsHttpHandler { PooledConnectionLifetime = TimeSpan.Zero };
        var trust = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        trust.CustomTrustStore.Add(trusted ?? Certificate);
        handler.SslOptions.CertificateChainPolicy = trust;
        if (own is { })
            handler.SslOptions.ClientCertificates = [own];
        var client = new HttpClient(handler) { BaseAddress = Address };
        if (credentials is { })
            client.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue(
                "Basic",
                Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials))
            );
        return client;
    }

    public async Task<HttpStatusCode> AskAsync(string? credentials, string path = "/healthz")
    {
        using var client = Client(credentials);
        using var answer = await client.GetAsync(
            new Uri(path, UriKind.Relative),
            HttpCompletionOption.ResponseHeadersRead,
            Cancellation
        );
        return answer.StatusCode;
    }

    public void Dispose()
    {
        _process?.Dispose();
        _directory.Dispose();
    }

    string[] Arguments() =>
        [
            "host=127.0.0.1 port=1 user=primacy",
            "--listen",
            "127.0.0.1:0",
            "--state",
            _directory["state"],
            "--web-config-file",
            _directory["web.yaml"],
        ];

    X509Certificate2 NewCertificate()
    {
        var certificate = Certificates.SelfSigned("localhost");
        Certificates.Write(certificate, _directory["server.crt"], _directory["server.key"]);
        return certificate;
    }
}
