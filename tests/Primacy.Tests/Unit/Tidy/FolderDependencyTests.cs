using System.Reflection;
using Xunit;

namespace Primacy.Tests.Tidy;

/// <summary>The folders of the program, and those of the core, depend on one another in one direction.</summary>
public sealed class FolderDependencyTests
{
    [Theory]
    [InlineData(typeof(Primacy.Cli.CommandLine), "Primacy", "Hosting", "Monitoring")]
    [InlineData(typeof(Primacy.Cli.CommandLine), "Primacy.Saving", "Recording", "Copies")]
    [InlineData(typeof(Primacy.Cli.CommandLine), "Primacy.Repair", "Rejoiners", "Fencing")]
    [InlineData(typeof(Primacy.Cli.CommandLine), "Primacy.Web", "Live", "Pages")]
    [InlineData(typeof(Primacy.Cli.CommandLine), "Primacy.Export", "Sides", "Writing")]
    [InlineData(typeof(Primacy.Cli.CommandLine), "Primacy.Configuration", "Yaml", "Libpq")]
    [InlineData(typeof(Primacy.Cli.CommandLine), "Primacy.Metrics", "Scraping", "Collectors")]
    [InlineData(typeof(ClusterStateMachine), "Primacy", "Incidents", "Analysis")]
    public void Folders_HaveNoCyclicDependencies(Type ofProject, string root, string knownUser, string knownUsed)
    {
        var references = TypeReferences.In(ofProject.Assembly, root).ToList();
        Assert.Contains(references, reference => (reference.FromFolder, reference.ToFolder) == (knownUser, knownUsed));

        var cycle = FolderGraph.FindCycle(references.Select(reference => (reference.FromFolder, reference.ToFolder)));

        Assert.True(cycle is null, Explain(cycle, references));
    }

    [Fact]
    public void Stages_OfALostRow_UseOnlyEarlierOnes()
    {
        List<string> stages = ["Export", "Saving", "Archive", "Merge"];
        var references = TypeReferences.In(typeof(Primacy.Cli.CommandLine).Assembly, "Primacy").ToList();
        Assert.Contains(references, reference => reference is { FromFolder: "Merge", ToFolder: "Export" });

        Repository.AssertNone(
            from reference in references
            where stages.IndexOf(reference.FromFolder) is >= 0 and var own && stages.IndexOf(reference.ToFolder) > own
            select $"{reference.From.Name} in {reference.FromFolder} uses {reference.To.Name} in {reference.ToFolder}"
        );
    }

    [Theory]
    [InlineData("A>B B>C", null)]
    [InlineData("A>B B>C C>B", "B C B")]
    [InlineData("A>B C>D D>E E>C A>E", "E C D E")]
    public void FindCycle_ReturnsCycleOrNull(string edges, string? expected)
    {
        var pairs = edges.Split(' ').Select(edge => (edge[..1], edge[2..]));

        var cycle = FolderGraph.FindCycle(pairs);

        Assert.Equal(expected, cycle is null ? null : string.Join(' ', cycle));
    }

    /// <summary>One example for each step of the cycle shows which type to move.</summary>
    static string Explain(IReadOnlyList<string>? cycle, List<TypeReference> references) =>
        cycle is null
            ? ""
            : string.Join(
                '\n',
                cycle
                    .Zip(cycle.Skip(1))
                    .Select(step =>
                        $"{step.First} uses {step.Second}: "
                        + string.Join(
                            ", ",
                            references
                                .Where(reference => reference.FromFolder == step.First)
                                .Where(reference => reference.ToFolder == step.Second)
                                .Select(reference => $"{reference.From.Name} uses {reference.To.Name}")
                                .Distinct()
                                .Take(5)
                        )
                    )
            );
}

/// <summary>A directed graph of folder names.</summary>
static class FolderGraph
{
    /// <summary>Returns the folders of one cycle, the first repeated at the end; null if there is none.</summary>
    public static IReadOnlyList<string>? FindCycle(IEnumerable<(string From, string To)> edges)
    {
        var next = edges.Where(edge => edge.From != edge.To).Distinct().ToLookup(edge => edge.From, edge => edge.To);
        var finished = new HashSet<string>();
        var path = new List<string>();
        return next.Select(group => group.Key)
            .Order(StringComparer.Ordinal)
            .Select(Visit)
            .FirstOrDefault(cycle => cycle is not null);

        IReadOnlyList<string>? Visit(string folder)
        {
            if (path.IndexOf(folder) is >= 0 and var start)
                return [.. path[start..], folder];
            if (!finished.Add(folder))
                return null;
            path.Add(folder);
            var cycle = next[folder]
                .Order(StringComparer.Ordinal)
                .Select(Visit)
                .FirstOrDefault(found => found is not null);
            path.RemoveAt(path.Count - 1);
            return cycle;
        }
    }
}
