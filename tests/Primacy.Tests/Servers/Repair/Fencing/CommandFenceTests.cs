using Primacy.Repair;
using Primacy.Repair.Fencing;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>A configured command is run for the right server only, and its exit code is not taken as proof.</summary>
public sealed class CommandFenceTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Fence_ByCommand_IsFencedOnlyWhenServerHasEnded()
    {
        await using var lab = await FenceLab.StartAsync();
        var target = await lab.GetTargetAsync();
        var stop = Fence(
            $"kill -INT $(head -n 1 {lab.Servers.Lab.Directory}/{{instance}}/postmaster.pid)",
            seconds: 120
        );
        var idle = Fence("true", seconds: 1);
        var order = await FenceLab.OrderAsync(stop, target);

        Assert.IsType<FenceResult.Refused>(
            await stop.FenceAsync(order with { Loser = target with { Timeline = new(9) } }, Cancellation)
        );
        Assert.IsType<FenceResult.Refused>(await stop.FenceAsync(order with { Objection = () => "No." }, Cancellation));
        Assert.IsType<FenceResult.Refused>(await idle.FenceAsync(order, Cancellation));
        Assert.Equal(
            new FenceResult.Unknown("The command ended with exit code 0. But node-1 still responds."),
            await idle.FenceAsync(await FenceLab.OrderAsync(idle, target), Cancellation)
        );
        Assert.IsType<FenceResult.Fenced>(await stop.FenceAsync(order, Cancellation));

        CommandFence Fence(string script, int seconds) =>
            new(lab.Configure(new() { StopCommand = ["sh", "-c", script] }), TimeProvider.System)
            {
                StopTimeout = TimeSpan.FromSeconds(seconds),
            };
    }

    [Theory]
    [InlineData("db 1")]
    [InlineData("db1;x")]
    [InlineData("-v")]
    [InlineData("")]
    public void Command_ValueThatShellWouldInterpret_IsImpossible(string name) =>
        Assert.IsType<ActionAvailability.Impossible>(Command(name, "echo", "{instance}").Availability);

    [Fact]
    public async Task Command_Hangs_IsKilled() =>
        Assert.Equal(
            StepResult.Failed("The command was killed after 1 s, and its effect is unknown.") with
            {
                HasTimedOut = true,
            },
            await Command("db1", "sleep", "600").RunAsync(TimeSpan.FromSeconds(1), TimeProvider.System, Cancellation)
        );

    [Fact]
    public async Task Command_Locale_IsUtf8() =>
        Assert.Equal(
            StepResult.Done("The command ended with exit code 0."),
            await Command("db1", "sh", "-c", "test $LC_ALL = C.UTF-8")
                .RunAsync(TimeSpan.FromMinutes(2), TimeProvider.System, Cancellation)
        );

    [Theory]
    [InlineData("USERS_DB_PASSWORD", false)]
    [InlineData("HOME_PASSWORD", false)]
    [InlineData("KUBE_INHERITED_BY_TEST", true)]
    public async Task Command_Variable_IsInheritedOnlyByItsWholeName(string name, bool isInherited)
    {
        Environment.SetEnvironmentVariable(name, "set");

        var result = await Command("db1", "printenv", name)
            .RunAsync(TimeSpan.FromMinutes(2), TimeProvider.System, Cancellation);

        Environment.SetEnvironmentVariable(name, null);
        Assert.Equal(isInherited, result == StepResult.Done("The command ended with exit code 0: set."));
    }

    static RepairCommand Command(string instance, params string[] words) =>
        new([.. words], "orders", null, new(new(instance), "127.0.0.1", 5432), null);
}
