using Primacy.Scenarios;
using Xunit;

namespace Primacy.Topology;

public sealed class ProbeFailureTests
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Slug_is_the_name_in_kebab_case() =>
        Assert.All(
            Enum.GetValues<ProbeFailure>(),
            failure => Assert.Equal(ProbeFailureNames.Write(failure), failure.Slug)
        );

    [Theory]
    [InlineData("", "does not respond in time")]
    [InlineData("after 2 s", "does not respond in time (after 2 s)")]
    public void Reason_includes_the_message_of_the_server(string detail, string reason) =>
        Assert.Equal(reason, Failed(ProbeFailure.TimedOut, detail).NoAnswerReason);

    [Fact]
    public void Unknown_failure_has_a_description_but_no_slug()
    {
        const ProbeFailure unheardOf = (ProbeFailure)999;
        Assert.Equal("does not respond", Failed(unheardOf, "").NoAnswerReason);
        Assert.Throws<ArgumentOutOfRangeException>(() => unheardOf.Slug);
    }

    static Member Failed(ProbeFailure failure, string detail) =>
        new(
            new(new("a"), "a", 5432),
            new(new("a"), Noon, TimeSpan.Zero, new ProbeOutcome.Failed(failure, detail)),
            null
        );
}
