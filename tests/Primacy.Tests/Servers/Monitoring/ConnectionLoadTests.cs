using System.Net.NetworkInformation;
using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>Limits of the load that connecting causes on servers that are slow or failing.</summary>
public sealed class ConnectionLoadTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>A stopped postmaster gets no processor time, while the kernel still queues its connections.</summary>
    [Fact]
    public async Task Connecting_SaturatedServer_HasOneAttemptInFlight()
    {
        await using var servers = await ProbeLab.StartAsync();
        var limit = TimeSpan.FromMinutes(2);
        var settings = servers.Settings(1) with { ConnectTimeout = limit };
        var before = ClientsOf(settings.Port);
        servers.Lab.FreezePostmaster(1);
        InstanceProbe[] probes =
        [
            .. Enumerable.Range(0, 3).Select(_ => servers.Probe(settings, ProbeExtensions.ShortTimeout)),
        ];
        var walReader = PostgresConnection.OpenForReplicationAsync(settings, limit, Cancellation);

        for (var round = 0; round < 5; round++)
            await Task.WhenAll(probes.Select(probe => probe.ObserveFailureAsync()));
        var attempts = ClientsOf(settings.Port).Except(before).ToArray();
        servers.Lab.Thaw(1);

        await using var opened = await walReader;
        Assert.Single(attempts);
        foreach (var probe in probes)
            await Eventually.Holds(async () => (await probe.ObserveAsync()).State is { }, "the server responds");
    }

    [Fact]
    public async Task Observer_LoginSlowerThanTimeout_OpensNoIncidentWhileStarting()
    {
        await using var servers = await ProbeLab.StartAsync();
        var settings = servers.Settings(1) with { ConnectTimeout = TimeSpan.FromMinutes(2) };
        var cluster = new ClusterOptions
        {
            Name = "orders",
            Instances = [new(new Instance(new InstanceId("db1"), settings.Host, settings.Port), settings)],
            Timeout = ProbeExtensions.ShortTimeout,
        };
        servers.Lab.FreezePostmaster(1);
        await using var observer = new ClusterObserver(cluster, new(TimeProvider.System), TimeProvider.System);

        var step = await observer.ObserveAsync(ClusterState.Initial, ProbeExtensions.GenerousTimeout, Cancellation);
        servers.Lab.Thaw(1);

        Assert.Equal(Analysis.VerdictCode.Blind, step.Assessment.Headline.Code);
        Assert.Empty(step.State.Incidents);
    }

    [Fact]
    public async Task Probes_AllMembersLate_WaitForTheFirstResult()
    {
        var time = new FakeTimeProvider();
        await using var server = FakePostgresServer.Start(session => session.StaySilentAsync());
        var settings = ProbeExtensions.Settings(server.Port);
        var cluster = new ClusterOptions
        {
            Name = "orders",
            Instances = [new(new Instance(new InstanceId("db1"), settings.Host, settings.Port), settings)],
        };
        await using var probes = new ClusterProbes(cluster, new(time), time);
        await probes.ProbeAllAsync(TimeSpan.Zero, Cancellation);
        await Eventually.Holds(() => server.Accepted == 1, "the login has begun");

        var second = probes.ProbeAllAsync(TimeSpan.Zero, Cancellation);
        Assert.False(second.IsCompleted);
        time.Advance(cluster.Timeout);
        await second.WaitAsync(ProbeExtensions.GenerousTimeout, Cancellation);

        Assert.Equal(ProbeFailure.TimedOut, Assert.Single(probes.Newest).Failure);
        Assert.True(probes.ProbeAllAsync(TimeSpan.Zero, Cancellation).IsCompleted);
    }

    [Fact]
    public void Limiter_PermitDisposedOfTwice_FreesOnePlace()
    {
        var limiter = Limiter.Of(1, TimeProvider.System);
        var first = limiter.TryEnter()!;
        Assert.Null(limiter.TryEnter());

        first.Dispose();
        first.Dispose();

        Assert.NotNull(limiter.TryEnter());
        Assert.Null(limiter.TryEnter());
    }

    [Fact]
    public async Task BackgroundTask_NoPlaceFree_StartsWithALaterRequest()
    {
        var places = Limiter.Of(1, TimeProvider.System);
        var taken = places.TryEnter()!;
        var task = new ThrottledBackgroundTask<string>(_ => default, TimeProvider.System);

        Assert.False(await RequestAsync());
        taken.Dispose();
        Assert.True(await RequestAsync());
        Assert.NotNull(places.TryEnter());

        async Task<bool> RequestAsync()
        {
            task.StartIfDue(_ => Task.FromResult<string?>("history"), places);
            await task.Completion;
            return task.TryTakeResult();
        }
    }

    [Theory]
    [InlineData(2)]
    [InlineData(50_000)]
    public async Task SaltedPasswords_OtherPasswordSaltOrCount_IsNotTakenFromTheCache(int count)
    {
        static Task<byte[]> GetAsync(string password, byte salt, int iterations) =>
            SaltedPasswords.GetAsync(password, [salt], iterations, TestContext.Current.CancellationToken);

        var key = await GetAsync("one", 1, count);

        Assert.Equal(key, await GetAsync("one", 1, count));
        Assert.NotEqual(key, await GetAsync("other", 1, count));
        Assert.NotEqual(key, await GetAsync("one", 2, count));
        Assert.NotEqual(key, await GetAsync("one", 1, count + 1));
    }

    [Fact]
    public async Task SaltedPasswords_ExpensiveKey_WaitsItsTurnAndCanBeGivenUp()
    {
        var givenUp = new CancellationToken(canceled: true);

        Assert.NotEmpty(await SaltedPasswords.GetAsync("queued", [1], 4096, givenUp));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            SaltedPasswords.GetAsync("queued", [1], 1_000_000, givenUp)
        );
    }

    [Theory]
    [InlineData(nameof(ProbeFailure.Refused), 400)]
    [InlineData(nameof(ProbeFailure.TooManyClients), 5000)]
    [InlineData(nameof(ProbeFailure.TimedOut), 5000)]
    [InlineData(nameof(ProbeFailure.Refused), 100, true)]
    [InlineData(nameof(ProbeFailure.TooManyClients), 5000, true)]
    public void Backoff_RepeatedFailures_GrowsToItsLimitWithJitter(string failure, int limit, bool wasPrimary = false)
    {
        var time = new FakeTimeProvider();
        var backoff = new ReconnectBackoff(time) { WasPrimary = wasPrimary };

        int[] delays = [.. Enumerable.Range(0, 30).Select(_ => FailAndWait())];
        backoff.Reset();

        Assert.All([delays[0], FailAndWait()], delay => Assert.InRange(delay, 50, 100));
        Assert.All(delays[7..], delay => Assert.InRange(delay, limit / 2, limit));
        Assert.NotEqual(delays[7..].Min(), delays[7..].Max());

        int FailAndWait()
        {
            backoff.RecordFailure(Enum.Parse<ProbeFailure>(failure), new TimeoutException(), TimeSpan.Zero);
            var milliseconds = 0;
            for (; backoff.IsWaiting; milliseconds++)
                time.Advance(TimeSpan.FromMilliseconds(1));
            return milliseconds;
        }
    }

    [Fact]
    public async Task Logins_AllPermitsTaken_AdmitsOneForEachThatEndsOrExpires()
    {
        var time = new FakeTimeProvider();
        var admission = new AdmissionControl(time);
        var logins = admission.FirstLogins;
        var permits = await Task.WhenAll(Enumerable.Range(0, logins.Max).Select(_ => EnterAsync(logins)));
        permits[0].ExpireAfter(AdmissionControl.HandshakeTime);
        Array.ForEach(permits[1..], permit => permit.ExpireAfter(AdmissionControl.LoginTime));
        Assert.True(EnterAsync(admission.UrgentLogins).IsCompleted && EnterAsync(admission.FailingLogins).IsCompleted);

        Action[] releases =
        [
            () => time.Advance(AdmissionControl.HandshakeTime),
            permits[1].Dispose,
            () => time.Advance(AdmissionControl.LoginTime),
        ];
        foreach (var release in releases)
        {
            var next = EnterAsync(logins);
            Assert.False(next.IsCompleted);
            release();
            await next.WaitAsync(ProbeExtensions.GenerousTimeout, Cancellation);
        }

        static Task<Permit> EnterAsync(Limiter limiter) => limiter.EnterAsync(Cancellation).AsTask();
    }

    /// <summary>
    /// Returns the client ports of a server's connections, including those that the client has given up. The kernel's
    /// list may skip entries while it changes, so it is read several times.
    /// </summary>
    static HashSet<int> ClientsOf(int port) =>
        [
            .. from _ in Enumerable.Range(0, 3)
            from connection in IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpConnections()
            where
                connection.LocalEndPoint.Port == port && connection.State is TcpState.Established or TcpState.CloseWait
            select connection.RemoteEndPoint.Port,
        ];
}
