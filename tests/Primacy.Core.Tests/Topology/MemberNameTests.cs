using Xunit;

namespace Primacy.Topology;

public sealed class MemberNameTests
{
    [Theory]
    [InlineData("db1", "db1:5432")]
    [InlineData("db2:5433", "db2:5433")]
    [InlineData("db2", null)]
    [InlineData("db1:5433", null)]
    public void Resolve_NameWithoutPort_FindsTheOnlyMemberOnThatHost(string name, string? expected)
    {
        var view = new ClusterView(
            "orders",
            default,
            null,
            [At("db1", 5432), At("db2", 5432), At("db2", 5433)],
            SupplementaryEvidence.None
        );

        Assert.Equal(expected, view[view.Resolve(name)]?.Id.Name);

        static Member At(string host, int port) => new(new(new($"{host}:{port}"), host, port), null, null);
    }
}
