using System.CommandLine;
using System.Text.Json;
using Primacy.Lab;
using Primacy.Lab.Cli;
using Xunit;

namespace Primacy.Tests.Lab;

public sealed class LabCommandTests(LabFixture fixture) : IClassFixture<LabFixture>
{
    [Fact]
    public async Task Status_AsText_PrintsTableAndWatchCommand()
    {
        var lab = await fixture.HealthyAsync();

        var (exit, output, _) = await RunAsync("status", "--name", lab.Name);

        Assert.Equal(0, exit);
        Assert.Contains("standby of node-1", output, StringComparison.Ordinal);
        Assert.Contains($"primacy watch '{lab.Conninfo()}'", output, StringComparison.Ordinal);
        Assert.DoesNotContain(lab.Password, output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_AsJson_OmitsPassword()
    {
        var lab = await fixture.HealthyAsync();

        var (exit, output, _) = await RunAsync("status", "--name", lab.Name, "--output", "json");

        using var status = JsonDocument.Parse(output);
        var standby = status.RootElement.GetProperty("instances")[1];
        Assert.Equal(0, exit);
        Assert.Equal("running", standby.GetProperty("state").GetString());
        Assert.False(standby.GetProperty("isPrimary").GetBoolean());
        Assert.Equal(lab.Instances[1].Port, standby.GetProperty("port").GetInt32());
        Assert.DoesNotContain(lab.Password, output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task FaultCommands_ChangeInstanceState()
    {
        var lab = await fixture.HealthyAsync();

        await AssertChangesAsync("freeze", 3, instance => instance.State == InstanceState.Frozen);
        await AssertChangesAsync("thaw", 3, instance => instance.State == InstanceState.Running);
        await AssertChangesAsync("partition", 3, instance => instance.IsPartitioned);
        await AssertChangesAsync("heal", 3, instance => !instance.IsPartitioned);
        await AssertChangesAsync("kill", 3, instance => instance.State == InstanceState.Down);
        await AssertChangesAsync("start", 3, instance => instance.State == InstanceState.Running);
        await AssertChangesAsync("stop", 3, instance => instance.State == InstanceState.Down);
        await AssertChangesAsync("start", 3, instance => instance.State == InstanceState.Running);
        await AssertChangesAsync("promote", 3, instance => instance.IsPrimary == true);
        await AssertChangesAsync("rejoin", 3, instance => instance is { IsPrimary: false, IsStreaming: true });

        async Task AssertChangesAsync(string verb, int number, Func<InstanceStatus, bool> outcome)
        {
            var (exit, _, error) = await RunAsync(verb, $"{number}", "--name", lab.Name);
            Assert.Equal("", error);
            Assert.Equal(0, exit);
            var status = await lab.StatusAsync(TestContext.Current.CancellationToken);
            Assert.True(outcome(status.Instances[number - 1]), $"{verb} {number}: {status.Instances[number - 1]}");
        }
    }

    [Theory]
    [InlineData("kill", "7", "has no instance 7: its instances are 1 to 3")]
    [InlineData("start", "1", "node-1 is already running")]
    [InlineData("promote", "1", "node-1 is already a primary")]
    public async Task FaultCommand_NotApplicable_PrintsReason(string verb, string number, string reason)
    {
        var lab = await fixture.HealthyAsync();

        var (exit, _, error) = await RunAsync(verb, number, "--name", lab.Name);

        Assert.Equal(1, exit);
        Assert.Contains(reason, error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_UnknownLab_ListsRunningLabs()
    {
        var lab = await fixture.HealthyAsync();

        var (exit, _, error) = await RunAsync("status", "--name", "no-such-lab");

        Assert.Equal(1, exit);
        Assert.Contains("There is no lab 'no-such-lab'. Running labs: ", error, StringComparison.Ordinal);
        Assert.Contains(lab.Name, error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Down_LabOfAnotherProcess_RemovesIt()
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), Instances = 1 },
            progress: null,
            TestContext.Current.CancellationToken
        );

        var (exit, output, _) = await RunAsync("down", "--name", lab.Name);

        Assert.Equal(0, exit);
        Assert.Contains($"'{lab.Name}' is removed", output, StringComparison.Ordinal);
        Assert.False(Directory.Exists(lab.Directory));
    }

    static async Task<(int Exit, string Output, string Error)> RunAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var exit = await LabCommand
            .Create()
            .Parse(arguments)
            .InvokeAsync(
                new InvocationConfiguration { Output = output, Error = error },
                TestContext.Current.CancellationToken
            );
        return (exit, output.ToString(), error.ToString());
    }
}
