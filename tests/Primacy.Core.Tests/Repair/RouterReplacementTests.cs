using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The deletion of pods of pgpool. b is the only primary.</summary>
public sealed class RouterReplacementTests
{
    static readonly ManagerReport Silent = Pgpool with { AcceptsNoClients = true, Error = "hangs", Members = [] };
    static readonly RouterPod Pod = new("pool", Pgpool.Source, IsReady: true, Noon.AddHours(-1));
    static readonly RouterInspection Hanging = new(Pod.Name, RouterState.Hanging, true, HasSessions: false);
    static readonly RouterInspection Unknown = new(Pod.Name, RouterState.Unknown, null, HasSessions: false);

    static readonly RepairContext InPods = Protect with
    {
        Managers = Protect.Managers with { InPods = true },
        Pods = new([Pod], [new(new("b"), Noon.AddHours(-1))]),
    };

    static readonly RepairContext Unready = InPods with
    {
        Pods = InPods.Pods with { Routers = [Pod with { IsReady = false }] },
    };

    static SplitCluster Whole => Both.With(Standby("a", "b")) with { Claims = [Silent] };

    [Fact]
    public void Pgpool_KeepsHanging_IsReplacedAtGrowingIntervals()
    {
        var times = Follow(Whole, InPods, Hanging, seconds: 1000);

        Assert.Equal(3, times[0]);
        // Each replacement also waits some seconds for an inspection.
        Assert.Equal([10, 20, 40, 80, 160, 300, 300], times.Zip(times.Skip(1), (one, next) => (next - one) / 10 * 10));
    }

    [Fact]
    public void Pgpool_CannotResolveThePrimary_IsNotReplaced()
    {
        Assert.Empty(Follow(Whole, Unready, Hanging with { ReachesPrimary = false }));
        Assert.Empty(Follow(Whole, Unready with { Pods = Unready.Pods with { Members = [] } }, Unknown));
    }

    [Fact]
    public void Pgpool_IsNotReady_IsReplacedUnlessClientsMayCommit()
    {
        Assert.Equal(17, Follow(Whole, Unready, Unknown)[0]);
        Assert.Empty(Follow(Whole, Unready, Unknown with { HasSessions = true }));
        Assert.NotEmpty(Follow(Whole, Unready, Unknown with { HasSessions = true, State = RouterState.Elsewhere }));
    }

    [Fact]
    public void Pgpool_IsReady_IsReplacedOnlyIfItShowsTheFault()
    {
        Assert.Empty(Follow(Whole, InPods, Unknown));
        Assert.NotEmpty(Follow(Whole with { Claims = [Silent with { IsStuck = true }] }, InPods, Unknown));
    }

    [Fact]
    public void Pgpool_RefusesNewSessions_IsReplacedAlthoughAnOldOneCommits()
    {
        var inUse = Unknown with { State = RouterState.UsesPrimary, HasSessions = true };
        var refusing = Whole with { Claims = [Silent with { RefusesSessions = true }] };

        Assert.Equal(17, Follow(refusing, InPods, inUse)[0]);
        Assert.Equal(17, Follow(refusing, Unready, inUse)[0]);
        // A pool that is only full does not refuse, and a few refusals do not add up.
        Assert.Empty(Follow(Whole, InPods, inUse));
        Assert.Empty(Follow(second => second % 20 < 10 ? Whole : refusing, InPods, inUse));
    }

    [Fact]
    public void Pgpool_Hangs_IsLeftAloneWithoutPermissionOrAClearPrimary()
    {
        Assert.Empty(Follow(Whole, InPods with { Mode = RepairMode.Propose }, Hanging));
        Assert.Empty(Follow(Whole, InPods with { IsInMaintenance = true }, Hanging));
        Assert.Empty(Follow(Whole, InPods with { Options = InPods.Options with { IsShadow = true } }, Hanging));
        Assert.Empty(Follow(Both with { Claims = [Silent] }, InPods, Hanging));
    }

    [Fact]
    public void Replacement_PgpoolHasRecovered_IsWithheld()
    {
        var view = (Whole with { Claims = [Pgpool] }).View;
        var keep = RepairCaseFinder.Target(view, view[new("b")]!)!;
        RepairEffect effect = new(RepairAction.ReplaceRouter, RepairAuthority.Automation, keep, keep)
        {
            Pods = [Pod.Name],
        };

        Assert.Null(RepairGate.Recheck(effect, InPods, Whole.View));
        Assert.NotNull(RepairGate.Recheck(effect, InPods, view));
    }

    static List<int> Follow(SplitCluster cluster, RepairContext context, RouterInspection found, int seconds = 100) =>
        Follow(_ => cluster, context, found, seconds);

    /// <summary>Takes a step in each second, and returns those in which the pod is deleted.</summary>
    static List<int> Follow(
        Func<int, SplitCluster> at,
        RepairContext context,
        RouterInspection found,
        int seconds = 100
    )
    {
        var inputs = new RepairInputs(at(0).View, at(0).Assessment, at(0).Incidents, context, _ => Actions);
        var (state, deletions) = (RepairState.Initial, new List<int>());
        for (var second = 0; second < seconds; second++)
        {
            (state, _, var effects) = RepairStateMachine.Step(
                state,
                inputs with
                {
                    View = at(second).View,
                },
                Noon.AddSeconds(second)
            );
            if (effects.Any(one => one.Action is RepairAction.ReplaceRouter))
                deletions.Add(second);
            inputs = inputs with
            {
                Results =
                [
                    .. effects.Select(one => new EffectResult(one, EffectStatus.Done) { Inspections = [found] }),
                ],
            };
        }
        return deletions;
    }
}
