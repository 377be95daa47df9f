using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Http;
using Primacy.Cli;
using Primacy.Configuration;
using Primacy.Files;
using Primacy.Peers;
using Primacy.Tests.Cli;
using Primacy.Tests.Configuration;
using Primacy.Tests.Hosting;
using Primacy.Tests.Web.Security;
using Primacy.Web.Access;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Commands on the service's own host.</summary>
[Trait("Category", "Slow")]
public sealed class LocalTokenTests : IDisposable
{
    static readonly string[] Silence = ["silence", "add", "severity=warning", "--for", "1h", "--comment", "test"];

    readonly TemporaryDirectory _state = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _state.Dispose();

    [Fact]
    public async Task Command_ServiceWithoutUsers_MayActOnlyWithItsStateDirectory()
    {
        using var elsewhere = new TemporaryDirectory();
        using var service = TestService.StartProgramIn(
            [("STATE_DIRECTORY", _state.Path)],
            $"host=127.0.0.1 port={PeerEnvironment.Ports(1)[0]}",
            "--listen",
            "127.0.0.1:0"
        );
        await service.HoldsAsync(() => Task.FromResult(service.Address is not null), "it listens");

        var refused = await SilenceAsync(service, elsewhere.Path);
        var accepted = await SilenceAsync(service, _state.Path);

        Assert.Equal((1, 0), (refused.Exit, accepted.Exit));
        Assert.Contains($"--token-file {_state[LocalToken.FileName]}", refused.Error, StringComparison.Ordinal);
        Assert.Contains("\"local\"", await service.AnswerAsync("/api/v1/silences"), StringComparison.Ordinal);
        Assert.Equal(PrivateFile.Mode, new FileInfo(_state[LocalToken.FileName]).UnixFileMode);
    }

    [Fact]
    public async Task Command_ListenerWithClientCertificatesAndLogins_NeedsNoOption()
    {
        using var certificate = Certificates.SelfSigned("watcher.example");
        Certificates.Write(certificate, _state["server.crt"], _state["server.key"]);
        await File.WriteAllTextAsync(
            _state["web.yaml"],
            $"{SecuredService.Tls}  client_ca_file: server.crt\n  client_auth_type: RequireAndVerifyClientCert\n"
                + SecuredService.Users,
            Cancellation
        );
        await File.WriteAllTextAsync(
            _state["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            webConfigFile: web.yaml
            web: { read: login }
            clusters: [{ name: orders, connection: "host={{_state.Path}} user=primacy" }]
            """,
            Cancellation
        );
        // As after a crash.
        await File.WriteAllTextAsync(_state[LocalSocket.FileName], "", Cancellation);
        using var service = TestService.StartProgramIn(
            [("STATE_DIRECTORY", _state.Path)],
            "--config",
            _state["primacy.yaml"]
        );
        await service.HoldsAsync(() => Task.FromResult(service.Address is not null), "it listens");

        var silence = await RunAsync(_state.Path, Silence);
        var status = await RunAsync(_state.Path, "status");
        var elsewhere = await RunAsync(_state.Path, "status", "--url", $"{service.Address}");

        Assert.Equal((0, "", 0, ""), (silence.Exit, silence.Error, status.Exit, status.Error));
        Assert.Contains("Use --ca", elsewhere.Error, StringComparison.Ordinal);
        Assert.Equal(PrivateFile.Mode, new FileInfo(_state[LocalSocket.FileName]).UnixFileMode);
    }

    [Fact]
    public void Command_WithAStateDirectoryOrAToken_UsesNoOtherSocket()
    {
        string[] arguments = ["status", "--token-file", "token"];

        Assert.Equal(
            ["/own"],
            DefaultStateDirectory.ListForCommands(TestEnvironment.With(("STATE_DIRECTORY", "/own")))
        );
        Assert.Contains(DefaultStateDirectory.OfSystem, DefaultStateDirectory.ListForCommands(TestEnvironment.Nothing));
        Assert.True(ServiceToken.IsGiven(CliRun.RootFor([.. arguments]).Parse(arguments)));
    }

    [Fact]
    public async Task Command_SocketThatCloses_NamesIt()
    {
        new LocalToken().Create(_state.Path, new(IPAddress.Any, 9432));
        using var socket = LocalSocket.Bind(_state.Path);
        socket.Listen();

        var status = RunAsync(_state.Path, "status");
        while (await Task.WhenAny(status, socket.AcceptAsync(Cancellation).AsTask()) is Task<Socket> accepted)
            (await accepted).Dispose();

        Assert.Contains(_state[LocalSocket.FileName], (await status).Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Socket_OfAServiceThatHasEnded_IsSkipped()
    {
        using var stale = new TemporaryDirectory();
        new LocalToken().Create(stale.Path, new(IPAddress.Any, 9432));
        new LocalToken().Create(_state.Path, new(IPAddress.Any, 9432));
        using var ended = LocalSocket.Bind(stale.Path);
        using var running = LocalSocket.Bind(_state.Path);
        running.Listen();

        var found = LocalSocket.Find([stale.Path, _state.Path]);

        Assert.Equal(File.ReadAllText(_state[LocalToken.FileName]), found?.Token);
        Assert.Throws<IOException>(() => LocalSocket.Bind(_state[new string('x', 110)]));
    }

    [Theory]
    [InlineData("127.0.0.1:9432", "http://127.0.0.1:9432", true)]
    [InlineData("[::]:9432", "http://127.0.0.1:9432", true)]
    [InlineData("[::1]:9432", "https://[::1]:9432", true)]
    [InlineData("127.0.0.1:9432", "http://127.0.0.1:9433", false)]
    [InlineData("127.0.0.1:9432", "http://localhost:9432", false)]
    [InlineData("0.0.0.0:9432", "http://192.0.2.1:9432", false)]
    [InlineData("192.0.2.1:9432", "http://127.0.0.1:9432", false)]
    public void Find_AnyUrl_ReturnsTheTokenOnlyForItsListener(string listener, string url, bool isFound)
    {
        new LocalToken().Create(_state.Path, IPEndPoint.Parse(listener));

        Assert.Equal(isFound, LocalToken.Find(_state.Path, new(url)) is not null);
    }

    [Fact]
    public void FindNewest_StaleTokenForTheSameAddress_IsIgnored()
    {
        using var stale = new TemporaryDirectory();
        var (listener, url) = (IPEndPoint.Parse("127.0.0.1:9432"), new Uri("http://127.0.0.1:9432"));
        new LocalToken().Create(stale.Path, listener);
        File.SetLastWriteTimeUtc(stale[LocalToken.FileName], DateTime.UnixEpoch);
        new LocalToken().Create(_state.Path, listener);
        var current = File.ReadAllText(_state[LocalToken.FileName]);

        Assert.Equal(current, LocalToken.FindNewest([stale.Path, _state.Path], url));
        Assert.Equal(current, LocalToken.FindNewest([_state.Path, stale.Path], url));
    }

    [Fact]
    public void Authenticate_FromAnotherHostOrAfterARestart_Fails()
    {
        var (token, listener) = (new LocalToken(), new IPEndPoint(IPAddress.Any, 9432));
        token.Create(_state.Path, listener);
        var request = new DefaultHttpContext();
        request.Request.Headers.Authorization = $"Bearer {File.ReadAllText(token.FilePath!)}";

        Assert.True(IsAcceptedFrom("::ffff:127.0.0.1"));
        Assert.False(IsAcceptedFrom("192.0.2.1"));
        token.Create(_state.Path, listener);
        Assert.False(IsAcceptedFrom("127.0.0.1"));

        bool IsAcceptedFrom(string address)
        {
            request.Connection.RemoteIpAddress = IPAddress.Parse(address);
            return token.Authenticate(request, AccessOptions.None) is AuthenticationResult.Succeeded;
        }
    }

    static Task<(int Exit, string Error)> SilenceAsync(WatchProcess service, string stateDirectory) =>
        RunAsync(stateDirectory, [.. Silence, "--url", $"{service.Address}"]);

    static async Task<(int Exit, string Error)> RunAsync(string stateDirectory, params string[] arguments)
    {
        var start = new ProcessStartInfo(TestedProgram.Path, arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment =
            {
                ["STATE_DIRECTORY"] = stateDirectory,
                // A request through this proxy would fail.
                ["http_proxy"] = $"http://127.0.0.1:{PeerEnvironment.Ports(1)[0]}",
                ["no_proxy"] = "other.invalid",
            },
        };
        using var command = Process.Start(start)!;
        var error = await command.StandardError.ReadToEndAsync(Cancellation);
        await command.WaitForExitAsync(Cancellation);
        return (command.ExitCode, error);
    }
}
