using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

internal static class ProbeExtensions
{
    /// <summary>Enough for any answer, even on a busy machine.</summary>
    public static TimeSpan GenerousTimeout { get; } = TimeSpan.FromSeconds(20);

    /// <summary>For servers that never answer.</summary>
    public static TimeSpan ShortTimeout { get; } = TimeSpan.FromMilliseconds(400);

    public static InstanceProbe Of(FakePostgresServer server, TimeSpan timeout, SslMode ssl = SslMode.Disable) =>
        Of(Settings(server.Port) with { SslMode = ssl }, timeout);

    public static InstanceProbe Of(ConnectionSettings settings, TimeSpan? timeout = null, TimeProvider? time = null) =>
        new(
            new Instance(new InstanceId("db1"), settings.Host, settings.Port),
            settings,
            timeout ?? GenerousTimeout,
            new AdmissionControl(TimeProvider.System),
            time ?? TimeProvider.System
        );

    public static ConnectionSettings Settings(int port) =>
        new()
        {
            Host = "127.0.0.1",
            Port = port,
            User = "primacy",
            Password = Secret,
            SslMode = SslMode.Disable,
        };

    public const string Secret = "correct-horse-battery-staple";

    /// <summary>Returns the result of a probe, or null if it takes longer than the limit.</summary>
    public static async Task<Observation?> TryObserveAsync(
        this InstanceProbe probe,
        TimeSpan limit,
        CancellationToken cancellation
    )
    {
        var probing = (Task)probe.ProbeAsync();
        await probing.WaitAsync(limit, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        return probe.TryTakeResult();
    }

    public static async Task<Observation> ObserveAsync(this InstanceProbe probe)
    {
        var observation = await probe.TryObserveAsync(GenerousTimeout, TestContext.Current.CancellationToken);
        Assert.NotNull(observation);
        return observation;
    }

    /// <summary>Reads only the WAL position, as for a server whose state has not changed.</summary>
    public static async Task<ServerState> ObservePositionAsync(this InstanceProbe probe)
    {
        var probing = probe.ProbeAsync(ProbeScope.Position);
        Assert.Same(probing, probe.ProbeAsync());
        return Assert.IsType<ProbeOutcome.Answered>((await probe.ObserveAsync()).Outcome).State;
    }

    public static async Task<ProbeOutcome.Failed> ObserveFailureAsync(this InstanceProbe probe) =>
        Assert.IsType<ProbeOutcome.Failed>((await probe.ObserveAsync()).Outcome);

    public static async Task<ServerState> ObserveStateAsync(this InstanceProbe probe)
    {
        var outcome = (await probe.ObserveAsync()).Outcome;
        Assert.True(outcome is ProbeOutcome.Answered, $"{outcome}");
        return ((ProbeOutcome.Answered)outcome).State;
    }
}
