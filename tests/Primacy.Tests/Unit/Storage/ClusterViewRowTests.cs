using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Storage;

/// <summary>The stored history of cluster views.</summary>
public sealed class ClusterViewRowTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();
    readonly FakeTimeProvider _time = new(TestIncidents.Start);
    readonly SqliteJournal _journal;

    public ClusterViewRowTests() => _journal = SqliteJournal.Open(_directory.Path, _time);

    public void Dispose()
    {
        _journal.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void Stored_view_is_read_unchanged_and_gives_the_same_assessment()
    {
        var step = Proofs.Step();
        Store(step.View);

        var read = _journal.ViewAt("orders", step.View.At).View!;
        Assert.Equal(
            (step.View.Cluster, step.View.At, step.View.System, step.View.Members, step.View.Evidence),
            (read.Cluster, read.At, read.System, read.Members, read.Evidence)
        );
        Assert.Equal(step.Assessment, Analyzer.Analyze(read, ClusterPolicy.Default.Analysis));
    }

    [Fact]
    public void Diverged_members_are_stored()
    {
        var view = At(0);
        var diverged = new DivergedMember
        {
            Instance = new("db3"),
            BranchPrimary = new("db1"),
            OtherPrimary = new("db2"),
            Timeline = new TimelineId(1),
            OtherTimeline = new TimelineId(2),
            Fork = Lsn.Parse("0/3000148"),
            ReachedLsn = Lsn.Parse("0/3000548"),
            At = TestIncidents.Start.AddMinutes(-3),
            StartedAt = TestIncidents.Start.AddDays(-1),
            HistoryWrittenAt = TestIncidents.Start.AddDays(-2),
            Postmasters = new(
                TestIncidents.Start.AddDays(-1),
                TestIncidents.Start.AddMinutes(-3),
                TestIncidents.Start.AddDays(-1)
            ),
        };
        Store(new ClusterView(view.Cluster, view.At, view.System, view.Members, view.Evidence, [diverged]));

        var read = ViewAt(0).View!;
        Assert.Equal([diverged], read.DivergedMembers);
        Assert.Contains(
            Explanation.Of(read, Analyzer.Analyze(read, ClusterPolicy.Default.Analysis)).Observations,
            observation => observation.Text.Contains("at least 1.0 KiB of WAL past 0/3000148", StringComparison.Ordinal)
        );
    }

    [Fact]
    public void Unusual_values_of_servers_are_stored()
    {
        const string Unusual = "\u0001 \"quoted\" 💥 <b>'";
        var state = Snapshots.Standby(Unusual) with
        {
            IsReadOnly = true,
            Timeline = null,
            Lsn = new Lsn(ulong.MaxValue),
            ReceivedLsn = new Lsn(1UL << 63),
            System = new SystemIdentifier(ulong.MaxValue),
            ClusterName = Unusual,
            Address = "::1",
            Clients = null,
            LagSeconds = 1e300,
            HasArchive = true,
            Upstream = new UpstreamLink(Unusual, null, null, Unusual, Unusual, null),
            Standbys = [new StandbyLink(Unusual, Unusual, "startup", "quorum", null, 1e-9)],
            MissingPrivileges = [new MissingPrivilege(Unusual, Unusual)],
        };
        var view = Snapshots
            .From(
                Unusual,
                null,
                ("db1", Snapshots.Answered(state)),
                ("db2", Snapshots.Failed(ProbeFailure.Protocol, Unusual)),
                ("db3", Snapshots.Answered(state with { Upstream = null, HasArchive = false, Standbys = [] }))
            )
            .View;
        Store(view);

        Assert.Equal(view.Members, _journal.ViewAt(Unusual, view.At).View!.Members);
    }

    [Fact]
    public void ViewAt_returns_the_latest_view_before_the_time()
    {
        Store(At(0), At(30), At(60));
        Store(Snapshots.Healthy("other", TestIncidents.Start.AddSeconds(40)).View);

        Assert.Equal(TestIncidents.Start.AddSeconds(30), ViewAt(59.9).View!.At);
        Assert.Equal(TestIncidents.Start.AddSeconds(60), ViewAt(60).View!.At);
        Assert.Equal(TestIncidents.Start.AddSeconds(60), ViewAt(9999).View!.At);
        var before = ViewAt(-1);
        Assert.Null(before.View);
        Assert.Equal((TestIncidents.Start, TestIncidents.Start.AddSeconds(60)), (before.First, before.Last));
        Assert.Equal(
            "There is no data on 'orders' for 2026-03-01 02:59:59 UTC: the first stored check was at "
                + "2026-03-01 03:00:00 UTC, the last at 2026-03-01 03:01:00 UTC.",
            before.ExplainMissing("orders", TestIncidents.Start.AddSeconds(-1))
        );
    }

    [Fact]
    public void View_replaces_another_one_with_the_same_time()
    {
        Store(At(0), Snapshots.Split(at: TestIncidents.Start).View);

        Assert.Equal(2, ViewAt(0).View!.Primaries.Count);
    }

    [Fact]
    public void Roles_are_returned_in_order()
    {
        ClusterView[] views = [.. Enumerable.Range(0, 250).Select(i => At(i))];
        Store(views);
        Store(Snapshots.Healthy("other", TestIncidents.Start.AddSeconds(40)).View);

        var past = _journal.History.Roles("orders", TestIncidents.Start.AddSeconds(10));
        Assert.Equal(views[10..].Select(view => view.At), past.Observations.Select(roles => roles.At));
        Assert.False(past.IsTruncated);
        Assert.Equal(
            [
                (new InstanceId("db1"), ObservedRole.Primary, new TimelineId(1)),
                (new InstanceId("db2"), ObservedRole.Standby, new TimelineId(1)),
                (new InstanceId("db3"), ObservedRole.Standby, new TimelineId(1)),
            ],
            past.Observations[0].Members.Select(member => (member.Instance, member.Role, member.Timeline!.Value))
        );
    }

    [Fact]
    public void Oldest_views_are_deleted_by_age_and_total_size()
    {
        Store(At(0), At(10), At(20));
        using var connection = Connect();
        var bytes = connection.Query("SELECT bytes FROM look", row => row.GetInt64(0))[0];

        JournalRetention.DeleteViews(connection, TestIncidents.Start, 2 * bytes);
        Assert.Equal(TestIncidents.Start.AddSeconds(10), ViewAt(0).First);

        JournalRetention.DeleteViews(
            connection,
            TestIncidents.Start + JournalRetention.Views + TimeSpan.FromSeconds(20),
            long.MaxValue
        );
        Assert.Equal(TestIncidents.Start.AddSeconds(20), ViewAt(0).First);
    }

    [Fact]
    public void Damaged_view_is_an_error()
    {
        Store(At(0));
        using (var connection = Connect())
            connection.Execute("UPDATE look SET body = '{}'");

        Assert.Throws<JournalException>(() => ViewAt(0));
    }

    [Fact]
    public void Journal_can_be_read_while_the_service_uses_it()
    {
        Store(At(0));

        Assert.NotNull(JournalReader.ViewAt(_directory.Path, "orders", TestIncidents.Start).View);
        Assert.Contains(
            "There is no journal",
            Assert.Throws<JournalException>(() => JournalReader.ViewAt(_directory["none"], "orders", default)).Message,
            StringComparison.Ordinal
        );
    }

    static ClusterView At(double seconds) => Snapshots.Healthy(at: TestIncidents.Start.AddSeconds(seconds)).View;

    HistoricalView ViewAt(double seconds) => _journal.ViewAt("orders", TestIncidents.Start.AddSeconds(seconds));

    void Store(params IEnumerable<ClusterView> views)
    {
        foreach (var view in views)
            _journal.Append(view.Cluster, LastKnownCluster.Empty, [], [], view);
    }

    SqliteConnection Connect()
    {
        var connection = new SqliteConnection($"Data Source={_directory["primacy.db"]};Pooling=False");
        connection.Open();
        return connection;
    }
}
