using Primacy.Configuration.Setup;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class LimitedExtensionsTests
{
    [Theory]
    [InlineData("", "")]
    [InlineData("repmgr, pg_stat_statements, citus_columnar", "")]
    [InlineData("citus,pg_stat_statements", "Citus.")]
    [InlineData("\"$libdir/citus\", /usr/lib/timescaledb.so", "Citus. TimescaleDB.")]
    public void Describe_NamesThePreloadedOnes(string libraries, string expected) =>
        Assert.Equal(
            expected,
            string.Join(' ', LimitedExtensions.Describe(libraries).Select(one => one.Split(' ')[3]))
        );
}
