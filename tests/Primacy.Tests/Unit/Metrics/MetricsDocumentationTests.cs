using Primacy.Tests.Documentation;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Metrics;

/// <summary>Checks that docs/reference/metrics.md lists every exported metric of clusters and instances.</summary>
public sealed class MetricsDocumentationTests
{
    [Fact]
    public void Documentation_lists_every_metric_of_the_golden_page()
    {
        const string family = "# TYPE ";
        var page = ManualText.Pages["reference/metrics"];
        var names = File.ReadLines(Golden.Beside("Golden", "metrics.txt"))
            .Where(line => line.StartsWith(family, StringComparison.Ordinal))
            .Select(line => line.Split(' ')[2])
            .ToArray();

        Assert.NotEmpty(names);
        Repository.AssertNone(names.Where(name => !page.Contains($"| `{name}` |", StringComparison.Ordinal)));
    }
}
