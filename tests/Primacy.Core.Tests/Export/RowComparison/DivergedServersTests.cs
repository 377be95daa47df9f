using Primacy.Scenarios;
using Xunit;

namespace Primacy.Export.RowComparison;

public sealed class DivergedServersTests
{
    const string Old = "a primary tl=3 lsn=0/5400";
    const string New = "b primary tl=4 lsn=0/6000 recovered=0/5200 streamed";

    readonly PollingSequence _cluster = new("a,b,c");

    [Fact]
    public void One_primary_has_nothing_to_compare() => Assert.Equal([], Find(Old));

    [Fact]
    public void Standbys_are_left_out_while_there_are_several_primaries() =>
        Assert.Equal(["a", "b"], Find(Old, New, "c standby tl=3 lsn=0/5400 of=a"));

    [Fact]
    public void Old_primary_that_returned_as_a_standby_is_compared()
    {
        Find(Old, New);
        Assert.Equal(["b", "a"], Find("a standby tl=3 lsn=0/5400", New));
    }

    [Fact]
    public void Unreachable_server_cannot_be_compared()
    {
        Find(Old, New);
        Assert.Equal([], Find("a refused"));
    }

    [Fact]
    public void Standby_is_not_compared_with_its_own_primary_when_the_other_one_is_gone()
    {
        const string Standby = "c standby tl=3 lsn=0/5400 of=a";
        Find(Old, New, Standby);
        Assert.Equal([], Find(Old, "b refused", Standby));
    }

    [Fact]
    public void Standbys_without_a_primary_may_have_diverged()
    {
        var view = _cluster.Look("a refused", "b standby tl=3 lsn=0/5400", "c standby tl=4 lsn=0/6000").View;
        Assert.Collection(
            Gap.Describe(DivergedServers.FindGaps(view)),
            gap => Assert.Matches("^a .*refuse.*may have diverged", gap),
            gap => Assert.Contains("no primary", gap, StringComparison.Ordinal)
        );
    }

    string[] Find(params string[] observations) =>
        [.. DivergedServers.Of(_cluster.Look(observations).View).Select(server => server.Name)];
}
