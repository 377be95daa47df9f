using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;
using Xunit;

namespace Primacy.Incidents;

public sealed class IncidentStatusTests
{
    const string Plan = "primacy plan orders";
    const string Choose = $"Choose: Choose the primary to keep: {Plan}";
    const string Lost = "2 transactions did not reach a.";
    const string Recover = "Recover: Get the rows back: primacy recover orders";

    [Theory]
    [InlineData("a b", "a", $"Two primaries. Keep a. Plan: Fence b: {Plan}")]
    [InlineData("a b c", "a", $"3 primaries. Keep a. Plan: Fence b and c: {Plan}")]
    [InlineData("a B c", "a", $"3 primaries. Keep a. Plan: Fence c: {Plan}")]
    [InlineData("a b", "pending", "Two primaries. Comparing their data. None: Wait a few seconds: ")]
    [InlineData("a b", "open", $"Two primaries. Choose one. {Choose} --keep NAME")]
    [InlineData("a B", "a", $"b is fenced. No more writes are lost. {Lost} Plan: See how to rejoin b: {Plan}")]
    [InlineData("a B", "b", $"b is fenced. No more writes are lost. {Choose} --keep NAME")]
    [InlineData("A B", "a", $"a and b are fenced. No primary accepts writes. {Choose} --reopen --keep NAME")]
    public void Split_ByFencesAndRecommendation_HasOneAction(string sides, string keep, string expected) =>
        Assert.Equal(expected, Text(Split(sides, keep)));

    [Theory]
    [InlineData("a b", "Announced", "b", $"Two primaries. Keep a. Veto: Veto: {Plan} --veto --reason TEXT")]
    [InlineData("a b", "Fencing", "b", "Two primaries. Fencing b. None: Wait: ")]
    [InlineData("a B", "Fencing", "b", $"b is fenced. No more writes are lost. {Lost} None: Wait: ")]
    [InlineData("a b", "Fenced", "b", $"b is fenced. No more writes are lost. At least {Lost} None: Wait: ")]
    [InlineData("a b c", "Fenced", "b", $"3 primaries. Keep a. Plan: Fence c: {Plan}")]
    [InlineData("a B", "Lifted", "b", "The fence of b is lifted. None: Wait: ")]
    [InlineData("A b", "Failed", "Rejoin failed.", $"a is fenced. Rejoin failed. Plan: Retry: {Plan} --keep NAME")]
    [InlineData("a B", "Failed", "Rejoin failed.", $"b is fenced. Rejoin failed. {Lost} Plan: Retry: {Plan}")]
    public void Split_DuringRepair_FollowsItsPhase(string sides, string phase, string subject, string expected)
    {
        var repair = new RepairProgress("It happened.", "Wait", Enum.Parse<RepairPhase>(phase), subject);
        var incident = Split(sides, "a") with { Repair = repair };

        Assert.Equal(expected, Text(incident));
        Assert.Equal(phase is "Announced" or "Failed" ? repair.Summary : null, IncidentStatus.Of(incident).Detail);
        Assert.Equal(expected.Contains("is fenced", StringComparison.Ordinal), IncidentStatus.Of(incident).IsContained);
    }

    [Theory]
    [InlineData("a B", "a", 161L, $"One primary again. 161 transactions are not on a. {Recover}")]
    [InlineData("a b", "a", 1L, $"One primary again. At least 1 transaction is not on a. {Recover}")]
    [InlineData("a B c", "a", 2L, $"One primary again. At least 4 transactions are not on a. {Recover}")]
    [InlineData("a b", "b", 2L, $"One primary again. At least 2 transactions are not on b. {Recover}")]
    [InlineData("a B", "a", null, $"One primary again. Writes of b may be missing on a. {Recover}")]
    [InlineData("a B", "a", 0L, "One primary again. Nothing was lost with b. None: : ")]
    [InlineData(
        "a b",
        "a",
        0L,
        "One primary again. Writes of b may be missing on a. None: See whether a loss is open: primacy status"
    )]
    [InlineData("a b", null, 0L, $"The split is over. Writes may be missing. {Recover}")]
    public void Split_Resolved_StatesTheLossAsFarAsProven(string sides, string? kept, long? commits, string expected) =>
        Assert.Equal(expected, Text(Resolved(sides, kept, commits)));

    [Theory]
    [InlineData(195, "197 transactions did not reach a. Still missing after the merge: 2.")]
    [InlineData(197, "197 transactions did not reach a. None of them is left to merge.")]
    public void Split_MergedBehindItsFence_StatesWhatIsStillMissing(long merged, string end)
    {
        var status = IncidentStatus.Of(Split("a B", "a", 197) with { MergedCommits = merged });

        Assert.EndsWith(end, status.Headline, StringComparison.Ordinal);
    }

    [Fact]
    public void Split_ResolvedAfterAFailure_StatesBoth()
    {
        var repair = new RepairProgress("No route.", "", RepairPhase.Failed, "Rejoin failed.");

        Assert.Equal(
            new(
                "One primary again. 2 transactions are not on a. Rejoin failed.",
                NextAction.None,
                "Rejoin b by hand, unless a later failover has chosen it as the primary"
            )
            {
                Detail = "No route.",
                IsContained = true,
            },
            IncidentStatus.Of(Resolved("a B", "a", 2) with { Repair = repair })
        );
    }

    [Theory]
    [InlineData(true, 1.9, true)]
    [InlineData(true, 2.0, false)]
    [InlineData(false, 0.1, false)]
    public void Split_WithoutARecommendation_HoldsBackOtherReadersBriefly(bool isPending, double seconds, bool holds)
    {
        var split = Split("a b", "a");
        var pending = new PrimaryRecommendation.Undecidable("") { Basis = RecommendationBasis.Pending };
        if (isPending)
            split = split with { Verdict = split.Verdict with { Recommendation = pending } };

        Assert.Equal(holds, split.IsBeingCompared(split.Since.AddSeconds(seconds)));
    }

    static string Text(Incident incident) =>
        IncidentStatus.Of(incident) is var (headline, action, next, command)
            ? $"{headline} {action}: {next}: {command}"
            : "";

    static Incident Resolved(string sides, string? kept, long? commits) =>
        Split(sides, "a", commits) with
        {
            Phase = IncidentPhase.Resolved,
            Kept = kept is null ? null : new InstanceId(kept),
        };

    /// <param name="names">The primaries; those in capitals are fenced.</param>
    static Incident Split(string names, string keep, long? commits = 2)
    {
        EquatableArray<SplitSide> sides =
        [
            .. names
                .Split(' ')
                .Select(name => new SplitSide
                {
                    Instance = new(name.ToLowerInvariant()),
                    Lsn = default,
                    IsFenced = char.IsUpper(name[0]),
                    ClientCommits = commits,
                }),
        ];
        return new()
        {
            Key = "key",
            Cluster = "orders",
            Phase = IncidentPhase.Firing,
            Since = default,
            LastSeen = default,
            Verdict = new()
            {
                Code = VerdictCode.MultiplePrimaries,
                Summary = "",
                Subjects = [.. sides.Select(side => side.Instance)],
                Split = new()
                {
                    IsProven = true,
                    Reason = "",
                    Since = default,
                    Sides = sides,
                },
                Recommendation = keep switch
                {
                    "pending" => new PrimaryRecommendation.Undecidable("") { Basis = RecommendationBasis.Pending },
                    "open" => new PrimaryRecommendation.Undecidable(""),
                    _ => new PrimaryRecommendation.Keep(new(keep), ""),
                },
            },
        };
    }
}
