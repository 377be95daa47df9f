using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>Responses to the probe query that real servers do not give reliably.</summary>
public sealed class ProbeResponseTests
{
    [Fact]
    public async Task Probe_ErrorAfterNotices_ReturnsError()
    {
        var failure = await ProbeAsync(async session =>
        {
            await session.SendAsync('S', "application_name\0primacy\0"u8);
            await session.SendAsync('N', "SNOTICE\0VNOTICE\0C00000\0Mby the way\0\0"u8);
            await session.SendErrorAsync("ERROR", "42501", "permission denied for function pg_control_system");
            await session.SendAsync('Z', "I"u8);
        });

        Assert.Equal(ProbeFailure.Permission, failure.Failure);
        Assert.Contains("GRANT EXECUTE ON FUNCTION pg_control_system()", failure.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Probe_ErrorBeforeDisconnect_ReturnsError()
    {
        var failure = await ProbeAsync(session => session.SendErrorAsync("FATAL", "57P01", "terminating connection"));

        Assert.Equal((ProbeFailure.ShuttingDown, "terminating connection"), (failure.Failure, failure.Detail));
    }

    [Fact]
    public async Task Probe_NoRow_ReturnsProtocolFailure()
    {
        var failure = await ProbeAsync(async session =>
        {
            await session.SendAsync('2', []);
            await session.SendAsync('C', "SELECT 0\0"u8);
            await session.SendAsync('Z', "I"u8);
        });

        Assert.Equal((ProbeFailure.Protocol, "the server returned no row"), (failure.Failure, failure.Detail));
    }

    [Fact]
    public async Task Probe_FragmentedResponse_IsReassembled()
    {
        var failure = await ProbeAsync(async session =>
        {
            foreach (var one in "E\0\0\0\u0017SERROR\0C42501\0Mno\0\0Z\0\0\0\u0005I"u8.ToArray())
            {
                await session.WriteAsync(new[] { one });
                await Task.Delay(TimeSpan.FromMilliseconds(5), TimeProvider.System);
            }
        });

        Assert.Equal(ProbeFailure.Permission, failure.Failure);
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(-1, 1)]
    public async Task Probe_Fails_LogsOnlyADefectWithItsStackTraceAndOnlyOnce(int port, int traces)
    {
        // Nothing listens on port 1. A negative port is a defect, since the configuration lets none through.
        var settings = ProbeExtensions.Settings(port);
        var instance = new Instance(new InstanceId("db1"), settings.Host, port);
        using var log = new LogLines();
        var time = TimeProvider.System;
        await using var probe = new InstanceProbe(instance, settings, ProbeExtensions.GenerousTimeout, new(time), time)
        {
            Defects = new QueryDefects(log, "north"),
        };

        await probe.ObserveFailureAsync();
        await probe.ObserveFailureAsync();

        Assert.Equal(traces, log.All.Count);
        Assert.All(log.All, line => Assert.Contains("   at Primacy.", line, StringComparison.Ordinal));
    }

    static async Task<ProbeOutcome.Failed> ProbeAsync(Func<FakePostgresSession, Task> respond)
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveQueryAsync();
            await respond(session);
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);
        return await probe.ObserveFailureAsync();
    }
}
