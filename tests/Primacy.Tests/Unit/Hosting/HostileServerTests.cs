using System.Globalization;
using Primacy.Tests.Cli;
using Primacy.Tests.Notifications;
using Primacy.Tests.Postgres;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>
/// Monitors servers whose error messages contain up to 10 MB of markup, escape sequences and bidirectional control
/// characters. Output and memory use of the real executable must stay small, and the output must contain plain text
/// only.
/// </summary>
[Trait("Category", "Slow")]
public sealed class HostileServerTests
{
    /// <summary>Just below the size limit for protocol messages, so the text is received in full.</summary>
    const int LongWords = 900_000;

    const int HugeWords = 10_000_000;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Huge_error_messages_are_shortened_and_escaped_everywhere()
    {
        var (longWords, hugeWords) = (Hostile.Of(LongWords), Hostile.Of(HugeWords));
        await using var refusing = FakePostgresServer.Start(session => session.RefuseAsync("28000", hugeWords));
        await using var complaining = FakePostgresServer.Start(session => ComplainAsync(session, longWords));
        await using var drowning = FakePostgresServer.Start(session => ComplainAsync(session, hugeWords));
        await using var receiver = await RecordingReceiver.Start();
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            notify: [{ webhook: {{receiver.Url}} }]
            clusters:
              - name: orders
                instances: ["127.0.0.1:{{refusing.Port}}", "127.0.0.1:{{complaining.Port}}", "127.0.0.1:{{drowning.Port}}"]
                user: primacy
                for: 0s
            """,
            Cancellation
        );
        using var watcher = TestService.StartProgram("unused", "--config", directory["primacy.yaml"]);
        await watcher.ReadyAsync();
        await Eventually.Holds(() => receiver.Bodies.Count > 0, "the unreachable cluster is notified");
        await watcher.HoldsAsync(
            () => Task.FromResult(refusing.Accepted > 6 && complaining.Accepted > 6 && drowning.Accepted > 6),
            "each server has returned many errors"
        );

        foreach (var path in (string[])["/", "/clusters/orders", "/incidents"])
            AssertHarmless(await watcher.AnswerAsync(path), 100_000, path);
        foreach (var path in (string[])["/api/v1/clusters", "/api/v1/incidents", "/api/v1/clusters/orders/explanation"])
            AssertHarmless(await watcher.AnswerAsync(path), 100_000, path);
        AssertHarmless(await watcher.AnswerAsync("/metrics"), 200_000, "metrics");
        AssertHarmless(receiver.Bodies[0], 20_000, "message");
        AssertHarmless(watcher.Errors, 100_000, "log");
        foreach (var verb in (string[])["status", "top --once", "incidents", "incidents show orders", "explain orders"])
        {
            var run = await CliRun.Of([.. verb.Split(' '), "--url", $"{watcher.Address}"]);
            AssertHarmless(run.Out + run.Error, 20_000, verb);
        }
        Assert.Contains("script", await watcher.AnswerAsync("/clusters/orders"), StringComparison.Ordinal);
        TestContext.Current.TestOutputHelper!.WriteLine($"{watcher.PeakMegabytes} MB at most");
        Assert.InRange(watcher.PeakMegabytes, 1, 400);
    }

    static async Task ComplainAsync(FakePostgresSession session, string words)
    {
        await session.ReceiveQueryAsync();
        await session.SendErrorAsync("ERROR", "XX000", words);
    }

    static void AssertHarmless(string text, int most, string where)
    {
        Assert.True(text.Length > 0, where);
        Assert.True(text.Length <= most, string.Create(CultureInfo.InvariantCulture, $"{where}: {text.Length}"));
        Assert.False(text.Any(Hostile.IsHidden), where);
        if (text.StartsWith("<!DOCTYPE html>", StringComparison.Ordinal))
            Assert.DoesNotContain(Hostile.Script[..20], text, StringComparison.Ordinal);
    }
}
