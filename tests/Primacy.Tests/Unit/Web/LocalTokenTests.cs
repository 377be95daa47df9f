using System.Diagnostics;
using System.Net;
using Microsoft.AspNetCore.Http;
using Primacy.Files;
using Primacy.Peers;
using Primacy.Tests.Hosting;
using Primacy.Web.Access;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Commands on the service's own host.</summary>
[Trait("Category", "Slow")]
public sealed class LocalTokenTests : IDisposable
{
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

    static async Task<(int Exit, string Error)> SilenceAsync(WatchProcess service, string stateDirectory)
    {
        string[] arguments = ["silence", "add", "severity=warning", "--for", "1h", "--comment", "test"];
        var start = new ProcessStartInfo(TestedProgram.Path, [.. arguments, "--url", $"{service.Address}"])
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
