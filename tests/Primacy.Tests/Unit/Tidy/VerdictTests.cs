using Primacy.Analysis;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>Each verdict has a detector and a scenario. ManualTests check its documentation.</summary>
public sealed class VerdictTests
{
    public static TheoryData<string> Slugs => [.. VerdictCodes.All.Select(code => code.Slug)];

    [Theory]
    [MemberData(nameof(Slugs))]
    public void Verdict_HasOneDetectorInItsOwnFile(string slug)
    {
        var code = VerdictCodes.FromSlug(slug)!.Value;

        Assert.Equal(code.ToString(), code.Descriptor.Detect!.Method.DeclaringType!.Name);
        Assert.True(File.Exists(Path.Combine(Repository.Root, $"src/Primacy.Core/Analysis/Detectors/{code}.cs")));
    }

    [Theory]
    [MemberData(nameof(Slugs))]
    public void Verdict_FiresExactlyIfItIsAFault(string slug)
    {
        var code = VerdictCodes.FromSlug(slug)!.Value;

        Assert.Equal(code.Severity >= Severity.Warning, Delays.Of(code) is not null);
    }

    /// <summary>A split inhibits the verdicts after it, and every fault excludes health.</summary>
    [Fact]
    public void ByImportance_BeginsWithSplitAndEndsWithHealthy() =>
        Assert.Equal(
            (VerdictCode.MultiplePrimaries, VerdictCode.Healthy),
            (VerdictCodes.ByImportance[0], VerdictCodes.ByImportance[^1])
        );

    [Theory]
    [MemberData(nameof(Slugs))]
    public void Verdict_IsHeadlineOfAScenario(string slug)
    {
        var severity = VerdictCodes.FromSlug(slug)!.Value.Severity.ToString().ToLowerInvariant();
        var scenarios = Directory.EnumerateFiles(Path.Combine(Repository.Root, "tests", "scenarios"), "*.txt");

        Assert.Contains(
            scenarios,
            scenario => File.ReadAllText(scenario).Contains($" {slug} ({severity}): ", StringComparison.Ordinal)
        );
    }
}
