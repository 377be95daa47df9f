using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class ProbeTimeoutTests
{
    [Theory]
    [InlineData(SslMode.Disable)]
    [InlineData(SslMode.Prefer)]
    [InlineData(SslMode.Require)]
    internal async Task Probe_SilentServer_TimesOutWhileConnecting(SslMode ssl)
    {
        await using var server = FakePostgresServer.Start(session => session.StaySilentAsync());
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.ShortTimeout, ssl);

        var failure = await probe.ObserveFailureAsync();

        Assert.Equal(ProbeFailure.TimedOut, failure.Failure);
        Assert.Equal("no response within 0.4 s while connecting", failure.Detail);
    }

    [Fact]
    public async Task Probe_QueryNotAnswered_ClosesConnectionWithoutCancelRequest()
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveQueryAsync();
            await session.StaySilentAsync();
        });
        var time = new FakeTimeProvider();
        await using var probe = ProbeExtensions.Of(ProbeExtensions.Settings(server.Port), time: time);

        var failing = probe.ObserveFailureAsync();
        await Eventually.Holds(() => server.Queries == 1, "the query has arrived");
        time.Advance(ProbeExtensions.GenerousTimeout);
        var failure = await failing;
        await Eventually.Holds(() => server.Open == 0, "the connection is closed");

        Assert.Equal(ProbeFailure.TimedOut, failure.Failure);
        Assert.Equal("no response within 20 s while querying", failure.Detail);
        Assert.Equal(1, server.Queries);
        Assert.Equal(0, server.CancelRequests);
        Assert.Equal(1, server.Accepted);
    }

    [Theory]
    [InlineData(false, 35)]
    [InlineData(true, 20)]
    public async Task Probe_FirstStatementAnsweredSlowly_GetsMoreTimeUnlessAConfirmationWaits(
        bool confirms,
        int seconds
    )
    {
        var time = new FakeTimeProvider();
        var isSecondAwaited = false;
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveQueryAsync();
            time.Advance(TimeSpan.FromSeconds(15));
            await session.SendAsync('D', [0, 0]);
            await session.SendAsync('Z', [(byte)'I']);
            // These notices exceed the buffers of the sockets, so the probe has to be reading its second answer.
            for (var i = 0; i < 32; i++)
                await session.SendAsync('N', new byte[512 << 10]);
            Volatile.Write(ref isSecondAwaited, true);
            await session.StaySilentAsync();
        });
        await using var probe = ProbeExtensions.Of(ProbeExtensions.Settings(server.Port), time: time);

        var probing = probe.ProbeAsync(ProbeScope.Details);
        await Eventually.Holds(() => Volatile.Read(ref isSecondAwaited), "the probe waits for the second answer");
        if (confirms)
            await Assert.ThrowsAsync<TaskCanceledException>(() => probe.ProbeAgainAsync(new(canceled: true)));
        for (var step = 0; step < 60 && !probing.IsCompleted; step++)
            time.Advance(TimeSpan.FromSeconds(1));

        var result = await probe.ObserveAsync();
        Assert.Equal(ProbeFailure.TimedOut, result.Failure);
        Assert.InRange(result.Took.TotalSeconds, seconds, seconds + 1);
    }

    [Fact]
    public async Task Probe_IncompleteResponse_TimesOut()
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveQueryAsync();
            await session.SendAsync('2', []);
            await session.WriteAsync(new byte[] { (byte)'D', 0, 0 });
            await session.StaySilentAsync();
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.ShortTimeout);

        Assert.Equal(ProbeFailure.TimedOut, (await probe.ObserveFailureAsync()).Failure);
        Assert.Equal(0, server.CancelRequests);
    }

    [Fact]
    public async Task Probe_SlowLogin_IsAwaitedByLaterProbes()
    {
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var server = FakePostgresServer.Start(async session =>
        {
            await release.Task.WaitAsync(ProbeExtensions.GenerousTimeout);
            await session.RefuseAsync("28P01", "wrong");
        });
        var (time, timeout) = (new FakeTimeProvider(), TimeSpan.FromSeconds(2));
        await using var probe = ProbeExtensions.Of(ProbeExtensions.Settings(server.Port), timeout, time);

        for (var i = 0; i < 3; i++)
        {
            var failing = probe.ObserveFailureAsync();
            await Eventually.Holds(() => server.Accepted == 1, "the probe has connected");
            time.Advance(timeout);
            Assert.Equal(ProbeFailure.TimedOut, (await failing).Failure);
        }
        Assert.False(probe.HasHadTimeToAnswer);
        var last = probe.ObserveFailureAsync();
        release.SetResult();

        Assert.Equal(ProbeFailure.Authentication, (await last).Failure);
        Assert.Equal((1, true), (server.Accepted, probe.HasHadTimeToAnswer));
    }

    [Fact]
    public async Task Probe_LongConnectTimeout_DoesNotProlongTheSilentStart()
    {
        await using var server = FakePostgresServer.Start(session => session.StaySilentAsync());
        var time = new FakeTimeProvider();
        var settings = ProbeExtensions.Settings(server.Port) with { ConnectTimeout = TimeSpan.FromMinutes(5) };
        await using var probe = ProbeExtensions.Of(settings, time: time);

        _ = probe.ProbeAsync();
        await Eventually.Holds(() => server.Accepted == 1, "the probe has connected");
        time.Advance(TimeSpan.FromSeconds(11));

        Assert.True(probe.HasHadTimeToAnswer);
    }

    [Fact]
    public async Task Probe_AlreadyRunning_IsNotStartedTwice()
    {
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveStartupAsync();
            await release.Task;
            await session.SendErrorAsync("FATAL", "53300", "sorry, too many clients already");
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);
        var cancellation = TestContext.Current.CancellationToken;

        for (var i = 0; i < 3; i++)
            Assert.Null(await probe.TryObserveAsync(TimeSpan.FromMilliseconds(50), cancellation));
        await Eventually.Holds(() => server.Accepted == 1, "the probe has connected");
        release.SetResult();
        var failure = await probe.ObserveFailureAsync();

        Assert.Equal(ProbeFailure.TooManyClients, failure.Failure);
        Assert.Equal(1, server.Accepted);
    }

    [Theory]
    [InlineData(SslMode.Disable)]
    [InlineData(SslMode.Require)]
    internal async Task Probe_ServerStopsRespondingDuringLogin_ConnectsAgain(SslMode ssl)
    {
        await using var server = FakePostgresServer.Start(session => session.StaySilentAsync());
        var settings = ProbeExtensions.Settings(server.Port) with
        {
            SslMode = ssl,
            ConnectTimeout = 2 * ProbeExtensions.ShortTimeout,
        };
        await using var probe = ProbeExtensions.Of(settings, ProbeExtensions.ShortTimeout);

        var failures = new List<ProbeOutcome.Failed>();
        await Eventually.Holds(
            async () =>
            {
                failures.Add(await probe.ObserveFailureAsync());
                return server.Accepted > 2;
            },
            "the probe has connected again"
        );

        Assert.All(failures, failure => Assert.Equal("no response within 0.4 s while connecting", failure.Detail));
        await Eventually.Holds(() => server.Open == 0, "all connections are closed");
    }

    [Fact]
    public async Task ProbeAgain_ProbeRunning_StartsNewProbeAfterIt()
    {
        await using var server = FakePostgresServer.Start(session => session.StaySilentAsync());
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.ShortTimeout);
        var cancellation = TestContext.Current.CancellationToken;
        Assert.Null(await probe.TryObserveAsync(TimeSpan.Zero, cancellation));
        var calledAt = TimeProvider.System.GetUtcNow();

        var again = await probe.ProbeAgainAsync(cancellation);

        Assert.True(again.At >= calledAt, $"{again.At:O} is before {calledAt:O}");
    }

    [Fact]
    public async Task Probe_CallerCancels_ProbeContinues()
    {
        await using var server = FakePostgresServer.Start(session => session.StaySilentAsync());
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.ShortTimeout);
        using var caller = new CancellationTokenSource();
        var probing = probe.TryObserveAsync(ProbeExtensions.GenerousTimeout, caller.Token);
        await caller.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await probing);

        Assert.Equal(ProbeFailure.TimedOut, (await probe.ObserveFailureAsync()).Failure);
        await Eventually.Holds(() => server.Accepted >= 1, "the probe has connected");
        Assert.Equal(1, server.Accepted);
    }
}
