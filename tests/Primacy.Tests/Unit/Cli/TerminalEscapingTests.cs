using Primacy.Cli;
using Primacy.Monitoring;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>Texts from servers are sanitized and truncated in the output of every command.</summary>
public sealed class TerminalEscapingTests
{
    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    [Fact]
    public async Task Check_SanitizesServerTexts() =>
        AssertSanitized(await CliRun.Of(["check", "--name", "orders", "host=db1"], Snapshot(100_000)));

    [Theory]
    [InlineData("status")]
    [InlineData("top --once")]
    [InlineData("incidents")]
    [InlineData("explain orders")]
    public async Task ServiceCommands_SanitizeServerTexts(string call)
    {
        await using var server = await WebServer.Start(null, "orders");
        var snapshot = Snapshot(100_000);
        server.Feed.Publish(snapshot);
        server.History = [.. snapshot.Incidents];

        var run = await CliRun.Of([.. call.Split(' '), "--url", server.Url]);

        AssertSanitized(run);
    }

    [Theory]
    [InlineData("kept\torders.note", "kept orders.note")]
    [InlineData("kept \"🙂\".note", "kept \"🙂\".note")]
    public void WholeLine_WithACharacterThatIsChecked_KeepsItsEnd(string line, string shown)
    {
        var output = new StringWriter();

        new ConsoleOutput(output).WholeLine(line);

        Assert.Equal($"{shown}\n", output.ToString());
    }

    static ClusterSnapshot Snapshot(int length) => Hostile.Everywhere(Hostile.Of(length), Now);

    static void AssertSanitized(CliRun run)
    {
        Assert.Contains("script", run.Out + run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(run.Out + run.Error, Hostile.IsHidden);
        Assert.InRange(run.Out.Length + run.Error.Length, 1, 100_000);
    }
}
