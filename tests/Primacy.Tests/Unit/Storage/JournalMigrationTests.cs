using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Repair;
using Primacy.Storage;
using Primacy.Timelines;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Storage;

/// <summary>Every release opens the journals of all earlier releases, completely.</summary>
public sealed class JournalMigrationTests : IDisposable
{
    readonly TemporaryDirectory _released = new();
    readonly TemporaryDirectory _current = new();
    readonly FakeTimeProvider _time = new(TestIncidents.Start);

    public void Dispose()
    {
        _released.Dispose();
        _current.Dispose();
    }

    /// <summary>
    /// Copies everything to a new journal through the API. A value that is not read, or written in another way, shows
    /// up as a difference between the tables.
    /// </summary>
    [Fact]
    public void State_of_the_first_released_journal_is_read_completely()
    {
        ReleasedJournal.Create(_released["primacy.db"]);
        using (var released = SqliteJournal.Open(_released.Path, _time))
        using (var current = SqliteJournal.Open(_current.Path, _time))
        {
            var state = released.Load("orders");
            var view = released.ViewAt("orders", TestIncidents.Start).View;
            current.Append("orders", state.LastKnown, state.Incidents, [], view);
            current.Mutes.Merge(released.Mutes.Load(), []);
            current.ExpectedMembership.Save(released.ExpectedMembership.Load(), []);
            current.Repairs.Save(released.Repairs.GetLatest("orders")!, released.Mutes.ReadAudit(null, 1)[0]);
        }

        string[] tables =
        [
            "cluster",
            "remembered",
            "stray",
            "incident",
            "look",
            "silence",
            "acknowledgement",
            "maintenance",
            "audit",
            "discovered_cluster",
            "discovered_instance",
            "repair",
            "repair_step",
        ];
        Assert.All(tables, table => Assert.Equal(Rows(_released, table), Rows(_current, table)));
        Assert.All(tables, table => Assert.NotEmpty(Rows(_released, table)));
    }

    [Fact]
    public void Events_and_deliveries_of_the_first_released_journal_are_read()
    {
        ReleasedJournal.Create(_released["primacy.db"]);
        using var journal = SqliteJournal.Open(_released.Path, _time);
        var incident = Assert.Single(journal.Load("orders").Incidents);

        var history = journal.History.FindIncident(incident.Key)!;
        Assert.Equal(incident, history.Incident);
        Assert.Equal(
            [
                new IncidentEvent(IncidentEventKind.Fired, TestIncidents.Start.AddSeconds(1), incident),
                new IncidentEvent(IncidentEventKind.Changed, TestIncidents.Start.AddSeconds(2), incident),
            ],
            history.Events
        );
        Assert.Equal(["delivered", "held"], history.Deliveries.Select(delivery => delivery.State));
        Assert.Equal(["HTTP 500", null], history.Deliveries.Select(delivery => delivery.LastError));
        var pending = Assert.Single(journal.Deliveries.NextPerIncident("hook", 9));
        Assert.Equal(
            (2, "acknowledged by anna", TestIncidents.Start.AddHours(1)),
            (pending.Id, pending.HeldBy, pending.NextAttempt)
        );
        Assert.True(journal.Deliveries.WasNotified("hook", incident.Key));
    }

    [Theory]
    [InlineData("it has a quorum", false, false)]
    [InlineData("it has a quorum, as last observed", false, true)]
    [InlineData("it had a quorum", true, true)]
    public void Held_recommendation_is_read_with_and_without_its_flag(string reason, bool flag, bool isHeld)
    {
        var read = new StoredPrimaryRecommendation("db2", reason, Held: flag).ToRecommendation();

        Assert.Equal(new PrimaryRecommendation.Keep(new("db2"), reason) { IsHeld = isHeld }, read);
    }

    /// <summary>Columns and JSON properties contain the names of these values.</summary>
    [Fact]
    public void Stored_enumeration_values_keep_their_names()
    {
        AssertNames<ServerRole>("Primary", "Standby");
        AssertNames<IncidentPhase>("Pending", "Firing", "Resolved");
        AssertNames<IncidentEventKind>("Opened", "Withdrawn", "Fired", "Changed", "Resolved");
        AssertNames<DivergenceState>("Unknown", "Overlap", "Diverged");
        AssertNames<ForkProof>("None", "RecoveryEnd", "History", "Wal");
        AssertNames<VoteWeight>("Hint", "Member", "Quorum");
        AssertNames<WalRelation>("Unknown", "Same", "Forked", "Apart");
        AssertNames<ProbeFailure>(
            "Refused",
            "TimedOut",
            "Unreachable",
            "Disconnected",
            "Authentication",
            "NameNotFound",
            "Tls",
            "StartingUp",
            "ShuttingDown",
            "TooManyClients",
            "DatabaseMissing",
            "Permission",
            "NotPostgres",
            "Protocol",
            "Configuration"
        );
        AssertNames<RepairRunState>("Running", "Verified", "NotVerified", "Stopped", "Interrupted");
        AssertNames<RepairStepState>("Waiting", "Begun", "Done", "Failed");
    }

    [Fact]
    public void Journal_from_before_the_first_release_is_rejected()
    {
        using (var connection = Connect(_released))
            connection.Execute("CREATE TABLE cluster (name TEXT); PRAGMA user_version = 9");

        using var journal = SqliteJournal.Open(_released.Path, _time);
        Assert.True(journal.File.IsAbandoned);
        Assert.Contains("before the first release (schema 9", journal.File.Warning, StringComparison.Ordinal);
    }

    [Fact]
    public void Journal_BeforeMigration_IsCopied()
    {
        ReleasedJournal.Create(_released["primacy.db"]);
        File.WriteAllText(_released["primacy.db.before-upgrade"], "an earlier copy");
        var before = Rows(_released, "incident");
        using (var connection = Connect(_released))
            JournalSchema.Migrate(
                connection,
                _released["primacy.db"],
                _released["primacy.db.before-upgrade"],
                ["DELETE FROM incident"]
            );
        Assert.Empty(Rows(_released, "incident"));
        if (!OperatingSystem.IsWindows())
            Assert.Equal(Files.PrivateFile.Mode, File.GetUnixFileMode(_released["primacy.db.before-upgrade"]));

        File.Copy(_released["primacy.db.before-upgrade"], _current["primacy.db"]);
        Assert.Equal(before, Rows(_current, "incident"));
        using (var journal = SqliteJournal.Open(_current.Path, _time))
            Assert.Single(journal.Load("orders").Incidents);
    }

    static void AssertNames<T>(params string[] names)
        where T : struct, Enum => Assert.Superset(names.ToHashSet(), Enum.GetNames<T>().ToHashSet());

    static IReadOnlyList<string> Rows(TemporaryDirectory directory, string table)
    {
        using var connection = Connect(directory);
        return connection.Query(
            "SELECT * FROM " + table,
            row =>
                string.Join(
                    '\n',
                    Enumerable.Range(0, row.FieldCount).Select(i => $"{row.GetName(i)}: {row.GetValue(i)}")
                )
        );
    }

    static SqliteConnection Connect(TemporaryDirectory directory)
    {
        var connection = new SqliteConnection($"Data Source={directory["primacy.db"]};Pooling=False");
        connection.Open();
        return connection;
    }
}
