using CsCheck;
using Primacy.Topology;
using Xunit;

namespace Primacy.Properties;

/// <summary>A few members are searched sequentially, many with an index. Both must give the same result.</summary>
public sealed class ReplicationMapProperties
{
    const int Iterations = 1_000;

    static readonly Member[] UnrelatedMembers =
    [
        .. Enumerable
            .Range(0, 10)
            .Select(i => new Member(new Instance(new($"unrelated-{i}"), $"host-{i}", 5432), null, null)),
    ];

    [Fact]
    public void Unrelated_members_do_not_change_the_relations_of_others() =>
        Generators.Histories.ForAll(
            history =>
            {
                foreach (var step in history.Run())
                {
                    var (small, large) = (
                        step.View.Replication,
                        new ReplicationMap([.. step.View.Members, .. UnrelatedMembers])
                    );
                    foreach (var member in step.View.Members)
                        Assert.Equal(RelationsOf(small, member), RelationsOf(large, member));
                }
            },
            iter: Iterations
        );

    /// <summary>In a cycle of standbys, any of them may be the root.</summary>
    static (InstanceId? Upstream, InstanceId? Root, InstanceId? Sender, bool) RelationsOf(
        ReplicationMap map,
        Member member
    ) =>
        (
            map.UpstreamOf(member)?.Id,
            map.RootOf(member) is { State.Role: ServerRole.Standby } ? null : map.RootOf(member)?.Id,
            map.SenderTo(member)?.Id,
            map.HasStreamingStandby(member)
        );
}
