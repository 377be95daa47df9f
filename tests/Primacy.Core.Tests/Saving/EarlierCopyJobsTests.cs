using Primacy.Ledger;
using Xunit;

namespace Primacy.Saving;

/// <summary>The service first sees a cluster whose member c has not rejoined yet.</summary>
public sealed class EarlierCopyJobsTests
{
    static readonly string[] Members = ["a primary tl=1 lsn=0/5400", "b standby of=a", "c refused"];

    PolledLedger _cluster = new(inPods: true);
    SavingState _state = SavingState.Initial;
    TimeSpan _clock;

    public EarlierCopyJobsTests() => _cluster.Poll(Members);

    [Fact]
    public void Pods_AreSearchedOnceEach_AfterTheirRejoin()
    {
        Assert.Equal(["a", "b"], Search(JobOutcome.Done));

        _cluster.Poll("c standby of=a");

        Assert.Equal(["c"], Search(JobOutcome.Done));
    }

    [Fact]
    public void Search_ThatWasRefused_IsRepeated()
    {
        Search(JobOutcome.Refused);
        _clock += TimeSpan.FromHours(1);

        Assert.Equal(["a", "b"], Search(JobOutcome.Done));
    }

    [Fact]
    public void Hosts_AreNotSearched()
    {
        _cluster = new();
        _cluster.Poll(Members);

        Assert.Empty(Search(JobOutcome.Done));
    }

    [Fact]
    public void Cluster_ThatWasWatchedForLong_IsNotSearchedAgain()
    {
        _cluster.Now += TimeSpan.FromDays(8);
        _cluster.Poll();

        Assert.Empty(Search(JobOutcome.Done));

        _cluster.Poll("a refused", "b primary tl=2 lsn=0/6000");
        _cluster.Poll("a standby of=b", "lineage b tl=2 from=1@0/5400");

        Assert.Empty(Search(JobOutcome.Done));
    }

    /// <summary>Runs some steps, ends each search at once, and returns the searched members.</summary>
    List<string> Search(JobOutcome outcome)
    {
        List<string> searched = [];
        for (var steps = 0; steps < 3; steps++, _clock += TimeSpan.FromSeconds(0.5))
        {
            var facts = new SavingFacts(
                _cluster.View,
                _cluster.Branches,
                _cluster.Ledger,
                new(true, true, true, false),
                _clock
            );
            var step = SavingStateMachine.Step(_state, facts);
            _state = step.State;
            if (step.Started.OfType<SavingJob.Search>().SingleOrDefault() is not { } job)
                continue;
            searched.Add(job.Member.Name);
            _state = SavingStateMachine.End(_state, job, new(outcome), _clock);
        }
        return searched;
    }
}
