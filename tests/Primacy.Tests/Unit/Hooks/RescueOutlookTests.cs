using Primacy.Repair;
using Primacy.Repair.Readiness;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hooks;

public sealed class RescueOutlookTests
{
    [Theory]
    [InlineData("Installed", false, true, true)]
    [InlineData("Installed", false, false, false)]
    [InlineData("Installed", true, false, true)]
    [InlineData("Missing", false, true, false)]
    [InlineData("Broken", false, true, false)]
    [InlineData("Unknown", false, true, false)]
    public void Rescue_IsMet_OnlyWithAHookThatWouldRun(string hook, bool isPod, bool canRewind, bool isMet)
    {
        var outlook = new RescueOutlook(ExportsRows: true, HaManagers.Repmgr, isPod, Enum.Parse<HookState>(hook));

        Assert.Equal(isMet, outlook.Judge([new("rewind", canRewind, "")]).IsMet);
    }

    [Theory]
    [InlineData("server")]
    [InlineData("record")]
    [InlineData("rows")]
    public void Rescue_WhileARequirementIsUnknown_IsNotMet(string name)
    {
        var outlook = new RescueOutlook(ExportsRows: true, HaManagers.Repmgr, IsPod: false, HookState.Installed);

        var rescue = outlook.Judge([new(name, false, "") { IsUnknown = true }]);

        Assert.False(rescue.IsMet);
        Assert.StartsWith("It is not known", rescue.Detail, StringComparison.Ordinal);
    }
}
