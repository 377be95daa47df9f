using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Topology;
using Primacy.Web.Api;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>The API derives its words from the names of members, so a renamed member would change it.</summary>
public sealed class EnumNamesTests
{
    [Fact]
    public void Word_OfEachMember_IsTheReleasedOne()
    {
        AssertWords<Severity>("none info warning critical");
        AssertWords<ServerRole>("primary standby");
        AssertWords<IncidentPhase>("pending firing resolved");
        AssertWords<IncidentEventKind>("opened withdrawn fired changed resolved");
        AssertWords<DivergenceState>("unknown overlap diverged");
        AssertWords<ForkProof>("none recovery-end history wal");
        AssertWords<WalRelation>("unknown same forked apart");
        AssertWords<VoteWeight>("hint member quorum");
        AssertWords<ExplanationMark>("plain good doubtful grave");
        AssertWords<MutePhase>("pending active expired");
        AssertWords<ReadinessStatus>("ready at-risk not-ready unknown");
        AssertWords<ProtectionLevel>("protected partly watched");
        AssertWords<RepairMode>("observe propose protect");
        AssertWords<RepairRunState>("running verified not-verified stopped interrupted");
        AssertWords<RepairStepState>("waiting begun done failed");
        AssertWords<AutomationState>("armed shadow waiting pending running declined blocked disarmed");
        Assert.Equal(
            ["silence", "acknowledgement", "maintenance", "turn", "merge", "ending"],
            Enum.GetValues<MuteKind>().Select(kind => kind.Word)
        );
    }

    static void AssertWords<T>(string expected)
        where T : struct, Enum =>
        Assert.Equal(expected.Split(' ').Order(), Enum.GetValues<T>().Select(value => value.Word).Order());
}
