using System.Net;
using CsCheck;
using Primacy.Configuration;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class ValueSyntaxTests
{
    [Theory]
    [InlineData("500ms", 500d)]
    [InlineData("2s", 2000d)]
    [InlineData("1.5s", 1500d)]
    [InlineData("1m", 60_000d)]
    [InlineData("1m30s", 90_000d)]
    [InlineData("1h", 3_600_000d)]
    [InlineData("0", 0d)]
    [InlineData("0s", 0d)]
    [InlineData("", null)]
    [InlineData("5", null)]
    [InlineData("5 s", null)]
    [InlineData("-1s", null)]
    [InlineData("1s1m", null)]
    [InlineData("1d", 86_400_000d)]
    [InlineData("1d12h", 129_600_000d)]
    [InlineData("65535d", 65_535 * 86_400_000d)]
    [InlineData("1h1d", null)]
    [InlineData("\u0663s", null)]
    [InlineData("99999999999999999999h", null)]
    public void Duration_Parse_AcceptsUnitsInOrder(string text, double? milliseconds) =>
        Assert.Equal(milliseconds, DurationSyntax.Parse(text)?.TotalMilliseconds);

    [Fact]
    public void Duration_Format_CanBeParsed() =>
        Gen.Int[0, 100_000_000]
            .Select(ms => TimeSpan.FromMilliseconds(ms))
            .ForAll(time => Assert.Equal(time, DurationSyntax.Parse(DurationSyntax.Format(time))));

    [Theory]
    [InlineData("127.0.0.1:9432", "127.0.0.1:9432")]
    [InlineData("localhost:1", "127.0.0.1:1")]
    [InlineData(":80", "0.0.0.0:80")]
    [InlineData("*:0", "0.0.0.0:0")]
    [InlineData("[::1]:5", "[::1]:5")]
    [InlineData("none", "")]
    [InlineData("::1:5", null)]
    [InlineData("db1:5", null)]
    [InlineData("127.0.0.1", null)]
    [InlineData("127.0.0.1:65536", null)]
    [InlineData("9432", null)]
    public void ListenAddress_Read_AcceptsAddressAndPort(string text, string? expected)
    {
        var problems = new Problems();

        var address = ListenAddress.Read("--listen", new Setting(text, new SourceLocation("--listen")), problems);

        Assert.Equal(expected is null, problems.Any);
        Assert.Equal(expected, address is null ? null : address.EndPoint?.ToString() ?? "");
        Assert.True(address?.EndPoint is null or { Port: >= IPEndPoint.MinPort });
    }

    [Theory]
    [InlineData("/systemd:/other", "", true, "/systemd")]
    [InlineData("", "/xdg", true, "/var/lib/primacy")]
    [InlineData("", "/xdg", false, "/xdg/primacy")]
    [InlineData("", "relative", false, "/home/me/.local/state/primacy")]
    [InlineData("", "", false, "/home/me/.local/state/primacy")]
    public void StateDirectory_Default_DependsOnSystemAndUser(string systemd, string xdg, bool isRoot, string expected)
    {
        var environment = TestEnvironment.With(("STATE_DIRECTORY", systemd), ("XDG_STATE_HOME", xdg)) with
        {
            IsRoot = isRoot,
        };

        Assert.Equal(expected, DefaultStateDirectory.Of(environment));
    }

    [Theory]
    [InlineData("db1", "db1")]
    [InlineData("DB1.Example.com", "db1.example.com")]
    [InlineData("/var/run/postgresql", "var-run-postgresql")]
    [InlineData("::1", "1")]
    [InlineData("::", "local")]
    public void ClusterName_FromHost_IsValid(string host, string name)
    {
        Assert.Equal(name, ClusterNames.FromHost(host));
        Assert.Null(ClusterNames.FindError(name));
    }

    [Fact]
    public void ClusterName_FromAnyHost_IsValid() =>
        Gen.String.ForAll(host => Assert.Null(ClusterNames.FindError(ClusterNames.FromHost(host))));

    [Theory]
    [InlineData("intervall", "interval")]
    [InlineData("cluters", "clusters")]
    [InlineData("LISTEN", "listen")]
    [InlineData("sate", "state")]
    [InlineData("colour", null)]
    public void Spelling_SuggestsOnlySimilarWords(string word, string? meant) =>
        Assert.Equal(meant, Spelling.Closest(word, ["interval", "clusters", "listen", "state", "notify"]));
}
