using Primacy.Lab.Kubernetes;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the role in which a repmgr pod starts.</summary>
public sealed class RepmgrRoleTests
{
    [Theory]
    [InlineData("a", null, false, null)]
    [InlineData("a", null, true, null)]
    [InlineData("a", "a", true, null)]
    [InlineData("a", "b", false, "b")]
    [InlineData("a", "b", true, "b")]
    [InlineData("b", null, false, "a")]
    [InlineData("b", null, true, null)]
    [InlineData("b", "b", false, null)]
    [InlineData("b", "a", true, "a")]
    public void A_pod_follows_the_primary_it_finds_or_else_keeps_its_role(
        string own,
        string? found,
        bool wasPrimary,
        string? upstream
    )
    {
        var settings = new RepmgrSettings(
            new Dictionary<string, string>
            {
                ["REPMGR_NODE_NAME"] = $"{own}-0",
                ["REPMGR_NODE_NETWORK_NAME"] = own,
                ["REPMGR_PRIMARY_HOST"] = "a",
                ["REPMGR_PARTNER_NODES"] = "a,b,",
                ["POSTGRES_PASSWORD"] = "one",
                ["REPMGR_PASSWORD"] = "two",
            }
        );

        Assert.Equal(upstream, settings.ChooseUpstream(found, wasPrimary));
    }
}
