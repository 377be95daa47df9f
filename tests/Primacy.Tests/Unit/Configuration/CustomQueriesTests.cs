using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.CustomQueries;
using Primacy.Metrics.Scraping;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>Custom query files: every file that works in postgres_exporter is accepted.</summary>
public sealed class CustomQueriesTests
{
    [Fact]
    public void Read_MistakesIgnoredByPostgresExporter_AreWarnings()
    {
        var (options, problems) = Read(
            """
            customMetrics:
              a:
                query: SELECT 1 AS v
              b:
                metrics: []
              a:
                query: SELECT 2 AS v
                mastr: true
                master: yes
                cache_seconds: "30"
                metrics:
                  - v: { usage: gauge, descrption: x }
                  - w:
                  - u: { usage: GAUGE }
                  - u: { usage: COUNTER }
            """
        );

        Assert.Empty(problems.Errors);
        Assert.Equal(
            """
            primacy.yaml:4:3: ignored 'b', which has no 'query'
            primacy.yaml:6:3: duplicate key 'a': the last one is used
            primacy.yaml:8:5: ignored unknown key 'mastr'. Did you mean 'master'?
            primacy.yaml:12:21: discarded column 'v' with unknown 'usage' 'gauge': use one of LABEL, GAUGE, COUNTER, …
            primacy.yaml:12:28: ignored unknown key 'descrption'. Did you mean 'description'?
            primacy.yaml:13:9: discarded column 'w', which has no 'usage': use one of LABEL, GAUGE, COUNTER, …
            """.Split('\n'),
            problems.Warnings.Select(w =>
                w.ToString().Replace("HISTOGRAM, MAPPEDMETRIC, DURATION or DISCARD", "…", StringComparison.Ordinal)
            )
        );
        var query = Assert.Single(options.Queries);
        Assert.Equal("SELECT 2 AS v", query.Sql);
        Assert.True(query.IsForMaster);
        Assert.Equal(TimeSpan.FromSeconds(30), query.CacheFor);
    }

    [Fact]
    public void Read_AliasesThatStandForBillionsOfValues_AreAnError()
    {
        var lines = Enumerable
            .Range(1, 40)
            .Select(i => $"  q{i}: &q{i} {{ <<: [*q{i - 1}, *q{i - 1}] }}")
            .Prepend("  q0: &q0 { query: SELECT 1 AS v }")
            .Prepend("customMetrics:");

        var problems = new Problems();
        Assert.Null(YamlReader.Read("primacy.yaml", new StringReader(string.Join('\n', lines)), problems));
        Assert.Contains("aliases repeat more than", Assert.Single(problems.Errors).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        """
            customMetrics:
              pg_x:
                query: "SELECT 1 AS v"
                metrics: [{ v: { usage: "GAUGE", description: "d" } }]
            """
    )]
    [InlineData(
        """
            customMetrics: |-
              pg_x:
                query: "SELECT 1 AS v"
                metrics: [{ v: { usage: "GAUGE", description: "d" } }]
            """
    )]
    public void CustomMetrics_AcceptsMappingAndString(string yaml)
    {
        var (options, problems) = Read(yaml);

        Assert.Empty(problems.Errors);
        Assert.Empty(problems.Warnings);
        var query = Assert.Single(options.Queries);
        Assert.Equal("pg_x", query.Name);
        Assert.Equal(
            new CustomColumn
            {
                Name = "v",
                Usage = ColumnUsage.Gauge,
                Description = "d",
            },
            Assert.Single(query.Columns)
        );
    }

    [Fact]
    public void QueryFiles_AreRelativeAndLaterQueriesReplaceEarlierOnes()
    {
        using var directory = new TemporaryDirectory();
        File.WriteAllText(directory["one.yaml"], "a: { query: SELECT 1 }\nb: { query: SELECT 2 }");
        File.WriteAllText(directory["two.yaml"], "\nb: { query: SELECT 3 }");

        var (options, problems) = Read("queries: [one.yaml, two.yaml]", directory.Path);

        Assert.Empty(problems.Errors);
        Assert.Equal(["SELECT 1", "SELECT 3"], options.Queries.Select(query => query.Sql));
        Assert.Equal(["one.yaml:1", "two.yaml:2"], options.Queries.Select(query => query.Origin));
        Assert.All(options.Files, file => Assert.Matches("^[0-9a-f]{64}$", file.Hash));
    }

    [Fact]
    public void QueryFile_Error_HasPositionInThatFile()
    {
        using var directory = new TemporaryDirectory();
        File.WriteAllText(directory["q.yaml"], "a:\n  query: SELECT 1\n  cache_seconds: soon\n");

        var (_, problems) = Read("queries: q.yaml", directory.Path);

        var error = Assert.Single(problems.Errors);
        Assert.Equal(("q.yaml", 3, 18), (error.Source, error.Line, error.Column));
    }

    [Theory]
    [InlineData(">=13.0.0 <16.0.0", 130020, true)]
    [InlineData(">=13.0.0 <16.0.0", 160000, false)]
    [InlineData(">=13.0.0 <14.0.0 || >=17.0.0", 170001, true)]
    [InlineData(">=13.0.0 <14.0.0 || >=17.0.0", 150001, false)]
    [InlineData("18.x", 180004, true)]
    [InlineData("18.x", 170004, false)]
    [InlineData("> 17", 180000, true)]
    [InlineData("> 17", 170004, false)]
    [InlineData("<=17.4.0", 170004, true)]
    [InlineData("<=17.4.0", 170005, false)]
    [InlineData("!=17.4.0 >=13.x.x", 170004, false)]
    [InlineData("!17.x", 180000, true)]
    [InlineData("==17.4.0", 170004, true)]
    public void VersionRange_ContainsMatchingVersions(string range, int version, bool isIn) =>
        Assert.Equal(isIn, VersionRange.Parse(range)?.Contains(new ServerVersion(version)));

    [Theory]
    [InlineData("")]
    [InlineData("thirteen")]
    [InlineData(">=")]
    [InlineData("13 ||")]
    [InlineData("13.0.0-beta")]
    [InlineData("~>13")]
    public void VersionRange_InvalidText_ReturnsNull(string range) => Assert.Null(VersionRange.Parse(range));

    static (ExporterOptions Options, Problems Problems) Read(string yaml, string directory = "/work")
    {
        var problems = new Problems();
        var item = YamlReader.Read("primacy.yaml", new StringReader(yaml), problems);
        return (new ExporterReader(directory, problems).Read(item)!, problems);
    }
}
