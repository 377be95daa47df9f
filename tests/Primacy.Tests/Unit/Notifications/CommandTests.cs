using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.Time.Testing;
using Primacy.Notifications;
using Primacy.Notifications.Command;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class CommandTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Command_gets_its_arguments_unchanged_and_a_clean_environment()
    {
        Environment.SetEnvironmentVariable("PRIMACY_TEST_PASSWORD", "s3cret");

        var outcome = await RunAsync("""cd "$1"; printf %s "$2" > argument; env > environment""", "$(touch x) 'a b'");

        Assert.Equal(DeliveryOutcome.Accepted, outcome);
        Assert.Equal("$(touch x) 'a b'", Text("argument"));
        Assert.DoesNotContain("s3cret", Text("environment"), StringComparison.Ordinal);
        Assert.Contains("PRIMACY_TITLE=[FIRING] orders", Text("environment"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Command_output_is_kept_as_one_sanitized_line()
    {
        var outcome = await RunAsync(
            """printf '\033[2Jno pager\n\342\200\256second line' >&2; (yes 2>/dev/null) | head -c 1000000; exit 1"""
        );

        var why = Assert.IsType<DeliveryOutcome.Failed>(outcome).Reason;
        Assert.Equal("ended with exit code 1: [2Jno pager second line", why);
    }

    [Fact]
    public async Task Command_that_ignores_its_input_succeeds() =>
        Assert.Equal(DeliveryOutcome.Accepted, await RunAsync("exit 0"));

    [Fact]
    public async Task Missing_program_is_rejected()
    {
        using var notifier = Options("/nowhere/pager").Open(Context);

        var outcome = await notifier.DeliverAsync(
            TestDeliveries.Of(TestIncidents.FiredEvent(TestIncidents.Firing("orders")))
        );

        Assert.Contains(
            "/nowhere/pager",
            Assert.IsType<DeliveryOutcome.Rejected>(outcome).Reason,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Command_is_killed_with_its_child_processes_on_timeout(bool hasExited)
    {
        // The child outlives its parent and keeps the output open.
        var end = hasExited ? "exit 0" : "exec sleep 1000";
        var options = Shell($"""cd "$1"; echo $$ > parent; (sleep 1000 & echo $! > child); {end}""") with
        {
            Timeout = TimeSpan.FromSeconds(1),
        };
        var time = new FakeTimeProvider();
        using var notifier = options.Open(Context with { Time = time });

        var delivery = notifier.DeliverAsync(
            TestDeliveries.Of(TestIncidents.FiredEvent(TestIncidents.Firing("orders")))
        );
        await Eventually.Holds(
            () => File.Exists(_directory["child"]) && Text("child").EndsWith('\n'),
            "it has a child"
        );
        var parent = int.Parse(Text("parent"), CultureInfo.InvariantCulture);
        await Eventually.Holds(() => IsRunning(parent) != hasExited, "the parent has reached its end");
        time.Advance(options.Timeout);
        var outcome = await delivery;

        Assert.Contains("was killed", Assert.IsType<DeliveryOutcome.Failed>(outcome).Reason, StringComparison.Ordinal);
        var child = int.Parse(Text("child"), CultureInfo.InvariantCulture);
        await Eventually.Holds(() => !IsRunning(child), "the child is gone");
    }

    async Task<DeliveryOutcome> RunAsync(string script, params string[] arguments)
    {
        using var notifier = Shell(script, arguments).Open(Context);
        return await notifier.DeliverAsync(TestDeliveries.Of(TestIncidents.FiredEvent(TestIncidents.Firing("orders"))));
    }

    CommandOptions Shell(string script, params string[] arguments) =>
        Options("/bin/sh", ["-c", script, "receiver", _directory.Path, .. arguments]);

    static CommandOptions Options(string program, params string[] arguments) =>
        new()
        {
            Program = program,
            Arguments = [.. arguments],
            Timeout = TimeSpan.FromSeconds(20),
        };

    static NotifierContext Context { get; } = new("pager", null, TimeProvider.System);

    string Text(string file) => File.ReadAllText(_directory[file]);

    /// <summary>Returns true for a process that exited, including one that its parent has not reaped yet.</summary>
    static bool IsRunning(int id)
    {
        try
        {
            using var process = Process.GetProcessById(id);
            return !File.ReadAllText($"/proc/{id}/stat").Contains(") Z ", StringComparison.Ordinal);
        }
        catch (Exception e) when (e is ArgumentException or IOException)
        {
            return false;
        }
    }
}
