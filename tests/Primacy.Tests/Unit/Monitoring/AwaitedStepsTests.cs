using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class AwaitedStepsTests
{
    [Fact]
    public void Start_IsAwaited_OnlyWhileFirstAttemptsKeepTheServiceBlind()
    {
        var blind = Snapshots.From("orders", null, ("db1", Snapshots.Failed(ProbeFailure.TimedOut)));

        Assert.Equal(AwaitedStep.Start, AwaitedSteps.Find(blind with { IsStarting = true }, []));
        Assert.Null(AwaitedSteps.Find(blind, []));
        Assert.Null(AwaitedSteps.Find(Snapshots.Split() with { IsStarting = true }, []));
    }

    [Fact]
    public void Ledger_IsAwaited_WhileASplitWithOnePrimaryLeftHasNoLoss()
    {
        var ending = Snapshots.Healthy() with { Incidents = [Storage.TestIncidents.Firing("orders")] };

        Assert.Equal(AwaitedStep.Ledger, AwaitedSteps.Find(ending, []));
        Assert.Null(AwaitedSteps.Find(Snapshots.Healthy(), []));
    }
}
