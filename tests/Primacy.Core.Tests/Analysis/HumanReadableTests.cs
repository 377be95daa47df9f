using Primacy.Topology;
using Xunit;

namespace Primacy.Analysis;

public sealed class HumanReadableTests
{
    [Theory]
    [InlineData("", "none")]
    [InlineData("a", "a")]
    [InlineData("a b", "a and b")]
    [InlineData("a b c", "a, b and c")]
    [InlineData("a b c d e f g h", "a, b, c, d, e, f, g and h")]
    [InlineData("a b c d e f g h i", "a, b, c, d, e, f and 3 others")]
    public void List_joins_names(string names, string expected) =>
        Assert.Equal(
            expected,
            HumanReadable.List(
                names.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(name => new InstanceId(name))
            )
        );

    [Theory]
    [InlineData(0, "0 bytes")]
    [InlineData(1, "1 byte")]
    [InlineData(1023, "1023 bytes")]
    [InlineData(1024, "1.0 KiB")]
    [InlineData(1536, "1.5 KiB")]
    [InlineData(1UL << 20, "1.0 MiB")]
    [InlineData(1UL << 30, "1.0 GiB")]
    [InlineData(1UL << 40, "1.0 TiB")]
    [InlineData(1UL << 50, "1.0 PiB")]
    [InlineData(1UL << 60, "1.0 EiB")]
    [InlineData(ulong.MaxValue, "16.0 EiB")]
    public void Bytes_use_a_suitable_unit(ulong bytes, string expected) =>
        Assert.Equal(expected, HumanReadable.Bytes(bytes));

    [Theory]
    [InlineData(0.04, "0.0 s")]
    [InlineData(3.21, "3.2 s")]
    [InlineData(10, "10 s")]
    [InlineData(42, "42 s")]
    [InlineData(120, "2 min")]
    [InlineData(240, "4 min")]
    [InlineData(7_200, "2 h")]
    [InlineData(10_800, "3 h")]
    public void Elapsed_uses_a_suitable_unit(double seconds, string expected) =>
        Assert.Equal(expected, HumanReadable.Elapsed(TimeSpan.FromSeconds(seconds)));

    [Theory]
    [InlineData(null, "an unknown number of clients")]
    [InlineData(0, "0 clients")]
    [InlineData(1, "1 client")]
    [InlineData(7, "7 clients")]
    public void Clients_are_counted(int? count, string expected) =>
        Assert.Equal(expected, HumanReadable.Clients(count));

    [Fact]
    public void Verdict_codes_have_unique_slugs()
    {
        Assert.All(VerdictCodes.All, code => Assert.Equal(code, VerdictCodes.FromSlug(code.Slug)));
        Assert.Null(VerdictCodes.FromSlug("no-such-verdict"));
        Assert.Equal(VerdictCodes.All.Count, VerdictCodes.All.Select(code => code.Slug).Distinct().Count());
    }

    [Fact]
    public void Probe_failures_have_unique_descriptions()
    {
        var sentences = Enum.GetValues<ProbeFailure>().Select(failure => failure.Sentence).ToArray();
        Assert.Equal(sentences.Length, sentences.Distinct().Count());
        Assert.DoesNotContain("does not respond", sentences);
    }
}
