using Xunit;

namespace Primacy.Tests.Upgrades;

public sealed class ReleaseSampleTests
{
    [Fact]
    public void Releases_AreThoseWithAFolder() =>
        Assert.Equal(
            new DirectoryInfo(ReleaseSample.Folder)
                .GetDirectories()
                .Select(one => one.Name)
                .Order(StringComparer.Ordinal),
            ReleaseSample.Releases.Append("baseline").Order(StringComparer.Ordinal)
        );

    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public void Sample_OfARelease_IsSmall(string release)
    {
        // These two are in the history of Git, so trimmed copies would only make each clone larger.
        var megabytesMax = release is "9a9e75f" or "d6a9583" ? 13 : 9;
        var files = new DirectoryInfo(new ReleaseSample(release)[""]).GetFiles("*", SearchOption.AllDirectories);
        var bytes = files.Sum(file => file.Length);

        Assert.True(
            bytes <= megabytesMax * 1_000_000,
            $"The sample has {bytes} bytes. Trim it to {megabytesMax} MB as tests/released/README.md describes."
        );
    }
}
