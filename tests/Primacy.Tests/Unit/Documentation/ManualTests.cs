using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Tests.Deployment;
using Primacy.Tests.Tidy;
using Primacy.Tests.Upgrades;
using Primacy.Web.Docs;
using Xunit;

namespace Primacy.Tests.Documentation;

/// <summary>Links, alerts and verdicts in the manual.</summary>
public sealed partial class ManualTests
{
    static readonly string[] TextFiles =
    [
        "README.md",
        "CHANGELOG.md",
        "SECURITY.md",
        "CONTRIBUTING.md",
        "ARCHITECTURE.md",
        .. Directory
            .EnumerateFiles(Path.Combine(Repository.Root, "docs"), "*.md", SearchOption.AllDirectories)
            .Select(file => Path.GetRelativePath(Repository.Root, file)),
    ];

    public static TheoryData<string> Slugs => [.. VerdictCodes.All.Select(code => code.Slug)];

    public static TheoryData<string> PagesWithCommands =>
        [.. ManualText.Pages.Keys.Where(page => ManualText.Commands(page).Any()).Order(StringComparer.Ordinal)];

    [Theory]
    [MemberData(nameof(PagesWithCommands))]
    public void Commands_AreAccepted(string page) =>
        Assert.All(
            ManualText.Commands(page),
            command => Assert.Empty(Cli.CliRun.RootFor([.. command]).Parse(command).Errors.Select(one => one.Message))
        );

    [Fact]
    public void Links_InTheRepository_LeadToFilesAndSections() =>
        Repository.AssertNone(
            from file in TextFiles
            from Match link in Link().Matches(File.ReadAllText(Path.Combine(Repository.Root, file)))
            let path = link.Groups["path"].Value
            where !path.Contains(':', StringComparison.Ordinal)
            let target = path.Length == 0 ? file : Path.Combine(Path.GetDirectoryName(file)!, path)
            where !HasSection(Path.Combine(Repository.Root, target), link.Groups["anchor"].Value)
            select $"{file}: {link.Value}"
        );

    /// <summary>The static site takes its pages from that list.</summary>
    [Fact]
    public void Pages_AreAllInTheIndex() =>
        Repository.AssertNone(
            from page in ManualText.Pages.Keys.Except(["README"])
            where !ManualText.Pages["README"].Contains($"]({page}.md)", StringComparison.Ordinal)
            select page
        );

    [Fact]
    public void Commands_WithTheirOutput_AreFound() =>
        Assert.Contains(ManualText.Commands("start"), command => command is ["init", .., "--apply"]);

    [Fact]
    public void Links_InTheService_LeadToServedPages() =>
        Repository.AssertNone(
            from file in Manual.Files.Where(file => file.EndsWith(".md", StringComparison.Ordinal))
            from Match link in Link().Matches(File.ReadAllText(Path.Combine(Repository.Root, file)))
            let written = link.Groups["path"].Value + link.Groups["anchor"].Value
            let served = Manual.Resolve(written, file)
            where served is null || !IsServed(served, file)
            select $"{file}: {written} leads to {served ?? "no page"}"
        );

    [Fact]
    public void Links_InTheAlertsOfLastRelease_AreServed() =>
        Assert.All(
            File.ReadLines(ReleaseSample.Baseline["links.txt"]),
            address => Assert.True(IsServed(address, ""), address)
        );

    [Theory]
    [MemberData(nameof(Slugs))]
    public void Verdict_HasSectionThatSaysWhatToDo(string slug)
    {
        var section = ManualText.Section("paged", slug);

        Assert.True(IsServed(Manual.SectionOf(VerdictCodes.FromSlug(slug)!.Value), ""));
        if (VerdictCodes.FromSlug(slug)!.Value.Severity is Severity.Warning or Severity.Critical)
        {
            Assert.Contains("\n**What to do**\n\n1. ", section, StringComparison.Ordinal);
            Assert.Contains("\n**Causes", section, StringComparison.Ordinal);
        }
    }

    /// <summary>Alert names are the only code words that start with a capital letter followed by lower case.</summary>
    [Theory]
    [InlineData("prometheus")]
    [InlineData("guides/exporter")]
    public void AlertNames_InPage_Exist(string page) =>
        Assert.Subset(
            AlertRulesFile.Read().Alerts.Select(alert => alert.Name).ToHashSet(),
            Alert().Matches(ManualText.Pages[page]).Select(name => name.Groups[1].Value).ToHashSet()
        );

    static bool IsServed(string address, string file)
    {
        if (address.Contains(':', StringComparison.Ordinal))
            return true;
        var parts = address.Split('#', 2);
        var target = parts[0].Length == 0 ? file : Manual.FindFile(parts[0][Manual.Root.Length..]);
        return target is { }
            && HasSection(Path.Combine(Repository.Root, target), parts.Length > 1 ? $"#{parts[1]}" : "");
    }

    /// <summary>Returns whether a file exists and has the anchor, which GitHub derives from a heading.</summary>
    static bool HasSection(string file, string anchor) =>
        Path.Exists(file)
        && (
            anchor.Length == 0
            || File.ReadLines(file)
                .Where(line => line.StartsWith('#'))
                .Any(line =>
                    $"#{Punctuation().Replace(line.TrimStart('#').Trim().ToLowerInvariant(), "").Replace(' ', '-')}"
                    == anchor
                )
        );

    [GeneratedRegex(@"\]\((?<path>[^)#\s]*)(?<anchor>#[^)\s]*)?\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex Punctuation();

    [GeneratedRegex("`([A-Z][a-z]+[A-Za-z]*)`")]
    private static partial Regex Alert();
}
