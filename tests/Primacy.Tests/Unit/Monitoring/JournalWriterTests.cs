using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class JournalWriterTests
{
    readonly FakeTimeProvider _time = new(TestIncidents.Start);
    readonly InMemoryJournal _journal = new();
    readonly JournalWriter _writer;

    public JournalWriterTests()
    {
        _writer = new("orders", _journal, _ => { }, _time, NullLogger<JournalWriter>.Instance);
        _writer.Load();
    }

    [Fact]
    public async Task Write_OnlyPositionsAdvance_StoresEvery30Seconds()
    {
        for (var observation = 0; observation < 122; observation++)
        {
            await WriteAsync(Snapshots.Primary(1, $"0/{0x3000000 + observation:X}", "db2"));
            _time.Advance(TimeSpan.FromMilliseconds(500));
        }

        Assert.Equal(
            [0, 30.5],
            _journal.Observations.Select(observation => (observation.At - TestIncidents.Start).TotalSeconds)
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Write_DivergedOrBusyStandby_KeepsItsStateCurrentWithAViewEvery30Seconds(bool isDiverged)
    {
        var answer = ("db2", Snapshots.Answered(Snapshots.Standby("db1")));
        for (var second = 0; second < 40; second++, _time.Advance(TimeSpan.FromSeconds(1)))
        {
            var now = _time.GetUtcNow();
            var step = Snapshots.After(ClusterState.Initial, "orders", now, SupplementaryEvidence.None, answer).Step;
            DivergedMember diverged = new()
            {
                Instance = new("db2"),
                BranchPrimary = new("db1"),
                OtherPrimary = new("db3"),
                ReachedLsn = default,
                At = now,
                Postmasters = new(TestIncidents.Start, now, null),
            };
            var busy = step.State.LastKnown.Instances[0] with { ReplayPendingSince = now };
            LastKnownCluster known = isDiverged ? new(null, []) { DivergedMembers = [diverged] } : new(null, [busy]);

            await _writer.WriteAsync(
                step with
                {
                    State = new(known, []),
                    View = step.View.With(known.DivergedMembers),
                    Events = [],
                }
            );

            Assert.Equal(known, _journal.Load("orders").LastKnown);
        }
        Assert.Equal([0, 31], _journal.Observations.Select(view => (view.At - TestIncidents.Start).TotalSeconds));
    }

    [Fact]
    public async Task Load_SoonAfterAPromotion_KnowsHowLongTheFormerPrimaryWasSeenAbsent()
    {
        var state = ClusterState.Initial;
        await PollAsync(Snapshots.Answered(Snapshots.Primary(1, "0/3000000", "db2")), Snapshots.Standby("db1"));
        for (var second = 0; second < 28; second++)
            await PollAsync(Snapshots.Failed(ProbeFailure.TimedOut), Snapshots.Primary(2, "0/3000100"));

        var restarted = new JournalWriter("orders", _journal, _ => { }, _time, NullLogger<JournalWriter>.Instance);

        var since = Assert.NotNull(restarted.Load().LastKnown.Instances[0].UnwatchedSince);
        Assert.InRange((_time.GetUtcNow() - since).TotalSeconds, 0, 3);

        ValueTask PollAsync(ProbeOutcome first, ServerState other)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            (string, ProbeOutcome)[] probes = [("db1", first), ("db2", Snapshots.Answered(other))];
            var step = Snapshots.After(state, "orders", _time.GetUtcNow(), SupplementaryEvidence.None, probes).Step;
            state = step.State;
            return _writer.WriteAsync(step);
        }
    }

    [Theory]
    [MemberData(nameof(Changes))]
    public async Task Write_SignificantChange_StoresAtOnce(string change)
    {
        await WriteAsync(Snapshots.Primary(1, "0/3000000", "db2"));
        _time.Advance(TimeSpan.FromMilliseconds(500));
        var before = _journal.Observations.Count;

        var state = Snapshots.Primary(1, "0/3000000", "db2");
        switch (change)
        {
            case "timeline":
                await WriteAsync(state with { Timeline = new TimelineId(2) });
                break;
            case "role":
                await WriteAsync(Snapshots.Standby("db2"));
                break;
            case "streaming":
                await WriteAsync(state with { Standbys = [] });
                break;
            case "privileges":
                await WriteAsync(state with { MissingPrivileges = [new("clients", "GRANT")] });
                break;
            case "failure":
                await WriteAsync(Snapshots.Failed(ProbeFailure.TimedOut), SupplementaryEvidence.None);
                break;
            default:
                await WriteAsync(Snapshots.Answered(state), Proofs.Known(_time.GetUtcNow()));
                break;
        }

        Assert.Equal(before + 1, _journal.Observations.Count);
        Assert.Equal(_time.GetUtcNow(), _journal.Observations[^1].At);
    }

    public static TheoryData<string> Changes => ["timeline", "role", "streaming", "privileges", "failure", "evidence"];

    [Fact]
    public async Task Write_OnlyWalCountersAdvance_StoresNothing()
    {
        var initial = Proofs.Known(_time.GetUtcNow());
        await WriteAsync(Snapshots.Answered(Snapshots.Primary(1, "0/3000000")), initial);
        _time.Advance(TimeSpan.FromMilliseconds(500));

        var later = Proofs.Known(_time.GetUtcNow());
        var pair = later.WalComparisons[0];
        var advanced = pair with { OneWrote = pair.OneWrote! with { To = Lsn.Parse("1/0"), Commits = 99 } };
        await WriteAsync(
            Snapshots.Answered(Snapshots.Primary(1, "0/3000100")),
            later with
            {
                WalComparisons = [advanced],
                TimelineHistories = initial.TimelineHistories,
            }
        );
        Assert.Single(_journal.Observations);

        await WriteAsync(
            Snapshots.Answered(Snapshots.Primary(1, "0/3000100")),
            later with
            {
                WalComparisons = [advanced with { Relation = WalRelation.Apart }],
            }
        );
        Assert.Equal(2, _journal.Observations.Count);
    }

    [Fact]
    public async Task Load_AfterAReload_KeepsThatThePrimaryHasStopped()
    {
        using var directory = new TemporaryDirectory();
        using var journal = SqliteJournal.Open(directory.Path, _time);
        var writer = new JournalWriter("orders", journal, _ => { }, _time, NullLogger<JournalWriter>.Instance);
        ProbeOutcome[] outcomes =
        [
            Snapshots.Answered(Snapshots.Primary(1, "0/3000000")),
            Snapshots.Failed(ProbeFailure.Refused),
            Snapshots.Failed(ProbeFailure.TimedOut),
        ];

        foreach (var outcome in outcomes)
            await writer.WriteAsync(
                Snapshots
                    .After(writer.Load(), "orders", _time.GetUtcNow(), SupplementaryEvidence.None, ("db1", outcome))
                    .Step
            );

        Assert.True(Assert.Single(writer.Load().LastKnown.Instances).HasRefused);
    }

    ValueTask WriteAsync(ServerState state) => WriteAsync(Snapshots.Answered(state), SupplementaryEvidence.None);

    ValueTask WriteAsync(ProbeOutcome outcome, SupplementaryEvidence evidence)
    {
        // Each step starts from the initial state, so that only the observation itself can differ.
        var step = Snapshots.After(ClusterState.Initial, "orders", _time.GetUtcNow(), evidence, ("db1", outcome)).Step;
        return _writer.WriteAsync(step with { State = ClusterState.Initial, Events = [] });
    }
}

public sealed class JournalWriterRegistryTests : IDisposable
{
    static readonly ClusterState Split = new(LastKnownCluster.Empty, [TestIncidents.Firing("orders")]);

    readonly InMemoryJournal _journal = new();
    readonly JournalWriterRegistry _registry;
    int _notified;

    public JournalWriterRegistryTests() =>
        _registry = new(
            _journal,
            events => _notified += events.Count,
            new FakeTimeProvider(TestIncidents.Start),
            NullLogger<JournalWriter>.Instance
        );

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Load_AfterFailedWrite_ContinuesFromMemoryAndCatchesUp(bool isRemoved)
    {
        _registry.Get("orders").Load();
        _journal.IsWritable = false;
        await WriteAsync(Split, opensIncident: true);
        if (isRemoved)
            _registry.Remove("orders");

        Assert.Equal(Split, _registry.Get("orders").Load());
        await WriteAsync(Split, opensIncident: false);
        Assert.Empty(_journal.Events);
        _journal.IsWritable = true;
        await WriteAsync(Split, opensIncident: false);

        Assert.Equal(TestIncidents.FiredEvent(Split.Incidents[0]), Assert.Single(_journal.Events));
        Assert.Equal(1, _notified);
        Assert.Null(_registry.Get("orders").Error);
        Assert.Equal(Split, _journal.Load("orders"));
    }

    [Fact]
    public async Task Load_AfterFailedWrite_DropsPollingState()
    {
        _registry.Get("orders").Load();
        _journal.IsWritable = false;
        await WriteAsync(
            Split with
            {
                FastPollingUntil = TestIncidents.Start,
                LastPolledAt = TestIncidents.Start,
            },
            opensIncident: true
        );

        Assert.Equal(Split, _registry.Get("orders").Load());
    }

    [Fact]
    public async Task Load_JournalUnreadable_ContinuesFromMemory()
    {
        _journal.IsReadable = false;
        Assert.Equal(ClusterState.Initial, _registry.Get("orders").Load());

        _journal.IsReadable = true;
        Assert.Equal(ClusterState.Initial, _registry.Get("orders").Load());
        await WriteAsync(Split, opensIncident: true);
        _journal.IsReadable = false;

        Assert.Equal(Split, _registry.Get("orders").Load());
        Assert.Equal(ClusterState.Initial, _registry.Get("stock").Load());
    }

    [Fact]
    public async Task Load_ClusterAddedAgain_ReadsJournal()
    {
        _registry.Get("orders").Load();
        await WriteAsync(Split, opensIncident: true);
        _registry.Remove("orders");
        _registry.Remove("unknown");
        var other = new ClusterState(LastKnownCluster.Empty, [TestIncidents.Firing("orders", 1)]);
        _journal.Append("orders", other.LastKnown, other.Incidents, []);

        Assert.Equal(other, _registry.Get("orders").Load());
    }

    [Fact]
    public async Task Write_FirstObservationOfWatcher_IsStored()
    {
        for (var watcher = 1; watcher <= 2; watcher++)
        {
            _registry.Get("orders").Load();
            await WriteAsync(ClusterState.Initial, opensIncident: false);
            await WriteAsync(ClusterState.Initial, opensIncident: false);
            Assert.Equal(watcher, _journal.Observations.Count);
        }
    }

    [Fact]
    public async Task Write_OtherClusterIsWriting_OnlyASplitSkipsTheQueue()
    {
        var queue = _registry.Get("other").Queue;
        await queue.WaitAsync(TestContext.Current.CancellationToken);

        var routine = WriteAsync(ClusterState.Initial, opensIncident: false).AsTask();
        var split = WriteAsync(Split, opensIncident: true).AsTask();

        Assert.Equal((false, true), (routine.IsCompleted, split.IsCompleted));
        queue.Release();
        await routine;
        Assert.Equal(2, _journal.Appends);
    }

    public void Dispose() => _registry.Dispose();

    ValueTask WriteAsync(ClusterState state, bool opensIncident)
    {
        var answer = ("db1", Snapshots.Answered(Snapshots.Primary(1, "0/3000000")));
        var step = Snapshots
            .After(ClusterState.Initial, "orders", TestIncidents.Start, SupplementaryEvidence.None, answer)
            .Step;
        return _registry
            .Get("orders")
            .WriteAsync(
                step with
                {
                    State = state,
                    Events = opensIncident ? [TestIncidents.FiredEvent(state.Incidents[0])] : [],
                }
            );
    }
}

/// <summary>A journal in memory that can fail.</summary>
sealed class InMemoryJournal : IJournal
{
    public ClusterView? LoadView(string cluster) => null;

    ClusterState _state = ClusterState.Initial;

    public List<ClusterView> Observations { get; } = [];

    public List<IncidentEvent> Events { get; } = [];

    public int Appends { get; private set; }

    public bool IsReadable { get; set; } = true;

    public bool IsWritable { get; set; } = true;

    public ClusterState Load(string cluster) => IsReadable ? _state : throw new JournalException("The disk fails.");

    public void Append(
        string cluster,
        LastKnownCluster memory,
        EquatableArray<Incident> open,
        EquatableArray<IncidentEvent> events,
        ClusterView? observation = null
    )
    {
        if (!IsWritable)
            throw new JournalException("The disk is full.");
        _state = new ClusterState(memory, open);
        Appends++;
        if (observation is not null)
            Observations.Add(observation);
        Events.AddRange(events);
    }
}
