using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Tests.Cli;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>Every command that Primacy advises is valid, exists on its platform, and is the recommended way.</summary>
public sealed partial class AdviceTests
{
    /// <summary>The code that may name the commands of one platform, because it runs only there.</summary>
    static readonly string[] PlatformCode =
    [
        "src/Primacy.Core/Analysis/PlatformAdvice.cs",
        // Commands that the operator runs, and that see their own host.
        "src/Primacy/Cli/",
        "src/Primacy/Configuration/Setup/",
        "src/Primacy/DataDirectory/",
        "src/Primacy/Hooks/",
        // These are reached only with the catch-up hook, which needs Primacy on the member.
        "src/Primacy/Saving/CatchUp/",
        "src/Primacy.Core/Losses/CatchUpPolicy.cs",
        // These are reached only with pods.
        "src/Primacy/Kubernetes/",
        "src/Primacy/Repair/Fencing/PartitionCheck.cs",
        "src/Primacy/Repair/RepairCoordinator.cs",
        // This is reached only if the configured command is that of repmgr.
        "src/Primacy/Repair/Rejoiners/CommandRejoiner.cs",
        // This selects by the pod and the managers of one member.
        "src/Primacy/Repair/Readiness/RescueOutlook.cs",
    ];

    public static TheoryData<string> Platforms => [.. Enum.GetNames<ClusterPlatform>()];

    /// <summary>The texts of the program, with each concatenation as one, and X for each inserted value.</summary>
    static (string Place, string Text)[] Texts =>
        field ??= [
            .. from file in Repository.In("src/Primacy").Concat(Repository.In("src/Primacy.Core"))
            from node in file.All<ExpressionSyntax>()
            where IsText(node) && node.Parent?.IsKind(SyntaxKind.AddExpression) is not true
            select (file.At(node), Flatten(node)),
        ];

    [Fact]
    public void Commands_InAnyText_AreAccepted()
    {
        Assert.True(Texts.Count(one => Command().IsMatch(one.Text)) > 50);
        Repository.AssertNone(from one in Texts from error in FindErrors(one.Text) select $"{one.Place}: {error}");
    }

    [Fact]
    public void Commands_OfOnePlatform_AreNamedOnlyWhereThatIsKnown() =>
        Repository.AssertNone(
            from one in Texts
            where !PlatformCode.Any(path => one.Place.StartsWith(path, StringComparison.Ordinal))
            from program in FindPrograms(one.Text)
            select $"{one.Place}: '{program}' does not exist on every platform. Move this text to {nameof(PlatformAdvice)}."
        );

    [Fact]
    public void Texts_AdviseNoWayThatIsOnlyKeptForCompatibility()
    {
        var pages = Directory
            .EnumerateFiles(Path.Combine(Repository.Root, "src/Primacy/Web"), "*.cshtml", SearchOption.AllDirectories)
            .Select(path => (Place: path, Text: File.ReadAllText(path)));

        Repository.AssertNone(
            from one in Texts.Concat(pages)
            from match in FormerWay().Matches(one.Text)
            select $"{one.Place}: {match.Value}"
        );
    }

    [Theory]
    [MemberData(nameof(Platforms))]
    public void PlatformAdvice_OfEachMethod_FitsThePlatform(string name)
    {
        var platform = Enum.Parse<ClusterPlatform>(name);
        object[] values =
        [
            platform,
            platform.IsPods(),
            "orders",
            10,
            new InstanceId("db1"),
            (string[])["db1", "db2"],
            new Instance(new("db2"), "db2", 5432),
        ];

        foreach (var method in typeof(PlatformAdvice).GetMethods(BindingFlags.Public | BindingFlags.Static))
        {
            var arguments = method.GetParameters().Select(one => values.Single(one.ParameterType.IsInstanceOfType));
            var advice = method.Invoke(null, [.. arguments]);
            AssertFits(
                platform,
                advice is ValueTuple<string, string>(var next, var command) ? $"{next}: {command}" : $"{advice}"
            );
        }
    }

    [Theory]
    [MemberData(nameof(Platforms))]
    public void Loss_InEachState_HasANextStepThatFitsThePlatform(string name)
    {
        var platform = Enum.Parse<ClusterPlatform>(name);
        Func<Loss, Loss>[] facts =
        [
            loss => loss with { Branch = loss.Branch with { Reached = new(0x5200) } },
            loss => loss.Counted(7, isExact: false, to: new(0x5200)),
            loss => loss.Counted(loss.Count.Commits ?? 0, isExact: true),
            loss => loss with { Copies = loss.Copies with { Holders = [loss.Instance] } },
            loss => loss with { Copies = loss.Copies with { IsReadable = true } },
            loss => loss with { Copies = loss.Copies with { AwaitsHook = true } },
            loss => loss with { Copies = loss.Copies with { FetchObstacle = "It does not fit." } },
            loss => loss with { Copies = loss.Copies with { Exports = [new(null, "rows", 7, [])] } },
            loss => loss with { Copies = loss.Copies with { Recording = new(null, "wal", null) } },
            loss => loss.WithMerges([new("shop", default, Carried: 7, Held: 0, Exported: 7, End: "0/5200")]),
            loss => loss with { Outcome = loss.IsMerged ? loss.ToMergeOutcome() : null },
        ];
        List<Loss> states = [new(new("db1"), new("db2"), new(3), new(0x5000)) { Platform = platform }];
        foreach (var fact in facts)
            states.AddRange([.. states.Select(fact)]);

        var statuses = states
            .Select(loss => (Loss: loss, Status: LossDescription.StatusOf("orders", "key", loss)))
            .ToList();

        foreach (
            var text in statuses
                .Select(one => $"{one.Status.Detail} {one.Status.Next}: {one.Status.Command}")
                .Distinct()
        )
            AssertFits(platform, text);
        Assert.DoesNotContain(
            statuses,
            one =>
                one.Status.Command?.StartsWith("primacy dismiss", StringComparison.Ordinal) is true
                && one.Loss.FindSource() is not LossSource.None
        );
    }

    static void AssertFits(ClusterPlatform platform, string advice)
    {
        Assert.Empty(FindErrors(advice));
        Assert.All(FindPrograms(advice), program => Assert.True(Exists(program), $"{platform}: {advice}"));

        bool Exists(string program) =>
            program.Split(' ')[0] switch
            {
                "kubectl" or "helm" => platform.IsPods(),
                "patronictl" => platform is ClusterPlatform.Patroni or ClusterPlatform.PatroniPods,
                "repmgr" => platform is ClusterPlatform.Repmgr,
                // An HA manager would undo these, or react to them.
                "pg_ctl" or "pg_basebackup" or "pg_promote" => platform is ClusterPlatform.Hosts,
                _ when program is "primacy rejoin" => platform is ClusterPlatform.Hosts or ClusterPlatform.Repmgr,
                _ when program is "primacy hooks" => platform.IsPods()
                    == advice.Contains("primacy hooks install orders", StringComparison.Ordinal),
                _ => !platform.IsPods(),
            };
    }

    static IEnumerable<string> FindPrograms(string text) => PlatformProgram().Matches(text).Select(one => one.Value);

    /// <summary>A command without any option may only be named, and need not be complete.</summary>
    static IEnumerable<string> FindErrors(string text) =>
        from match in Command().Matches(text)
        let command = match.Groups["command"].Value
        where command.Contains(" -", StringComparison.Ordinal)
        let arguments = Argument().Matches(command).Select(one => one.Value.Trim('\'')).ToArray()
        from error in CliRun.RootFor(arguments).Parse(arguments).Errors
        select $"primacy {command}: {error.Message}";

    static bool IsText(ExpressionSyntax node) =>
        node is InterpolatedStringExpressionSyntax
        || node.IsKind(SyntaxKind.StringLiteralExpression)
        || (
            node is BinaryExpressionSyntax sum
            && sum.IsKind(SyntaxKind.AddExpression)
            && (IsText(sum.Left) || IsText(sum.Right))
        );

    static string Flatten(ExpressionSyntax node) =>
        node switch
        {
            LiteralExpressionSyntax literal => literal.Token.ValueText,
            InterpolatedStringExpressionSyntax text => string.Concat(
                text.Contents.Select(part => (part as InterpolatedStringTextSyntax)?.TextToken.ValueText ?? "X")
            ),
            BinaryExpressionSyntax sum when IsText(sum) => Flatten(sum.Left) + Flatten(sum.Right),
            // An optional part, such as a further option.
            ParenthesizedExpressionSyntax => "",
            _ => "X",
        };

    /// <summary>A command in quotes, or from the start of a text or a colon to the end of its sentence.</summary>
    [GeneratedRegex(@"'primacy (?<command>[^'\n]+)'|(?:\A|: )primacy (?<command>[^\n]+?)(?=[.,] |\.?\z)")]
    private static partial Regex Command();

    [GeneratedRegex(@"'[^']*'|\S+")]
    private static partial Regex Argument();

    [GeneratedRegex(
        @"primacy (?:init|rescue|rejoin|hooks|guard)\b|DIR\.rescue|repmgr (?:node|standby|service) \w+"
            + @"|\b(?:patronictl|systemctl|kubectl|helm|pg_ctl|pg_basebackup) [a-z-]+|\bpg_promote(?=\(\))"
    )]
    private static partial Regex PlatformProgram();

    [GeneratedRegex(
        @"psql -v|psql[^\n]* -f |-v dry_run|(?:use|Or with|it with) psql|\.sql instead|wrapper for pg_rewind"
            + @"|(?:repair|mode):? '?(?:fence|rejoin)\b(?!' cannot)|fence or rejoin"
    )]
    private static partial Regex FormerWay();
}
