using CsCheck;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Tests.Notifications;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Storage;

public sealed class SqliteJournalTests : JournalContract
{
    readonly TemporaryDirectory _directory = new();
    readonly FakeTimeProvider _time = new(TestIncidents.Start);
    SqliteJournal? _journal;

    private protected override IJournal Open() => Reopened();

    public override void Dispose()
    {
        _journal?.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task File_locked_by_another_program_is_an_error_after_a_short_time()
    {
        using var directory = new TemporaryDirectory();
        using var journal = SqliteJournal.Open(directory.Path, TimeProvider.System);
        using var other = new SqliteConnection($"Data Source={directory["primacy.db"]};Pooling=False");
        other.Open();
        using var editing = other.BeginTransaction(deferred: false);

        // // By default Microsoft.Data.Sqlite would retry for 30 seconds.
        var write = Task.Run(journal.Deliveries.Release, TestContext.Current.CancellationToken);
        var fault = await Assert.ThrowsAsync<JournalException>(() =>
            write.WaitAsync(TimeSpan.FromSeconds(20), TestContext.Current.CancellationToken)
        );

        Assert.Contains("primacy.db", fault.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Incidents_returns_open_ones_and_on_request_resolved_ones()
    {
        var journal = Reopened();
        var (over, open) = (TestIncidents.Firing("c", 1), TestIncidents.Firing("c", 2));
        var withdrawn = TestIncidents.Resolved(TestIncidents.Firing("c", 3)) with { FiredAt = null };
        journal.Append("c", LastKnownCluster.Empty, [over], [TestIncidents.FiredEvent(over)]);
        journal.Append(
            "c",
            LastKnownCluster.Empty,
            [open],
            [
                TestIncidents.ResolvedEvent(TestIncidents.Resolved(over)),
                TestIncidents.FiredEvent(open),
                new IncidentEvent(IncidentEventKind.Withdrawn, TestIncidents.Start, withdrawn),
            ]
        );

        Assert.Equal([open], journal.Incidents(includeResolved: false, limit: 10));
        Assert.Equal([open, TestIncidents.Resolved(over)], journal.Incidents(includeResolved: true, limit: 10));
        Assert.Equal([open], journal.Incidents(includeResolved: true, limit: 1));
    }

    [Theory]
    [InlineData(2, true, new[] { 3 }, 11)]
    [InlineData(2, false, new[] { 3 }, 3)]
    [InlineData(0, false, new[] { 1, 3 }, 3)]
    public void Delivery_Delayed_IsReplacedByNewerFindingsAndDelaysNoOther(
        int seen,
        bool isDelayed,
        int[] sent,
        int due
    )
    {
        var journal = Reopened();
        journal.Routing = TestRouting.All("https://hook");
        var incident = TestIncidents.Firing("c");
        journal.Append("c", LastKnownCluster.Empty, [incident], [TestIncidents.FiredEvent(incident)]);
        journal.Deliveries.MarkDelivered(journal.Deliveries.NextPerIncident("https://hook", 9)[0].Id);

        Change(at: 1, seenAt: 1, delays: true);
        Change(at: 3, seen, isDelayed);

        foreach (var second in sent)
        {
            var next = Assert.Single(journal.Deliveries.NextPerIncident("https://hook", 9));
            Assert.Equal((At(second), At(due)), (next.Event.At, next.NextAttempt));
            journal.Deliveries.MarkDelivered(next.Id);
        }
        Assert.Empty(journal.Deliveries.NextPerIncident("https://hook", 9));

        static DateTimeOffset At(int second) => TestIncidents.Start.AddSeconds(second);

        void Change(int at, int seenAt, bool delays)
        {
            _time.SetUtcNow(At(at));
            var verdict = incident.Verdict with { Subjects = [.. incident.Verdict.Subjects, new($"further-{at}")] };
            var changed = incident with { LastSeen = At(seenAt), Verdict = verdict };
            var change = new IncidentEvent(IncidentEventKind.Changed, At(at), changed);
            journal.Append("c", LastKnownCluster.Empty, [incident], [change with { IsDelayed = delays }]);
        }
    }

    [Fact]
    public void Old_history_is_deleted_except_open_incidents_and_pending_deliveries()
    {
        var journal = Reopened();
        journal.Routing = TestRouting.All("https://hook");
        var (over, open) = (TestIncidents.Firing("c", 1), TestIncidents.Firing("c", 2));
        journal.Append(
            "c",
            LastKnownCluster.Empty,
            [open],
            [
                TestIncidents.FiredEvent(over),
                TestIncidents.ResolvedEvent(TestIncidents.Resolved(over)),
                TestIncidents.FiredEvent(open),
            ]
        );
        for (var heads = journal.Deliveries.NextPerIncident("https://hook", 9); heads.Count > 0; )
        {
            journal.Deliveries.MarkDelivered(heads[0].Id);
            heads = journal.Deliveries.NextPerIncident("https://hook", 9);
        }

        _time.Advance(JournalRetention.Deliveries + TimeSpan.FromMinutes(1));
        journal.Append("c", LastKnownCluster.Empty, [open], []);
        // // Whether the receiver was notified of an open incident decides whether it is notified of its end.
        Assert.Equal(1, Count("delivery"));
        Assert.Equal(3, Count("event"));
        Assert.Equal(2, journal.Incidents(includeResolved: true, limit: 10).Count);

        _time.Advance(JournalRetention.History);
        journal.Append(
            "c",
            LastKnownCluster.Empty,
            [open],
            [new IncidentEvent(IncidentEventKind.Changed, _time.GetUtcNow(), open)]
        );
        Assert.Equal(1, Count("event"));
        Assert.Equal([open], journal.Incidents(includeResolved: true, limit: 10));
        Assert.Single(journal.Deliveries.NextPerIncident("https://hook", 9));
    }

    [Fact]
    public void Second_process_is_rejected_with_the_directory_and_the_pid_of_the_first()
    {
        Reopened();
        var refusal = Assert.Throws<JournalException>(() => SqliteJournal.Open(_directory.Path, _time));

        Assert.Contains(_directory.Path, refusal.Message, StringComparison.Ordinal);
        Assert.Contains($"pid {Environment.ProcessId}", refusal.Message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', refusal.Message);
    }

    [Fact]
    public void Missing_directory_is_created_for_its_owner_only()
    {
        var path = _directory["state"];
        using var journal = SqliteJournal.Open(path, _time);

        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            OperatingSystem.IsWindows() ? default : File.GetUnixFileMode(path)
        );
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData("notes.txt", true)]
    public void Existing_journal_is_made_private_and_its_directory_unless_others_use_it(string? other, bool isReadable)
    {
        if (OperatingSystem.IsWindows())
            return;
        const UnixFileMode ForAll = UnixFileMode.GroupRead | UnixFileMode.OtherRead;
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        SqliteJournal.Open(_directory.Path, _time).Dispose();
        File.SetUnixFileMode(_directory["primacy.db"], Private | ForAll);
        File.SetUnixFileMode(
            _directory.Path,
            Private | ForAll | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute
        );
        if (other is { })
            File.WriteAllText(_directory[other], "");

        using var journal = SqliteJournal.Open(_directory.Path, _time);

        Assert.Equal(isReadable, File.GetUnixFileMode(_directory.Path).HasFlag(UnixFileMode.OtherRead));
        foreach (var file in Directory.GetFiles(_directory.Path, "primacy.db*"))
            Assert.Equal(Private, File.GetUnixFileMode(file));
    }

    [Fact]
    public void Journal_of_a_newer_version_is_rejected_unchanged()
    {
        Run("PRAGMA user_version = 99");
        var refusal = Assert.Throws<JournalException>(() => Reopened().Append("c", LastKnownCluster.Empty, [], []));

        Assert.Contains("newer version of Primacy (schema 99", refusal.Message, StringComparison.Ordinal);
        Run($"PRAGMA user_version = {JournalSchema.Newest}");
        Assert.Null(Reopened().File.Warning);
    }

    [Fact]
    public void Damaged_file_is_kept_and_replaced()
    {
        var damaged = new string('x', 8192);
        File.WriteAllText(_directory["primacy.db"], damaged);

        var journal = Reopened();
        journal.Append("c", LastKnownCluster.Empty, [TestIncidents.Firing("c")], []);

        var kept = Assert.Single(Directory.GetFiles(_directory.Path, "primacy.db.damaged-*Z"));
        Assert.Equal(damaged, File.ReadAllText(kept));
        Assert.Contains(kept, journal.File.Warning, StringComparison.Ordinal);
        Assert.Single(Reopened().Load("c").Incidents);
    }

    [Fact]
    public void Damaged_delivery_does_not_hold_up_others()
    {
        var journal = Reopened();
        journal.Routing = TestRouting.All("hook");
        foreach (var incident in (Incident[])[TestIncidents.Firing("orders"), TestIncidents.Firing("stock")])
            journal.Append(incident.Cluster, LastKnownCluster.Empty, [incident], [TestIncidents.FiredEvent(incident)]);
        journal.File.Write(connection => connection.Execute("UPDATE event SET body = '{' WHERE cluster = 'orders'"));

        Assert.Equal("stock", Assert.Single(journal.Deliveries.NextPerIncident("hook", 1)).Event.Incident.Cluster);
    }

    [Fact]
    public void Damaged_row_is_an_error()
    {
        var open = TestIncidents.Firing("c");
        Reopened().Append("c", LastKnownCluster.Empty, [open], []);
        Run("UPDATE incident SET body = '{}'");

        Assert.Throws<JournalException>(() => Reopened().Load("c"));
    }

    [Fact]
    public void Directory_that_is_a_file_is_reported()
    {
        File.WriteAllText(_directory["file"], "");
        using var journal = SqliteJournal.Open(_directory["file"], _time);
        var refusal = Assert.Throws<JournalException>(() => journal.Append("c", LastKnownCluster.Empty, [], []));

        Assert.Contains(_directory["file"], refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Failed_append_changes_nothing()
    {
        var before = TestIncidents.Firing("c", 1);
        Reopened().Append("c", LastKnownCluster.Empty, [before], [TestIncidents.FiredEvent(before)]);
        // // The last insert of the transaction fails, after all others have succeeded.
        Run("CREATE TRIGGER full BEFORE INSERT ON delivery BEGIN SELECT RAISE(ABORT, 'no'); END");
        var journal = Reopened();
        journal.Routing = TestRouting.All("https://hook");

        var after = TestIncidents.Firing("c", 2);
        Assert.Throws<JournalException>(() =>
            journal.Append("c", LastKnownCluster.Empty, [after], [TestIncidents.FiredEvent(after)])
        );
        Assert.Equal([before], journal.Load("c").Incidents);
        Assert.Equal([before], journal.Incidents(includeResolved: true, limit: 10));
        Assert.Equal(1, Count("event"));

        journal.Routing = TestRouting.All();
        journal.Append("c", LastKnownCluster.Empty, [after], [TestIncidents.FiredEvent(after)]);
        Assert.Equal([after], journal.Load("c").Incidents);
    }

    SqliteJournal Reopened()
    {
        _journal?.Dispose();
        _journal = null;
        return _journal = SqliteJournal.Open(_directory.Path, _time);
    }

    void Run(string sql)
    {
        _journal?.Dispose();
        _journal = null;
        using var connection = Connect();
        connection.Execute(sql);
    }

    long Count(string table)
    {
        using var connection = Connect();
        return connection.Query("SELECT count(*) FROM " + table, row => row.GetInt64(0))[0];
    }

    SqliteConnection Connect()
    {
        var connection = new SqliteConnection($"Data Source={_directory["primacy.db"]};Pooling=False");
        connection.Open();
        return connection;
    }
}

/// <summary>Tests that apply to every implementation of the journal.</summary>
public abstract class JournalContract : IDisposable
{
    /// <summary>Opens the journal, or reopens it as after a restart.</summary>
    private protected abstract IJournal Open();

    public abstract void Dispose();

    [Fact]
    public void Load_of_an_unknown_cluster_returns_the_initial_state() =>
        Assert.Equal(ClusterState.Initial, Open().Load("unknown"));

    [Fact]
    public void Load_returns_exactly_what_was_appended()
    {
        var number = 0;
        Gen.Select(JournalGenerators.Memories, JournalGenerators.Incidents)
            .ForAll(
                (memory, incidents) =>
                {
                    var cluster = $"cluster {Interlocked.Increment(ref number)}";
                    var isLoss = incidents
                        .Select(i => i with { Cluster = cluster, Key = $"{cluster}/{i.Key}" })
                        .ToLookup(i => i.Code is Analysis.VerdictCode.LostCommits);
                    EquatableArray<Incident> open = [.. isLoss[false]];
                    // A resolved loss with a generated date would be past its retention.
                    var losses = isLoss[true].Select(i => i with { Phase = IncidentPhase.Firing }).ToHashSet();
                    foreach (var loss in losses)
                        ((ILossStore)Open()).Append(new LossChange(loss, null));
                    Open().Append(cluster, memory, open, []);
                    Assert.Equal(new ClusterState(memory, open), Open().Load(cluster));
                    Assert.Equal(losses, [.. ((ILossStore)Open()).LoadLosses().Where(i => i.Cluster == cluster)]);
                },
                iter: 100,
                threads: 1
            );
    }

    [Fact]
    public void Append_replaces_the_state_of_its_cluster_only()
    {
        var (one, other) = (TestIncidents.Firing("one"), TestIncidents.Firing("other"));
        Open().Append("one", LastKnownCluster.Empty, [one], [TestIncidents.FiredEvent(one)]);
        Open().Append("other", LastKnownCluster.Empty, [other], [TestIncidents.FiredEvent(other)]);

        Open().Append("one", LastKnownCluster.Empty, [], [TestIncidents.ResolvedEvent(TestIncidents.Resolved(one))]);

        Assert.Empty(Open().Load("one").Incidents);
        Assert.Equal([other], Open().Load("other").Incidents);
    }

    [Fact]
    public void Load_keeps_the_order_of_open_incidents()
    {
        EquatableArray<Incident> open =
        [
            TestIncidents.Firing("c", 7),
            TestIncidents.Firing("c", 1),
            TestIncidents.Firing("c", 4),
        ];
        Open().Append("c", LastKnownCluster.Empty, open, []);

        Assert.Equal(open, Open().Load("c").Incidents);
    }

    [Fact]
    public async Task Concurrent_appends_of_several_clusters_are_all_stored()
    {
        var journal = Open();
        await Parallel.ForAsync(
            0,
            40,
            TestContext.Current.CancellationToken,
            (number, _) =>
            {
                var incident = TestIncidents.Firing($"c{number}", number);
                journal.Append($"c{number}", LastKnownCluster.Empty, [incident], [TestIncidents.FiredEvent(incident)]);
                return ValueTask.CompletedTask;
            }
        );

        Assert.All(
            Enumerable.Range(0, 40),
            n => Assert.Equal([TestIncidents.Firing($"c{n}", n)], journal.Load($"c{n}").Incidents)
        );
    }
}
