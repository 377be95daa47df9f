using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Tests.Timelines;
using Primacy.Timelines;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Repair runs in the journal and in the timeline of their incident.</summary>
public sealed class RepairJournalTests : IDisposable
{
    static readonly Actor Anna = new("anna", "token", "127.0.0.1");

    readonly TemporaryDirectory _directory = new();
    readonly FakeTimeProvider _time = new(JournaledSplitBrain.Start);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void Veto_OfASplitThatWasNotWritten_StillNamesTheOpenIncidentAfterARestart()
    {
        var split = TestIncidents.Firing("orders");
        var veto = new RepairInstructions("orders").WithVeto(split.Key, "anna");
        using (var journal = Open())
            journal.Repairs.Save(Entry("repair.veto", split.Key, "a drill"), veto, split);

        using var again = Open();

        Assert.Equal(
            Assert.Single(again.Repairs.GetInstructions()).VetoedIncident,
            Assert.Single(again.Load("orders").Incidents).Key
        );
    }

    [Fact]
    public void Save_Run_IsReadBack()
    {
        var run = Run("orders/multiple-primaries/0");
        var ended = run.WithStep(0, step => step with { State = RepairStepState.Done, Outcome = "Recorded." }) with
        {
            State = RepairRunState.Stopped,
            EndedAt = JournaledSplitBrain.Start.AddMinutes(1),
            Outcome = "Stopped at step 2.",
        };
        using (var journal = Open())
        {
            journal.Repairs.Save(run, Entry("repair.approve", run.Incident, "why"));
            Assert.Equal(run, Assert.Single(journal.Repairs.GetUnfinished()));
            journal.Repairs.Save(ended, Entry("repair.end", run.Incident, "over"));
        }
        using var again = Open();
        Assert.Equal(ended, again.Repairs.GetLatest("orders"));
        Assert.Empty(again.Repairs.GetUnfinished());
        Assert.Null(again.Repairs.GetLatest("stock"));
        Assert.Equal(["repair.end", "repair.approve"], again.Mutes.ReadAudit(null, 9).Select(entry => entry.Action));
    }

    [Fact]
    public void GetLatest_SeveralRuns_ReturnsNewest()
    {
        using var journal = Open();
        var (first, second) = (Run("orders/multiple-primaries/0"), Run("orders/multiple-primaries/0"));
        second = second with { Id = "b", StartedAt = first.StartedAt.AddHours(1) };
        foreach (var run in (RepairRun[])[second, first])
            journal.Repairs.Save(run, Entry("repair.approve", run.Incident, "why"));
        Assert.Equal("b", journal.Repairs.GetLatest("orders")!.Id);
    }

    [Fact]
    public async Task IncidentTimeline_IncludesRepair()
    {
        using var journal = Open();
        var night = new JournaledSplitBrain(journal, _time).WriteAll();
        _time.Advance(TimeSpan.FromMinutes(1));
        var run = Run(night.Key);
        journal.Repairs.Save(run, Entry("repair.approve", night.Key, "plan 01: keep b, stop a: INC-1"));
        journal.Repairs.Save(run, Entry("repair.step", night.Key, "step 1, keep-branch, starts: Records."));
        journal.Repairs.Save(run, Entry("repair.end", night.Key, "b is the only primary."));
        using var narrator = new TimelineBuilder(journal.History, new ActiveMutes(_ => []), _time);
        var story = await narrator.BuildAsync(
            night.Key,
            _ => new AnalysisPolicy(),
            TestContext.Current.CancellationToken
        );
        Assert.True(story!.IsOver);
        Assert.Equal(
            [
                "anna approved a plan 01: keep b, stop a: INC-1.",
                "Repair: step 1, keep-branch, starts: Records.",
                "Repair: b is the only primary.",
            ],
            story.Entries.Select(moment => moment.Text).Where(text => text.Contains("epair") || text.Contains("plan"))
        );
    }

    [Theory]
    [InlineData("Begun", "Interrupted at step 1, keep-branch: it is unknown whether it was completed.")]
    [InlineData("Done", "Interrupted after step 1 of 2: no step was in progress.")]
    [InlineData("Waiting", "Interrupted after step 0 of 2: no step was in progress.")]
    public void AsInterrupted_DescribesStep(string state, string words)
    {
        var found = Run("x")
            .WithStep(0, step => step with { State = Enum.Parse<RepairStepState>(state) })
            .AsInterrupted(JournaledSplitBrain.Start);
        Assert.StartsWith(words, found.Outcome, StringComparison.Ordinal);
        Assert.Equal((RepairRunState.Interrupted, JournaledSplitBrain.Start), (found.State, found.EndedAt));
    }

    [Fact]
    public void AsInterrupted_AutomaticRun_AnnouncesTheNextAttemptAsThePlanDoes()
    {
        var run = (Run("x") with { Actor = RepairRun.Automation }).AsInterrupted(JournaledSplitBrain.Start);
        RepairContext context = new(RepairMode.Protect, new())
        {
            Incident = run.Incident,
            LastRun = AutomaticRun.Of(run, []),
        };

        Assert.NotNull(PlanRetry.FindTime(context));
        Assert.Contains("Primacy tries again", run.Outcome, StringComparison.Ordinal);
    }

    /// <summary>The columns are those of every release, and the words of the outcome decide nothing.</summary>
    [Theory]
    [InlineData("verify", "A newer plan was approved. a does not stream.", "orders", 59, false)]
    [InlineData("verify", "Any other wording.", "orders", 60, false)]
    [InlineData("verify", "Not confirmed within 5 min after the incident.", "orders", 61, true)]
    [InlineData("verify", "Not confirmed within 5 min after the incident.", "billing", 59, true)]
    [InlineData("fence", "Refused, nothing was changed.", "orders", 59, true)]
    public void HasFailedStep_StoredRun_ExcusesOnlyAWaitThatTheNextRunEnded(
        string step,
        string outcome,
        string nextCluster,
        int nextSecond,
        bool hasFailed
    )
    {
        var automatic = Run("x") with
        {
            Actor = RepairRun.Automation,
            State = RepairRunState.NotVerified,
            EndedAt = JournaledSplitBrain.Start.AddSeconds(60),
            Steps = [new RepairRunStep(step, null, "Acts.") { State = RepairStepState.Failed, Outcome = outcome }],
        };
        var next = Run("x") with
        {
            Id = "b",
            Cluster = nextCluster,
            StartedAt = JournaledSplitBrain.Start.AddSeconds(nextSecond),
        };
        using var journal = Open();
        journal.Repairs.Save(automatic, Entry("repair.end", "x", ""));
        journal.Repairs.Save(next, Entry("repair.approve", "x", ""));

        Assert.Equal(hasFailed, journal.Repairs.GetLatestAutomatic("orders", 1)[0].HasFailedStep);
    }

    SqliteJournal Open() => SqliteJournal.Open(_directory.Path, _time);

    AuditEntry Entry(string act, string target, string why) => new(_time.GetUtcNow(), Anna, act, target, why);

    static RepairRun Run(string incident) =>
        new()
        {
            Id = "a",
            Cluster = "orders",
            Incident = incident,
            Hash = "0123456789abcdef",
            Keep = "b",
            Loser = "a",
            Actor = Anna,
            Reason = "it came back",
            StartedAt = JournaledSplitBrain.Start,
            Steps = [new RepairRunStep("keep-branch", null, "Records."), new RepairRunStep("fence", "pod", "Deletes.")],
        };
}
