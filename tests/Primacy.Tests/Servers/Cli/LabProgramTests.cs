using System.Diagnostics;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Cli;
using Primacy.Lab.Servers;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>The real <c>primacy</c> hands its <c>lab</c> commands over to <c>primacy-lab</c>.</summary>
public sealed class LabProgramTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("lab", true)]
    [InlineData("--help¦lab¦up", true)]
    [InlineData("[suggest:12]¦primacy lab ", true)]
    [InlineData("[suggest:14]¦primacy  lab u", true)]
    [InlineData("[suggest:11]¦primacy lab", false)]
    [InlineData("[suggest:17]¦primacy plan lab ", false)]
    [InlineData("plan¦lab", false)]
    [InlineData("--help", false)]
    public void Handles_OnlyLabCommands(string arguments, bool expected) =>
        Assert.Equal(expected, LabProgram.Handles(arguments.Split('¦')));

    [Theory]
    [InlineData("lab up --help")]
    [InlineData("lab")]
    [InlineData("lab promote x")]
    public async Task Lab_HasOutputAndExitCodeOfTheSecondProgram(string arguments) =>
        Assert.Equal(await CliRun.Of(arguments), await RunAsync(TestedProgram.Path, arguments));

    [Fact]
    public async Task Lab_SecondProgramIsMissing_PrintsCauseAndRemedy()
    {
        using var directory = new TemporaryDirectory();
        foreach (var file in Directory.EnumerateFiles(AppContext.BaseDirectory, "primacy.*"))
            File.Copy(file, directory[Path.GetFileName(file)]);
        foreach (var library in Directory.EnumerateFiles(AppContext.BaseDirectory, "*.dll"))
        {
            if (!Path.GetFileName(library).StartsWith("primacy", StringComparison.Ordinal))
                File.CreateSymbolicLink(directory[Path.GetFileName(library)], library);
        }

        var run = await RunAsync(directory["primacy"], "lab up");

        Assert.Equal((1, ""), (run.Exit, run.Out));
        Assert.Contains($"{directory["primacy-lab.dll"]} does not exist. Install", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task LostCommits_ToItsEnd_AlertsAndBringsEveryOrderBack()
    {
        var run = await RunAsync(TestedProgram.Path, "lab lost-commits");

        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Matches(
            @"(?s) ALERT .*3 transactions.*primacy recover .*lemon cake.*\] all\n.*\] y\n.*alert\s+is\s+resolved"
                + @".*now has:\s+ID.*ITEM\n( +\d+ +(Alice|Bob|Carol) [^\n]+\n){3}\n.* COMPLETE ",
            run.Out
        );
        var file = run.Out.Split('\n').Single(line => line.EndsWith("/report.html", StringComparison.Ordinal)).Trim();
        var report = await File.ReadAllTextAsync(file, Cancellation);
        File.Delete(file);
        Directory.Delete(Path.GetDirectoryName(file)!);
        Assert.Matches("(?is)^<!doctype html>.*lemon cake", report);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task LostCommits_WithACatchUp_LacksNoOrder()
    {
        var run = await RunAsync(TestedProgram.Path, "lab lost-commits --catch-up");

        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Matches(@"(?s)received ([3-9]|\d\d+) transactions.*Alice.*Bob.*Carol.*nothing to merge", run.Out);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task SplitBrain_ToItsEnd_StatesOneNumberOfOrders()
    {
        var run = await RunAsync(TestedProgram.Path, "lab split-brain");

        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Matches(@"(?s) FENCED .*lacks (0 orders|(\d+ orders?) .*primacy recover.*has the \2 back)", run.Out);
        Assert.DoesNotMatch(@"\d+ (client )?(transaction|row|commit)", run.Out);
    }

    /// <summary>The demonstration has its own service, which must end with it.</summary>
    [Theory]
    [InlineData(2, 130)]
    [InlineData(9, 137)]
    [Trait("Category", "Long")]
    public async Task SplitBrain_Signalled_EndsItsService(int signal, int exit)
    {
        var start = new ProcessStartInfo("env", ["--default-signal=INT", TestedProgram.Path, "lab", "split-brain"])
        {
            RedirectStandardOutput = true,
            Environment = { ["PGSSLMODE"] = "verify-full" },
        };
        using var demo = Process.Start(start)!;
        var output = "";
        while (!output.Contains(" healthy ", StringComparison.Ordinal))
            output += await demo.StandardOutput.ReadLineAsync(Cancellation) ?? throw new IOException(output);
        Assert.True(IsServiceRunning());

        _ = LibC.Kill(demo.Id, signal);
        await demo.WaitForExitAsync(Cancellation);

        Assert.Equal(exit, demo.ExitCode);
        await LabPolling.UntilAsync(() => Task.FromResult(!IsServiceRunning()));
        // Any command removes the servers of a killed lab.
        Assert.Equal(1, (await CliRun.Of($"lab status --name split-brain-{demo.Id}")).Exit);

        bool IsServiceRunning()
        {
            using var search = Process.Start(
                new ProcessStartInfo(
                    "sh",
                    ["-c", $"grep -qs 'split-brain-{demo.Id}-.*/primacy[.]yaml' /proc/[0-9]*/cmdline"]
                )
            )!;
            search.WaitForExit();
            return search.ExitCode == 0;
        }
    }

    static async Task<CliRun> RunAsync(string program, string arguments)
    {
        var result = await new Command(program)
            .WithArguments(arguments)
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(Cancellation);
        return new CliRun(result.ExitCode, result.StandardOutput, result.StandardError);
    }
}
