using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Kubernetes.Presets;
using Xunit;

namespace Primacy.Tests.Kubernetes;

public sealed class DeletedClusterTests
{
    [Theory]
    [InlineData("acid", 1)]
    [InlineData("acid-config", 0)]
    public void Assemble_OnlyAServiceIsLeft_KeepsTheClusterUnlessPatroniCreatedIt(string name, int remaining)
    {
        var meta = new ObjectMeta
        {
            Namespace = "shop",
            Name = name,
            Labels = [new("cluster-name", "acid")],
        };

        var found = ClusterAssembler.Assemble([(new ZalandoPreset(), [new Service(meta)])]);

        Assert.Equal(remaining, found.RemainingClusters.Count);
    }
}
