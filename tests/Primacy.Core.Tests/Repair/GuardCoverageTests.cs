using Primacy.Analysis;
using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The protection of a primary b and its standby c, depending on their running guards.</summary>
public sealed class GuardCoverageTests
{
    [Theory]
    [InlineData("", false, null)]
    [InlineData("bc", false, null)]
    [InlineData("bc", true, null)]
    [InlineData("b", false, "c")]
    [InlineData("", true, "b and c")]
    public void Protection_OnceAMemberHasAGuard_NeedsOneOnEach(string running, bool isInstalled, string? missing)
    {
        Member[] members = [Primary("b", 4, 0x5100), Standby("c", "b")];
        var cluster = new SplitCluster { Members = [.. members.Select(WithGuard)], Comparisons = [] };
        var checks = members.Select(one => new MemberRepairReadiness(one.Id, [])
        {
            WasChecked = true,
            Hooks = new(one.Id, HookState.Missing, HookState.Missing) { HasWatch = isInstalled },
        });
        var healthy = new Verdict { Code = VerdictCode.Healthy, Summary = "" };

        var state = ProtectionState.Of(
            new(cluster.PolledAt(Noon).View, healthy, Protect, new("orders", Noon, [.. checks]), SavesRows: true)
        );

        Assert.Equal(missing is null ? ProtectionLevel.Protected : ProtectionLevel.Partly, state.Level);
        Assert.Equal(missing is null ? null : $"No guard runs on {missing}", state.Advice?.Split(',')[0]);

        Member WithGuard(Member member) =>
            Change(
                member,
                own =>
                    own with
                    {
                        Usage = new(Free: 10)
                        {
                            Guard = running.Contains(member.Id.Name, StringComparison.Ordinal) ? new() : null,
                        },
                    }
            );
    }
}
