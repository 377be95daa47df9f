using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>The notifications of a split between its first alert and its resolution.</summary>
public sealed class RepairNotificationTests : IDisposable
{
    const string Receiver = "https://hook";

    readonly TemporaryDirectory _state = new();
    readonly FakeTimeProvider _time = new(TestIncidents.Start);
    readonly SqliteJournal _journal;
    readonly RepairNotifier _notifier;
    readonly List<string> _sent = [];
    Incident _split = Snapshots.Split().Incidents[0];

    public RepairNotificationTests()
    {
        _journal = SqliteJournal.Open(_state.Path, _time);
        _journal.Routing = TestRouting.All(Receiver);
        _notifier = new(new SnapshotFeed(), _ => _split, change => _journal.Append(change), _time);
        _split = _split with { Verdict = _split.Verdict with { Recommendation = Keep("db2") } };
        _journal.Append(_split.Cluster, LastKnownCluster.Empty, [_split], [TestIncidents.FiredEvent(_split)]);
        Pass(1);
        _sent.Clear();
    }

    public void Dispose()
    {
        _journal.Dispose();
        _state.Dispose();
    }

    [Fact]
    public void Repair_WithAReturningLoserAndFailingRetries_SendsEachStateOnce()
    {
        Fence();
        Report("Will rejoin.", RepairPhase.None);
        for (var round = 0; round < 3; round++)
        {
            Fence();
            Change(_split.Verdict with { Summary = $"round {round}" });
            Report("No route.", RepairPhase.Failed);
            Report("Disarmed.", RepairPhase.Declined);
        }

        Assert.Equal(["Will rejoin. Before that: Fenced.", "No route."], _sent);
    }

    [Fact]
    public void Repair_GivesUpAfterItsRetries_AsksForAPersonOnce()
    {
        _notifier.Notify(
            CreateRun() with
            {
                State = RepairRunState.NotVerified,
                Outcome = "No route.",
                IsRetriedOnFailure = true,
            }
        );
        Pass(20);
        Report("Disarmed.", RepairPhase.Declined);
        Report("Disarmed.", RepairPhase.Declined);

        Assert.Equal(["No route.", "Disarmed."], _sent);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(20)]
    public void ApprovedFence_WithAShortOrLongExport_IsReportedOnce(int seconds)
    {
        var run = CreateRun() with
        {
            Actor = new("anna", "token", "local"),
            Steps =
            [
                new("fence", "sql", "") { Outcome = "Done." },
                new("count-rows", null, ""),
                new("verify", null, ""),
            ],
        };

        _notifier.Notify(run);
        Finish(step: 0);
        Pass(seconds);
        Finish(step: 1);
        Pass(0);

        Assert.Equal(["db1 is fenced. Done."], _sent);

        void Finish(int step)
        {
            run = run.WithStep(step, one => one with { State = RepairStepState.Done })
                .WithStep(step + 1, one => one with { State = RepairStepState.Begun });
            _notifier.Notify(run);
        }
    }

    [Fact]
    public void FencedSplit_GetsWorse_IsNotified()
    {
        Fence();
        Pass(10);
        Change(_split.Verdict with { Summary = "other side", Recommendation = Keep("db1") });
        Change(_split.Verdict with { Summary = "third", Subjects = [.. _split.Verdict.Subjects, new("db3")] });

        Assert.Equal(["Fenced.", "other side", "third"], _sent);
    }

    [Fact]
    public void Fence_AfterItsFailure_IsNotified()
    {
        Report("No login.", RepairPhase.Failed);
        Fence();
        Pass(10);

        Assert.Equal(["No login.", "Fenced."], _sent);
    }

    [Fact]
    public void SentRecommendation_IsWithdrawn_IsCorrectedWithoutADelay()
    {
        var pending = new PrimaryRecommendation.Undecidable("of a count", Basis: RecommendationBasis.Pending);
        _split = _split with { Verdict = _split.Verdict with { Summary = "withdrawn", Recommendation = pending } };

        _journal.Append(new IncidentEvent(IncidentEventKind.Changed, _time.GetUtcNow(), _split) { IsDelayed = true });
        Pass(0);

        Assert.Equal(["withdrawn"], _sent);
    }

    static PrimaryRecommendation.Keep Keep(string name) => new(new(name), "of a rule");

    RepairRun CreateRun() =>
        new()
        {
            Id = "run",
            Cluster = _split.Cluster,
            Incident = _split.Key,
            Hash = "hash",
            Keep = "db2",
            Loser = "db1",
            Actor = RepairRun.Automation,
            Reason = "of a rule",
            StartedAt = _time.GetUtcNow(),
            Steps = [],
        };

    void Fence()
    {
        _notifier.Notify(_split.Cluster, _split.Key, new("Fenced.", "", RepairPhase.Fenced, "db1"), isDelayed: true);
        var details = _split.Verdict.Split!;
        var sides = details.Sides.Select(side => side with { IsFenced = side.Instance.Name == "db1" });
        _split = _split with { Verdict = _split.Verdict with { Split = details with { Sides = [.. sides] } } };
        Pass(3);
    }

    void Report(string summary, RepairPhase phase)
    {
        _notifier.Notify(_split.Cluster, _split.Key, new(summary, "", phase, "Subject."));
        Pass(20);
    }

    void Change(Verdict verdict)
    {
        _split = _split with { Verdict = verdict };
        _journal.Append(new IncidentEvent(IncidentEventKind.Changed, _time.GetUtcNow(), _split));
        Pass(20);
    }

    /// <summary>Advances the time, and delivers what is due.</summary>
    void Pass(int seconds)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        _split = _split with { LastSeen = _time.GetUtcNow() };
        while (_journal.Deliveries.NextPerIncident(Receiver, 1) is [var next] && next.NextAttempt <= _time.GetUtcNow())
        {
            _sent.Add(next.Event.Incident.Repair?.Summary ?? next.Event.Incident.Verdict.Summary);
            _journal.Deliveries.MarkDelivered(next.Id);
        }
    }
}
