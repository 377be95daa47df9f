using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting.Systemd;
using Primacy.Monitoring;
using Primacy.Tests.Tidy;
using Xunit;
using Xunit.Sdk;

namespace Primacy.Tests.Hosting;

/// <summary>A defect in background work is logged with its stack trace, and fails its test.</summary>
public sealed class ServiceLogTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    public ServiceLogTests() =>
        File.WriteAllText(
            Configuration,
            "{ listen: '127.0.0.1:0', state: state, clusters: [{ name: orders, host: 127.0.0.1, port: 1 }] }"
        );

    string Configuration => _directory["primacy.yaml"];

    static string Output => TestContext.Current.TestOutputHelper!.Output;

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task BackgroundTask_Throws_FailsTheTestWithItsStackTrace()
    {
        ISystemdNotifier defect = new FailingNotifier();

        await using (await TestService.StartAsync(Configuration, services => services.AddSingleton(defect)))
            await Eventually.Holds(() => Output.Contains("Injected fault.", StringComparison.Ordinal), "it is logged");

        var failure = Assert.Throws<TrueException>(ServiceLog.Current.AssertNoDefect);
        Assert.Matches("(?s)Injected fault.*at Primacy.Hosting", failure.Message);
    }

    [Fact]
    public async Task Program_Logs_IntoTheOutputOfTheTest()
    {
        using var service = TestService.StartProgram(password: null, "--config", Configuration);

        await service.ReadyAsync();

        Assert.Contains("page, API and metrics at", Output, StringComparison.Ordinal);
    }

    [Fact]
    public void CaughtException_IsLoggedWithItsStackTrace_OnlyIfItIsADefect()
    {
        var log = new LogLines();

        log.LogIfDefect("Reading", Assert.ThrowsAny<IOException>(() => File.ReadAllText(_directory["missing"])));
        log.LogIfDefect("Writing", new JournalException("The disk is full."));
        log.LogIfDefect("Counting", Assert.Throws<InvalidOperationException>(() => Array.Empty<int>().Max()));

        Assert.Matches("^Error: Counting failed with an internal error: .*\n   at ", Assert.Single(log.All));
    }

    [Fact]
    public void Service_IsStartedOnlyByTheHarness() =>
        Repository.AssertNone(
            from file in Repository.In("tests/Primacy.Tests")
            where Path.GetFileName(file.Path) is not ("TestService.cs" or "ServiceLogTests.cs")
            from start in (string[])["WatchHost.StartAsync", "new WatchProcess", "\"watch\", \"-"]
            where file.Text.Contains(start, StringComparison.Ordinal)
            select $"{file}: use TestService instead of {start}"
        );

    sealed class FailingNotifier : ISystemdNotifier
    {
        public bool IsEnabled => true;

        public void Notify(ServiceState state)
        {
            if (!state.Equals(ServiceState.Stopping))
                throw new InvalidOperationException("Injected fault.");
        }
    }
}
