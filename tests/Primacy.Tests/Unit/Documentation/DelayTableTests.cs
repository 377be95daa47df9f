using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Documentation;

/// <summary>Generates Primacy's column in the manual's table of alerts. PRIMACY_ACCEPT=1 rewrites it.</summary>
public sealed partial class DelayTableTests
{
    [Fact]
    public void Table_HasTheDelaysOfTheCode()
    {
        var path = Path.Combine(Repository.Root, "docs", "paged.md");
        var page = File.ReadAllText(path);
        var delays = VerdictCodes
            .Alerting.Where(code => code is not VerdictCode.ProtectionReduced)
            .ToDictionary(code => code.AlertName, Describe);
        delays["PossiblyLostCommits"] = $"{Format(Delays.PossibleLoss)}, under the name `LostCommits`";

        Assert.Empty(delays.Keys.Except(Cell().Matches(page).Select(AlertOf)));
        Golden.VerifyFile(
            path,
            Cell().Replace(page, cell => delays.TryGetValue(AlertOf(cell), out var delay) ? $" {delay} " : cell.Value)
        );
    }

    static string AlertOf(Match cell) => cell.Groups["alert"].Value;

    static string Describe(VerdictCode code)
    {
        var usual = Format(Delays.Of(code) ?? Delays.CertainLoss);
        return code switch
        {
            VerdictCode.UnexpectedPrimary => $"{usual}; {Format(Delays.OtherSite)} if both sites are monitored",
            VerdictCode.OutdatedPrimary => $"{usual}; {Format(Delays.EmptyPrimary)} if it may be empty",
            VerdictCode.LostCommits =>
                $"{usual}; up to {Format(Delays.LossReading)} while the commits are being counted",
            VerdictCode.IsolatedPrimarySuspected => $"{usual}; at once if the application's address proves the split; "
                + "a warning while `NoPrimary` reports it",
            VerdictCode.WritesBlocked => $"{usual}; {Format(Delays.Address)} if the application's address fails, "
                + $"or a warning for {Format(Delays.Settling)} while clients still write",
            _ => usual,
        };
    }

    static string Format(TimeSpan delay) =>
        delay == TimeSpan.Zero ? "at once"
        : delay.Seconds == 0 ? $"{(int)delay.TotalMinutes} min"
        : $"{(int)delay.TotalSeconds} s";

    [GeneratedRegex(@"(?<=^\| \[`(?<alert>\w+)`\][^|]*\| (critical|warning) \|)[^|]*", RegexOptions.Multiline)]
    private static partial Regex Cell();
}
