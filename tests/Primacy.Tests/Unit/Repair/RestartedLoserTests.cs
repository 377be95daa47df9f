using Primacy.Analysis;
using Primacy.Repair;
using Xunit;

namespace Primacy.Tests.Repair;

public sealed class RestartedLoserTests
{
    [Theory]
    [InlineData("a", "Done", "Begun", "Running", true)]
    [InlineData("a", "Done", "Done", "Running", true)]
    [InlineData("a", "Done", "Waiting", "Running", false)]
    [InlineData("a", "Failed", "Begun", "Running", false)]
    [InlineData("a", "Done", "Done", "NotVerified", false)]
    [InlineData("c", "Done", "Done", "Running", false)]
    public void Run_ExplainsSilence_OnlyWhileItRestartsThatFencedServer(
        string silent,
        string fence,
        string deletion,
        string state,
        bool explains
    )
    {
        var run = new RepairRun
        {
            Id = "run",
            Cluster = "orders",
            Incident = "split",
            Hash = "hash",
            Keep = "b",
            Loser = "a",
            Actor = RepairRun.Automation,
            Reason = "of a rule",
            StartedAt = DateTimeOffset.UnixEpoch,
            State = Enum.Parse<RepairRunState>(state),
            Steps =
            [
                new("fence", "sql", "Fences.") { State = Enum.Parse<RepairStepState>(fence) },
                new("fence", "pod", "Deletes.") { State = Enum.Parse<RepairStepState>(deletion) },
            ],
        };
        var verdict = new Verdict
        {
            Code = VerdictCode.IsolatedPrimarySuspected,
            Summary = "",
            Subjects = [new(silent)],
        };

        Assert.Equal(explains, run.Explains(verdict));
    }
}
