using Xunit;

namespace Primacy.Topology;

public sealed class SynchronousStandbysTests
{
    [Theory]
    [InlineData("", 0, "")]
    [InlineData("*", 1, "*")]
    [InlineData("a, b", 1, "a|b")]
    [InlineData("2", 1, "2")]
    [InlineData("3, 4", 1, "3|4")]
    [InlineData("2 (a, b, c)", 2, "a|b|c")]
    [InlineData("FIRST 3 (a,b,c)", 3, "a|b|c")]
    [InlineData("any 2(a, \"b, c\")", 2, "a|b, c")]
    [InlineData("\"2 (x)\", \"say \"\"a\"\"\"", 1, "2 (x)|say \"a\"")]
    public void Parse_ReturnsNumberAndNames(string setting, int required, string names)
    {
        var parsed = SynchronousStandbys.Parse(setting);

        Assert.Equal((required, names), (parsed.Required, string.Join('|', parsed.Names)));
    }

    [Theory]
    [InlineData("ANY 2 (a, b, c)", "c", "ANY 1 (a, b, c)")]
    [InlineData("FIRST 2 (a, b, c)", "b|c", "FIRST 2 (b, c, a)")]
    [InlineData("2 (*)", "node-1", "FIRST 1 (\"node-1\", *)")]
    [InlineData("any 3 (\"First\", \"1\", \"a\"\"b\")", "1", "ANY 1 (\"First\", \"1\", \"a\"\"b\")")]
    [InlineData("a", "", "")]
    public void FormatFor_NeedsOnlyTheWorkingStandbys(string setting, string working, string expected) =>
        Assert.Equal(
            expected,
            SynchronousStandbys.Parse(setting).FormatFor(working.Split('|', StringSplitOptions.RemoveEmptyEntries))
        );

    [Theory]
    [InlineData("\"Node-1\"", "node-1", true)]
    [InlineData("ANY 1 (\"*\")", "b", true)]
    [InlineData("ANY 1 (a)", "any", false)]
    [InlineData("node", "node1", false)]
    public void Includes_IgnoresCaseAndKeywords(string setting, string name, bool expected) =>
        Assert.Equal(expected, SynchronousStandbys.Parse(setting).Includes(name));
}
