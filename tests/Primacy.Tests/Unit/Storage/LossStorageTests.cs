using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Notifications.Webhook;
using Primacy.Saving.Copies;
using Primacy.Storage;
using Xunit;

namespace Primacy.Tests.Storage;

/// <summary>A loss outlasts the journal and the replica that have found it.</summary>
public sealed class LossStorageTests : IDisposable
{
    static readonly Loss Saved = new(new("db1"), new("db2"), new(2), new(0x5000))
    {
        Branch = new() { Lineage = Lineage.Parse("1@0/4000 2") },
        Readings = [TestReadings.Export(5)],
        Copies = new() { Exports = [new(null, "/rows", 5, [])] },
    };

    readonly TemporaryDirectory _files = new();
    readonly SqliteJournal _first;
    readonly SqliteJournal _second;

    public LossStorageTests()
    {
        _first = SqliteJournal.Open(_files["first"], TimeProvider.System);
        _second = SqliteJournal.Open(_files["second"], TimeProvider.System);
    }

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
        _files.Dispose();
    }

    [Fact]
    public void Loss_JournalIsReplaced_IsRestoredFromItsFile()
    {
        Open(Mirror(_first)).Change("orders", ledger => ledger.Add(Saved));
        File.WriteAllText(_files["losses/damaged.json"], "{");

        Assert.Equal([Saved], Open(Mirror(_second)).LedgerOf("orders").Losses);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void DismissedLoss_StaysClosed_WhileOnlyItsCopyIsLeftAfterAYear(bool isOfEarlierRelease)
    {
        var rows = Directory.CreateDirectory(_files["splits/orders/export"]).FullName;
        new ExportSummary(default, [new("db1", "0/5000", 5, []) { Timeline = 2 }], []).Write(rows);
        var losses = isOfEarlierRelease ? Open(_first) : Open(Mirror(_first));
        var key = losses.Change("orders", ledger => ledger.Add(Saved)).Incidents[0].Key;
        losses.Change("orders", ledger => ledger.Dismiss(key, "Anna has accepted that."));
        if (isOfEarlierRelease)
            Open(Mirror(_first));
        Directory.Delete(_files["losses"], recursive: true);

        var later = new FakeTimeProvider(TimeProvider.System.GetUtcNow().AddYears(1));
        var restored = new MirroredLossStore(_second, _files.Path, later, NullLogger<MirroredLossStore>.Instance);

        Assert.Equal(LossEnding.Accepted, Assert.Single(restored.LoadLosses()).Loss!.Outcome?.Kind);
    }

    [Fact]
    public void Loss_WhoseLeaderIsSilent_AdvisesADismissalOnlyAfterThatHasReported()
    {
        var (leader, follower) = (Open(_first), Open(_second));
        var unsaved = Saved with { Branch = Saved.Branch with { SeenAt = DateTimeOffset.UnixEpoch }, Copies = new() };
        SharedLosses[] shared = [new("r1", leader, TimeProvider.System), new("r2", follower, TimeProvider.System)];
        follower.FindRecorder = (_, _) => "r1";
        follower.AddAbandoned("orders", unsaved);
        Assert.StartsWith("Start the replica r1 ", StatusOf(_second.LoadLosses()).Next, StringComparison.Ordinal);

        // It returns without its volume.
        shared[0].Read(shared[1].Wanted());
        leader.AddShared();
        shared[1].Read(shared[0].Wanted());
        follower.AddShared();

        Assert.StartsWith("primacy dismiss", StatusOf(leader.All).Command, StringComparison.Ordinal);
        Assert.StartsWith("primacy dismiss", StatusOf(follower.All).Command, StringComparison.Ordinal);

        static IncidentStatus StatusOf(IEnumerable<Incident> losses) => IncidentStatus.Of(Assert.Single(losses));
    }

    [Theory]
    [InlineData(5, false)]
    [InlineData(6, true)]
    public void Loss_StoredWithoutItsGrowth_IsComparedWithItsFirstNotification(long commits, bool hasGrown)
    {
        var opened = Open(_first).Change("orders", ledger => ledger.Add(Saved)).Incidents[0];
        var firing = opened with { Phase = IncidentPhase.Firing, FiredAt = opened.Since };
        _first.Append(new LossChange(firing, IncidentEventKind.Fired));
        _first.Append(
            new LossChange(firing with { Loss = Saved with { Readings = [TestReadings.Export(commits)] } }, null)
        );
        _first.File.Write(journal =>
            journal.Execute($"UPDATE incident SET body = json_remove(body, '$.loss.has_grown')")
        );

        Assert.Equal(hasGrown, Assert.Single(_first.LoadLosses()).Loss!.ExceedsFirstNotification());
    }

    [Fact]
    public void Loss_FilesCannotBeListed_IsLoadedFromTheJournal()
    {
        Open(_first).AddAbandoned("orders", Saved);
        File.WriteAllText(_files["losses"], "");

        Assert.Single(Mirror(_first).LoadLosses());
    }

    [Fact]
    public void Loss_OfAnotherReplica_NamesThatReplica_AndTheLeaseSettles()
    {
        var (leader, follower) = (Open(_first), Open(_second));
        SharedLosses[] shared = [new("r1", leader, TimeProvider.System), new("r2", follower, TimeProvider.System)];
        leader.Change("orders", ledger => ledger.Add(Saved));

        shared[1].Read("edited by hand");
        shared[1].Read(shared[0].Wanted());
        follower.AddShared();
        shared[0].Read(shared[1].Wanted());
        leader.AddShared();

        Assert.StartsWith(
            "The export in /rows on the replica r1 of Primacy has 5",
            IncidentStatus.Of(Assert.Single(follower.All)).Detail,
            StringComparison.Ordinal
        );
        Assert.Equal(shared[0].Wanted(), shared[1].Wanted());
    }

    [Fact]
    public void Lease_WithLongHistories_StaysWithinItsLimit()
    {
        var losses = Open(_first);
        var ancestors = string.Concat(Enumerable.Range(1, 900).Select(number => $"{number}@AB/{number}0000 "));
        var late = Saved with { Branch = Saved.Branch with { Lineage = Lineage.Parse($"{ancestors}901") } };
        for (var number = 0; number < 20; number++)
            losses.AddAbandoned($"cluster{number}", late);

        Assert.InRange(new SharedLosses("r1", losses, TimeProvider.System).Wanted()!.Length, 32 << 10, 64 << 10);
    }

    [Fact]
    public void Split_EndsWhileItsFailoverIsAWarning_AdvisesRecoverAtOnce_AndOnlyOnce()
    {
        var losses = Open(_first);
        var possible = Saved with
        {
            Readings = [],
            Copies = Saved.Copies with { Exports = [], Holders = [Saved.Instance] },
        };
        losses.AddAbandoned("orders", possible);
        losses.Change("orders", ledger => (ledger with { Now = ledger.Now.AddMinutes(1) }).Fire(BranchTracker.None));

        losses.AddAbandoned(
            "orders",
            possible with
            {
                Branch = possible.Branch with { Split = "split" },
                Readings = [TestReadings.Export(5)],
            },
            _ => [new(CopyKind.Wal, Saved.Instance, "/wal", default) { Timeline = Saved.Timeline }]
        );

        Assert.Equal("primacy recover orders", IncidentStatus.Of(Assert.Single(losses.FiringOf("orders"))).Command);
        Assert.Null(Assert.Single(losses.Change("orders", ledger => ledger.Add(Saved)).Changes).Kind);
    }

    [Fact]
    public void Branch_CopiesCannotBeListed_GetsItsEntry()
    {
        var losses = Open(_first);

        losses.AddAbandoned("orders", Saved, _ => throw new IOException("Input/output error"));

        Assert.Single(losses.All);
    }

    [Fact]
    public void Change_ThatViolatesARule_IsLoggedAndStored()
    {
        using var log = new LogLines();
        var losses = new LossRegistry(_first, _ => { }, TimeProvider.System, log.CreateLogger<LossRegistry>());
        var key = losses.Change("orders", ledger => ledger.Add(Saved)).Incidents[0].Key;

        losses.Change(
            "orders",
            ledger => ledger.Update(key, loss => loss with { Outcome = new(LossEnding.Merged, "") })
        );

        Assert.Contains(log.All, line => line.Contains("internal error", StringComparison.Ordinal));
        Assert.NotNull(Assert.Single(_first.LoadLosses()).ResolvedAt);
    }

    [Fact]
    public void Branches_AreReadAsWritten()
    {
        var branch = new LiveBranch(new("db1"), new(7), new(2))
        {
            Lineage = Saved.Branch.Lineage,
            Reached = Saved.Fork,
            StartedAt = TestIncidents.Start,
        };
        var tracker = new BranchTracker
        {
            Branches = [branch],
            FirstTimeline = new(1),
            Histories = [Saved.Branch.Lineage!],
        };

        _first.SaveBranches("orders", tracker);

        Assert.Equal(tracker, _first.LoadBranches("orders"));
    }

    [Fact]
    public void Merge_KeepsItsPlaceInTheHistory()
    {
        var merged = Saved.WithMerges([
            new("shop", TestIncidents.Start, 4, 1, 5) { Lineage = Saved.Branch.Lineage, CommittedBefore = new(0x6000) },
        ]);

        Open(_first).AddAbandoned("orders", merged);

        Assert.Equal([merged], Open(_first).LedgerOf("orders").Losses);
    }

    [Fact]
    public void Losses_OnTwinTimelines_KeepDifferentLabels()
    {
        var twin = Saved with
        {
            Fork = new(0x7000),
            Branch = Saved.Branch with { Lineage = Lineage.Parse("1@0/7000 2") },
        };

        Open(_first).Change("orders", ledger => ledger.Add(Saved).Add(twin));

        Assert.Equal(["db1/2", "db1/2@0/7000"], Open(_first).All.Select(one => WebhookLabels.Of(one).Branch));
    }

    [Fact]
    public void Alert_WrittenAfterTheDiskWasFull_HasTheNewestAdvice()
    {
        var store = new FullStore();
        var losses = Open(store);
        losses.AddAbandoned(
            "orders",
            Saved with
            {
                Copies = Saved.Copies with { Exports = [], Holders = [Saved.Instance] },
            }
        );
        losses.Change("orders", ledger => (ledger with { Now = ledger.Now.AddMinutes(1) }).Fire(BranchTracker.None));
        losses.Change(
            "orders",
            ledger =>
                ledger.Update(ledger.Incidents[0].Key, loss => loss with { Copies = loss.Copies with { Holders = [] } })
        );

        store.IsFull = false;
        losses.Synchronize();

        var fired = Assert.Single(store.Written, one => one.Kind is IncidentEventKind.Fired);
        Assert.Contains("No member is known to have a copy", fired.Incident.Verdict.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void SaveBranches_FailsAtEveryCheck_IsLoggedOncePerOutage()
    {
        using var log = new LogLines();
        var store = new MirroredLossStore(
            _first,
            _files.Path,
            TimeProvider.System,
            log.CreateLogger<MirroredLossStore>()
        );

        for (var outage = 1; outage <= 2; outage++)
        {
            File.WriteAllText(_files["losses"], "in the way of the directory");
            for (var check = 0; check < 10; check++)
                store.SaveBranches("orders", BranchTracker.None);
            File.Delete(_files["losses"]);
            store.SaveBranches("orders", BranchTracker.None);

            Assert.NotNull(store.RestoreBranches("orders"));
            Assert.Equal(outage, log.All.Count);
            Directory.Delete(_files["losses"], recursive: true);
        }
    }

    MirroredLossStore Mirror(SqliteJournal journal) =>
        new(journal, _files.Path, TimeProvider.System, NullLogger<MirroredLossStore>.Instance);

    static LossRegistry Open(ILossStore store)
    {
        var losses = new LossRegistry(store, _ => { }, TimeProvider.System, NullLogger<LossRegistry>.Instance);
        losses.Synchronize();
        return losses;
    }

    sealed class FullStore : ILossStore
    {
        public bool IsFull { get; set; } = true;

        public List<LossChange> Written { get; } = [];

        public IReadOnlyList<Incident> LoadLosses() => [];

        public void Append(LossChange change) =>
            Written.Add(IsFull ? throw new JournalException("The disk is full.") : change);

        public BranchTracker? LoadBranches(string cluster) => null;

        public void SaveBranches(string cluster, BranchTracker branches) { }
    }
}
