using Primacy.Analysis;
using Primacy.Scenarios;

namespace Primacy.Incidents;

/// <summary>A firing split for tests of other incidents.</summary>
static class SplitFixture
{
    public static DateTimeOffset Noon { get; } = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    public static Verdict TwoPrimaries { get; } =
        new()
        {
            Code = VerdictCode.MultiplePrimaries,
            Summary = "a and b both accept writes",
            Primaries = [new("a"), new("b")],
            Subjects = [new("a"), new("b")],
        };

    /// <summary>Returns the story of a cluster in which no role has changed lately.</summary>
    public static Story Settled(Assessment assessment, IncidentPolicy policy) =>
        new(ShortScenario.At("a", "a primary tl=1").View, assessment, settlingSince: null, policy);
}
