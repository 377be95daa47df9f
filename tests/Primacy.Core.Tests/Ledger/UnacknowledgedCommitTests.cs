using Primacy.Analysis;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>
/// The severity of commits that a synchronous primary with 200 clients has written, but not replicated. Unless a test
/// says otherwise, two of them wait for a standby.
/// </summary>
public sealed class UnacknowledgedCommitTests
{
    readonly PolledLedger _cluster = new();

    [Theory]
    [InlineData("sync-names=b", "Remote", 1, "warning")]
    [InlineData("sync-names=b", "Remote", 2, "warning")]
    [InlineData("sync-names=b", "Remote", 3, "critical")]
    [InlineData("sync-names=b", "Local", 1, "critical")]
    [InlineData("sync-names=b", "Unknown", 1, "critical")]
    [InlineData("", "Remote", 1, "critical")]
    public void Loss_IsAWarningOnlyIfEachCommitCanHaveWaited(string names, string setting, int commits, string severity)
    {
        FailOver(names, Enum.Parse<CommitSetting>(setting));

        Rescue(commits);

        var alert = Assert.Single(_cluster.Notified).Incident;
        Assert.Equal(severity, alert.Verdict.SeverityLabel);
        Assert.Equal(commits, alert.Loss!.Missing);
        Assert.Null(alert.Loss.Outcome);
    }

    [Fact]
    public void Warning_MoreCommitsThanWaitingSessionsAreFound_BecomesCritical()
    {
        FailOver("sync-names=b", CommitSetting.Remote);
        Rescue(1);

        Rescue(5);

        Assert.Equal(
            [Severity.Warning, Severity.Critical],
            _cluster.Notified.Select(one => one.Incident.Verdict.Severity)
        );
    }

    [Theory]
    [InlineData(1, "warning")]
    [InlineData(2, "critical")]
    [InlineData(150, "critical")]
    public void Loss_NoSessionWaitedAtTheEnd_IsAWarningOnlyForOneCommit(int commits, string severity)
    {
        FailOver("sync-names=b", CommitSetting.Remote, waiting: 0);

        Rescue(commits);

        Assert.Equal(severity, Assert.Single(_cluster.Notified).Incident.Verdict.SeverityLabel);
    }

    void FailOver(string names, CommitSetting setting, int waiting = 2)
    {
        var primary = $"a primary tl=3 lsn=0/5000 clients=200 {names}".TrimEnd();
        _cluster.Poll($"{primary} waiting=180", "b standby of=a", "c standby of=a");
        _cluster.Poll($"{primary} waiting={waiting}", "b standby lsn=0/5000", "c standby lsn=0/5000");
        _cluster.Poll(
            "a refused",
            "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed",
            "c standby of=b",
            "lineage b tl=4 from=3@0/5000"
        );
        Update(loss => loss with { Branch = loss.Branch with { LowestSetting = setting } });
    }

    void Rescue(int commits)
    {
        Update(loss => loss with { Readings = [TestReadings.Export(commits, reachesEnd: true)] });
        _cluster.Now += TimeSpan.FromSeconds(5);
        _cluster.Poll();
    }

    void Update(Func<Loss, Loss> change) =>
        _cluster.Apply(_cluster.Ledger.Update(_cluster.Ledger.Incidents[^1].Key, change));
}
