using System.Text.RegularExpressions;
using CliWrap.Buffered;
using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Promises;

/// <summary>Does what Primacy says is possible or advisable, and asks the servers for the result.</summary>
/// <param name="commitLimit">The time for a commit, and for a promotion with the commit after it.</param>
internal sealed partial class PromiseKeeper(PromiseCluster cluster, TimeSpan commitLimit)
{
    const int AdviceRoundsMax = 3;

    /// <summary>The answers and actions so far, in words.</summary>
    public List<string> Log { get; } = [];

    public void Note(string text)
    {
        Log.Add(text);
        TestContext.Current.TestOutputHelper!.WriteLine(text);
    }

    /// <summary>Checks the cluster, follows the advice until there is none, and ends with a failover.</summary>
    public async Task RunAsync()
    {
        for (var round = 0; round < AdviceRoundsMax; round++)
        {
            var snapshot = await CheckAsync();
            if (snapshot.Assessment.Headline.Code is VerdictCode.Healthy)
                await CommitEverywhereAsync();
            if (!await FollowAdviceAsync(snapshot))
                break;
        }
        await FailOverAsync(FailoverReadiness.Of((await CheckAsync()).View));
    }

    async Task<ClusterSnapshot> CheckAsync()
    {
        var snapshot = await cluster.CheckAsync();
        var (verdict, readiness) = (snapshot.Assessment.Headline, FailoverReadiness.Of(snapshot.View));
        Note($"{verdict.Code.Descriptor.Slug}: {verdict.Summary}");
        var codes = string.Join(' ', readiness.Obstacles.Select(one => one.Code).Distinct());
        Note($"{readiness.Status} [{codes}]: {readiness.Summary}");
        return snapshot;
    }

    async Task CommitEverywhereAsync()
    {
        var row = await cluster.CommitAsync(commitLimit);
        Assert.True(row is { }, "The cluster is healthy, but a client cannot commit.");
        // An archive only gets complete segments.
        if (await cluster.AskAsync(cluster.Primary, "current_setting('archive_mode') = 'on'") is true)
            await cluster.RunAsync(cluster.Primary, "SELECT pg_switch_wal()");
        foreach (var standby in cluster.Standbys.Except(cluster.Unread))
            await cluster.UntilAsync(standby, $"pg_is_in_recovery() AND {row} IN (SELECT id FROM orders)");
        Note("did: commit");
    }

    /// <summary>Returns false if there is no advice to follow.</summary>
    public async Task<bool> FollowAdviceAsync(ClusterSnapshot snapshot)
    {
        var verdicts = snapshot.Assessment.Findings.Select(one => one.Detection).OfType<Detection.Present>();
        EvidenceItem[] texts =
        [
            .. verdicts.SelectMany(one =>
                one.Verdict.Code is VerdictCode.WritesBlocked
                    ? [new EvidenceItem(one.Verdict.Subjects[0], one.Verdict.Summary)]
                    : one.Verdict.Evidence.ToArray()
            ),
            // The reasons of no-candidate are those of the members.
            .. FailoverReadiness
                .Of(snapshot.View)
                .Obstacles.Where(one => one.Code != "no-candidate")
                .Select(one => new EvidenceItem(one.Instance, one.Fix)),
        ];
        var count = Log.Count;
        foreach (var item in texts.Where(item => item.Instance is { }).Distinct())
            await FollowAsync(cluster.NumberOf(item.Instance!.Value), item.Text);
        if (Log.Count == count)
            return false;
        foreach (var member in snapshot.View.Members.Where(member => member.State is { }))
        {
            var number = cluster.NumberOf(member.Id);
            var isStandby = await cluster.AskAsync(number, "pg_is_in_recovery()");
            Assert.True(
                isStandby == (number != cluster.Primary),
                $"After the advice, {member.Id} is gone or promoted."
            );
        }
        return true;
    }

    async Task FollowAsync(int number, string text)
    {
        if (Advice().Match(text) is not { Success: true } advice)
            return;
        Note($"did on node {number}: {advice.Value}");
        if (advice.Groups["target"] is { Success: true } target)
            await cluster.SetAsync(number, target.Value, "");
        else if (advice.Groups["limit"] is { Success: true } limit)
            await cluster.SetAsync(number, limit.Value, advice.Groups["value"].Value);
        else if (advice.Groups["names"] is { Success: true } names)
            await cluster.SetAsync(number, "synchronous_standby_names", names.Value);
        else if (advice.Value.EndsWith("synchronous_standby_names", StringComparison.Ordinal))
            await cluster.SetAsync(number, "synchronous_standby_names", "");
        else if (advice.Value is "Turn it off")
            await cluster.SetAsync(number, "default_transaction_read_only", "off");
        else if (advice.Value.Contains("archive_command", StringComparison.Ordinal))
            await ArchiveAsync(number);
        else if (advice.Value is "vacuumdb --all")
            await EndWraparoundAsync(number);
        else if (advice.Value is "End the query")
            await cluster.RunAsync(
                number,
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE state = 'idle in transaction'"
            );
        else
            await cluster.Servers.RunAsync(number, advice.Value);
        if (text.Contains("restart it", StringComparison.Ordinal))
            await cluster.Servers.RestartAsync(number);
        if (number != cluster.Primary && !cluster.Unread.Contains(number))
            await SettledAsync(number);
    }

    /// <summary>Gives a server the working command that the primary has, or one that discards the WAL.</summary>
    async Task ArchiveAsync(int number)
    {
        var command = await cluster.Servers.QueryAsync(cluster.Primary, "SHOW archive_command");
        await cluster.SetAsync(number, "archive_mode", "on");
        await cluster.SetAsync(number, "archive_command", command is "false" ? "true" : command);
    }

    async Task EndWraparoundAsync(int number)
    {
        await cluster.Servers.RunAsync(number, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots");
        var server = cluster.Lab.Instances[number - 1];
        await CliWrap
            .Cli.Wrap(Path.Combine(cluster.Lab.PostgresDirectory, "vacuumdb"))
            .WithArguments(["--all", "--maintenance-db", LabPsql.ConnectionOf(server, "postgres")])
            .ExecuteBufferedAsync();
        // Only autovacuum reaches template0.
        await cluster.SetAsync(number, "autovacuum_naptime", "1s");
    }

    /// <summary>Waits until a standby has replayed what it has, or has paused, ended its recovery or stopped.</summary>
    Task SettledAsync(int number) =>
        Eventually.Holds(
            async () =>
                await cluster.AskAsync(
                    number,
                    """
                    NOT pg_is_in_recovery() OR EXISTS (
                        SELECT FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event IN
                            ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval')
                            OR (wait_event = 'RecoveryPause' AND pg_is_wal_replay_paused()))
                    """
                )
                    is not false,
            $"node {number} has replayed its WAL"
        );

    async Task FailOverAsync(FailoverReadiness readiness)
    {
        if (readiness.Candidates is not [var best, ..])
            return;
        var successor = cluster.NumberOf(best.Member.Id);
        await cluster.Lab.KillAsync(cluster.Primary);
        var end = Lsn.Parse(
            await cluster.Servers.QueryAsync(
                successor,
                "SELECT greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())::text"
            )
        );
        Assert.All(cluster.Acknowledged, row => Assert.InRange(row.At.BytesSince(end), 0UL, best.LossBytes));
        if (readiness.Status is not ReadinessStatus.Ready)
            return;
        var started = TimeProvider.System.GetTimestamp();
        await cluster.Lab.PromoteAsync(successor).WaitAsync(commitLimit, TimeProvider.System);
        cluster.Members.Remove(cluster.Primary);
        cluster.Primary = successor;
        foreach (var standby in cluster.Standbys.Except(cluster.Cascaded))
        {
            if (await cluster.AskAsync(standby, "true") is true)
                await cluster.Lab.FollowAsync(standby, successor);
        }
        var left = commitLimit - TimeProvider.System.GetElapsedTime(started);
        Assert.True(left > TimeSpan.Zero && await cluster.CommitAsync(left) is { }, "No commit after the failover.");
        foreach (var (id, _) in cluster.Acknowledged.Where(_ => best.LossBytes == 0))
            Assert.True(await cluster.AskAsync(successor, $"{id} IN (SELECT id FROM orders)"), $"Row {id} is lost.");
        Note("did: failover");
    }

    [GeneratedRegex(
        @"has (?<target>recovery_target\w*) set|set (?<limit>max_\w+) = (?<value>\d+)|SELECT pg_\w+\([^)]*\)"
            + "|SET synchronous_standby_names = '(?<names>[^']*)'|(remove it from|change) synchronous_standby_names"
            + "|Turn it off|End the query"
            + "|Correct archive_command|Set archive_mode = on and archive_command|vacuumdb --all"
    )]
    private static partial Regex Advice();
}
