using System.Globalization;
using System.Runtime.InteropServices;
using Primacy.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>
/// Tests that a fault of the machine at the start never leaves the clusters unmonitored without a word: the service
/// refuses to start with one line, or it monitors and notifies.
/// </summary>
[Trait("Category", "Slow")]
public sealed class StartupFaultTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Without_OpenSSL_the_service_does_not_start()
    {
        using var watcher = TestService.StartProgramMounted(
            """
            for library in $(/sbin/ldconfig -p | sed -n 's/.*libssl.* => //p'); do
                mount --bind /dev/null "$library"
            done
            """,
            "--config",
            await ConfigureAsync("http://127.0.0.1:1")
        );

        var code = await watcher.ExitAsync();

        SkipWithoutMounts(watcher);
        Assert.Contains("OpenSSL: not installed", Assert.Single(watcher.Errors.Split('\n')), StringComparison.Ordinal);
        Assert.Equal(WatchService.ExitCannotStart, code);
    }

    /// <summary>Scripts may depend on the code 1 of the first release; systemd has a name for 78.</summary>
    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 78)]
    public async Task Invalid_configuration_has_an_exit_code_of_its_own_in_a_systemd_service(bool isService, int code)
    {
        await File.WriteAllTextAsync(_directory["primacy.yaml"], "clusters: []", TestContext.Current.CancellationToken);

        using var watcher = TestService.StartProgramIn(
            isService ? [("NOTIFY_SOCKET", _directory["notify"])] : [],
            "--config",
            _directory["primacy.yaml"]
        );

        Assert.Equal(code, await watcher.ExitAsync());
    }

    [Fact]
    public async Task On_a_full_disk_the_service_notifies_and_writes_the_journal_when_space_is_freed()
    {
        await using var receiver = await RecordingReceiver.Start();
        Directory.CreateDirectory(_directory["state"]);
        using var watcher = TestService.StartProgramMounted(
            $"""
            mount -t tmpfs -o size=1m none {_directory["state"]}
            head -c 2000000 /dev/zero > {_directory["state"]}/ballast 2>/dev/null || true
            """,
            "--config",
            await ConfigureAsync(receiver.Url.ToString())
        );
        await Eventually.Holds(() => watcher.Address is not null || watcher.HasExited, "the service has started");
        SkipWithoutMounts(watcher);

        await watcher.HoldsAsync(() => Task.FromResult(receiver.Received.Count > 0), "the incident is notified");
        await watcher.LogsAsync("is full");

        File.Delete($"/proc/{watcher.Id}/root{_directory["state"]}/ballast");
        await watcher.HoldsAsync(
            () => Task.FromResult(watcher.Errors.Contains("journal is writable again", StringComparison.Ordinal)),
            "the journal is written"
        );
        Assert.Single(receiver.Received.Distinct());
    }

    [Fact]
    public async Task SIGHUP_during_the_start_under_nohup_reloads_the_configuration_afterwards()
    {
        using var watcher = TestService.StartProgramBy(
            ["nohup"],
            "--config",
            await ConfigureAsync("http://127.0.0.1:1")
        );
        await watcher.HoldsAsync(() => Task.FromResult(HandlesHangUp(watcher.Id)), "SIGHUP is handled");

        watcher.Signal(PosixSignal.SIGHUP);

        await watcher.HoldsAsync(
            () => Task.FromResult(watcher.Errors.Contains("Configuration reloaded", StringComparison.Ordinal)),
            "the configuration is reloaded"
        );
    }

    /// <summary>Reads the mask of handled signals; SIGHUP is the first. See proc(5).</summary>
    static bool HandlesHangUp(int process)
    {
        var line = File.ReadLines($"/proc/{process}/status")
            .First(l => l.StartsWith("SigCgt:", StringComparison.Ordinal));
        return (ulong.Parse(line.AsSpan(7).Trim(), NumberStyles.HexNumber, CultureInfo.InvariantCulture) & 1) == 1;
    }

    internal static void SkipWithoutMounts(WatchProcess watcher) =>
        Assert.SkipWhen(
            watcher.Errors.Contains("unshare:", StringComparison.Ordinal)
                || watcher.Errors.Contains("mount:", StringComparison.Ordinal),
            $"this machine does not allow mount namespaces: {watcher.Errors}"
        );

    /// <summary>Configures a cluster with a single, unreachable server.</summary>
    async Task<string> ConfigureAsync(string webhook)
    {
        await File.WriteAllTextAsync(
            _directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            notify: [{ webhook: "{{webhook}}" }]
            clusters:
              - name: north
                host: 127.0.0.1
                port: 1
                interval: 100ms
                for: { no-primary: 0, blind: 24h }
            """,
            TestContext.Current.CancellationToken
        );
        return _directory["primacy.yaml"];
    }
}
