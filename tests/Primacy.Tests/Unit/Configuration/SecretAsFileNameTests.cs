using Primacy.Evidence;
using Primacy.Files;
using Primacy.Kubernetes;
using Primacy.Notifications;
using Primacy.Postgres;
using Primacy.Tests.Cli;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>A secret that is typed in place of the name of its file is in no message.</summary>
public sealed class SecretAsFileNameTests : IDisposable
{
    /// <summary>Each part of a secret contains this, and nothing else does.</summary>
    const string Mark = "zqx";

    const string Cluster = "clusters: [{ name: a, host: 127.0.0.1, port: 1, user: u";

    /// <summary>Tokens in base64 have slashes, and a key is longer than the name of a file may be.</summary>
    static readonly string[] Secrets = ["azqxa", "azqx/zqxc", "/azqx", $"azqx{new string('a', 300)}"];

    readonly TemporaryDirectory _files = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _files.Dispose();

    [Theory]
    [InlineData($"{Cluster}, passwordFile: SECRET }}]")]
    [InlineData($"{Cluster}, sslcert: p.yaml, sslkey: SECRET }}]")]
    [InlineData($"{Cluster}, connection: service=s servicefile=SECRET }}]")]
    [InlineData($"{Cluster}, managers: {{ patroni: {{ urls: ['https://127.0.0.1:1'], cert: SECRET }} }} }}]")]
    [InlineData($"{Cluster} }}]\nweb: {{ tokens: [{{ name: admin, file: SECRET }}] }}")]
    [InlineData($"{Cluster} }}]\nweb: {{ tokens: [{{ name: admin, variable: SECRET }}] }}")]
    [InlineData($"{Cluster} }}]\nwebConfigFile: web.yaml")]
    public async Task ConfigCheck_ReportsTheSetting_WithoutItsValue(string text)
    {
        const string Web = "tls_server_config: { cert_file: p.yaml, key_file: SECRET }";
        // It stands in for the certificate of a missing key.
        CliRun.VisibleFile.Value = _files["p.yaml"];
        foreach (var secret in Secrets)
        {
            await File.WriteAllTextAsync(_files["p.yaml"], Plant(text, secret), Cancellation);
            await File.WriteAllTextAsync(_files["web.yaml"], Plant(Web, secret), Cancellation);

            var run = await CliRun.Of(["config", "check", _files["p.yaml"]]);

            Assert.Matches(@"\.yaml:\d+:\d+: .*(…|is not set)", run.Error);
            AssertHidden(run.Out + run.Error);
        }
    }

    [Theory]
    [InlineData("--token-file")]
    [InlineData("--password-file")]
    [InlineData("--cert")]
    public async Task Command_ReportsTheFile_WithoutItsName(string option)
    {
        foreach (var secret in Secrets)
        {
            var run = await CliRun.Of(["status", "--url", "https://127.0.0.1:1", option, secret]);

            Assert.Contains("… does not exist", run.Error, StringComparison.Ordinal);
            AssertHidden(run.Out + run.Error);
        }
    }

    /// <summary>These errors reach the log, the status, the pages and the API.</summary>
    [Fact]
    public async Task Service_ReportsTheFile_WithoutItsName()
    {
        var (login, patroni) = (
            new ConnectionSettings { Host = "127.0.0.1", User = "u" },
            new Uri("http://127.0.0.1:1")
        );
        foreach (var path in Secrets.Select(secret => Path.GetFullPath(secret, _files.Path)))
        {
            using var client = new PatroniHttpClient(
                new()
                {
                    Urls = [patroni],
                    Username = "u",
                    PasswordFile = path,
                }
            );
            Assert.False(ReceiverSecret.InFile(path).TryRead(out _, out var ofReceiver));
            AssertHidden(ofReceiver);
            Exception?[] faults =
            [
                Record.Exception(() => CredentialFiles.Check(login with { PasswordFile = path })),
                Record.Exception(() => CredentialFiles.Check(login with { SslKey = path })),
                Record.Exception(() => CredentialFiles.ReadPassword(path)),
                Record.Exception(() => PassFile.Find(login with { PassFile = path })),
                Record.Exception(() => new ClientTls(KeyFile: path).ReadContents()),
                await Record.ExceptionAsync(() =>
                    new TokenFileProvider(path).GetAuthenticationHeaderAsync(Cancellation)
                ),
                await Record.ExceptionAsync(() =>
                    client.GetAsync(patroni, "leader", PatroniJson.Default.PatroniStatus, Cancellation)
                ),
            ];

            Assert.All(faults, fault => Assert.Contains("…", fault?.Message, StringComparison.Ordinal));
            Assert.All(faults, fault => AssertHidden($"{fault}"));
        }
    }

    [Fact]
    public void Show_NamesAPath_AsFarAsItExists()
    {
        File.WriteAllText(_files["main.password"], "");

        Assert.Equal(_files["main.password"], InputFile.Show(_files["main.password"]));
        Assert.Equal(_files["…"], InputFile.Show(_files["secrets/main.password"]));
    }

    static string Plant(string text, string secret) => text.Replace("SECRET", secret, StringComparison.Ordinal);

    static void AssertHidden(string text) => Assert.DoesNotContain(Mark, text, StringComparison.Ordinal);
}
