using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>The causes that a real Patroni shows, and the advice for them.</summary>
[Trait("Category", "Long")]
public sealed class PatroniCauseTests : IAsyncLifetime
{
    /// <summary>Each process reloads the settings on its own, and a standby is synchronous only after that.</summary>
    const string HaveSendersReloaded = """
        SELECT bool_and(names <> '' AND (sync_state <> 'async') = (strpos(names, application_name) > 0))
          FROM pg_stat_replication, current_setting('synchronous_standby_names') AS names
        """;

    PatroniCluster _cluster = null!;
    ClusterObserver? _observer;
    ClusterState _state = ClusterState.Initial;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        _cluster = await PatroniCluster.StartAsync(Cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        if (_observer is { } observer)
            await observer.DisposeAsync();
        if (_cluster is { } cluster)
            await cluster.DisposeAsync();
    }

    [Fact]
    public async Task Outage_EtcdHasNoQuorum_NamesIt_AndEndsWithTheQuorum()
    {
        await _cluster.ControlAsync(["edit-config", "--force", "-s", "ttl=20", "-s", "retry_timeout=5"], Cancellation);
        await ObserveUntilAsync(step => step.View.Evidence.ManagerReports.Any(report => report.Rules is not null));

        await _cluster.EndEtcdQuorumAsync(Cancellation);
        await _cluster.FreezeManagerAsync(1, Cancellation);
        await _cluster.CrashAsync(1, Cancellation);

        // After an election of etcd, a lock can last that long with a quorum, too.
        var renewedLockEnd = TimeProvider.System.GetUtcNow().AddSeconds(2 * 20);
        await ObserveUntilAsync(step =>
        {
            Assert.False(step.Assessment.Headline.Has(CauseCode.DcsUnavailable), step.Assessment.Headline.Summary);
            return step.View.At > renewedLockEnd;
        });
        var verdict = await FindAsync(VerdictCode.NoPrimary, CauseCode.DcsUnavailable);
        Assert.Contains("probably has no quorum", verdict.Summary, StringComparison.Ordinal);
        Assert.Equal([new InstanceId("node-1")], verdict.Find(CauseCode.DcsUnavailable)!.Subjects);
        await _cluster.RestoreEtcdQuorumAsync(Cancellation);
        await CommitAsync(await _cluster.WaitForFailoverAsync(1, Cancellation));
    }

    [Fact]
    public async Task Rewind_FailsAtASocketInTheDataDirectory_IsNamed_AndAReinitHelps()
    {
        await RunAsync(1, "ALTER SYSTEM SET unix_socket_directories = '.'");
        await _cluster.ControlAsync(["restart", "node-1", "--force"], Cancellation);
        await _cluster.WaitUntilFollowingAsync(2, 1, Cancellation);
        await _cluster.FreezeManagerAsync(2, Cancellation);
        await _cluster.PromoteWithoutManagerAsync(2, Cancellation);
        await CommitAsync(2);
        await ObserveUntilAsync(step => step.View.Primaries.Count == 2);

        await _cluster.ThawManagerAsync(2, Cancellation);

        var verdict = await FindAsync(VerdictCode.ReplicationBroken, CauseCode.RewindFailed);
        Assert.Equal([new InstanceId("node-2")], verdict.Find(CauseCode.RewindFailed)!.Subjects);
        Assert.EndsWith("rebuild it with 'patronictl reinit'.", verdict.Summary, StringComparison.Ordinal);
        await _cluster.ControlAsync(["reinit", "node-2", "--force"], Cancellation);
        await _cluster.WaitUntilFollowingAsync(2, 1, Cancellation);
    }

    [Theory]
    [InlineData("ANY 2 (\"node-1\", \"node-2\", gone)")]
    [InlineData("gone")]
    public async Task Advice_ForAMissingSynchronousStandby_LetsClientsCommit(string names)
    {
        await _cluster.ControlAsync(
            ["edit-config", "--force", "-p", $"synchronous_standby_names={names}"],
            Cancellation
        );
        await Eventually.Holds(
            () => PeerEnvironment.ScalarAsync<bool>(_cluster.Ports[0], HaveSendersReloaded, Cancellation),
            "the WAL senders have the new setting"
        );

        var summary = (await FindAsync(VerdictCode.WritesBlocked, CauseCode.CommitsWait)).Summary;

        Assert.True(summary.Contains(". gone is missing.", StringComparison.Ordinal), summary);
        var argument = summary.Split("patronictl edit-config -p '")[1].Split('\'')[0];
        await _cluster.ControlAsync(["edit-config", "--force", "-p", argument], Cancellation);
        await CommitAsync(1);
    }

    [Fact]
    public async Task Advice_UnderStrictSynchronousMode_LetsClientsCommit()
    {
        foreach (var number in (int[])[2, 3])
        {
            await _cluster.FreezeManagerAsync(number, Cancellation);
            await _cluster.CrashAsync(number, Cancellation);
        }
        await _cluster.ControlAsync(
            ["edit-config", "--force", "-s", "synchronous_mode=true", "-s", "synchronous_mode_strict=true"],
            Cancellation
        );

        var summary = (await FindAsync(VerdictCode.WritesBlocked, CauseCode.CommitsWait)).Summary;

        Assert.Contains("node-2 and node-3 are missing", summary, StringComparison.Ordinal);
        var argument = summary.Split("patronictl edit-config -s ")[1].Split('.')[0];
        await _cluster.ControlAsync(["edit-config", "--force", "-s", argument], Cancellation);
        await CommitAsync(1);
    }

    Task CommitAsync(int number) => RunAsync(number, "CREATE TABLE committed ()");

    async Task RunAsync(int number, string sql) =>
        await PeerEnvironment.ScalarAsync<object>(_cluster.Ports[number - 1], sql, Cancellation);

    async Task<Verdict> FindAsync(VerdictCode code, CauseCode cause)
    {
        Verdict? verdict = null;
        await ObserveUntilAsync(step =>
            (verdict = (step.Assessment.Of(code) as Detection.Present)?.Verdict)?.Has(cause) is true
            && step.View.Evidence.ManagerReports.Count > 0
        );
        return verdict!;
    }

    Task ObserveUntilAsync(Func<ClusterStep, bool> condition)
    {
        var observer = _observer ??= new(
            CreateOptions(),
            new AdmissionControl(TimeProvider.System),
            TimeProvider.System
        );
        return Eventually.Holds(
            async () =>
            {
                var step = await observer.ObserveAsync(_state, Timeout.InfiniteTimeSpan, Cancellation);
                step = await observer.ReevaluateAsync(step.State, 2 * ManagerLabs.Timeout, Cancellation);
                _state = step.State;
                return condition(step);
            },
            "the poll meets the condition"
        );
    }

    ClusterOptions CreateOptions() =>
        new()
        {
            Name = "orders",
            Instances =
            [
                .. _cluster.Ports.Select(
                    (port, index) =>
                        new InstanceOptions(
                            new(new(PatroniCluster.NameOf(index + 1)), "127.0.0.1", port),
                            ProbeExtensions.Settings(port) with
                            {
                                User = PeerEnvironment.MonitorRole,
                                Password = _cluster.Password,
                            }
                        )
                ),
            ],
            Timeout = ManagerLabs.Timeout,
            Managers = new() { Patroni = new() { Urls = [.. _cluster.Urls] } },
        };
}
