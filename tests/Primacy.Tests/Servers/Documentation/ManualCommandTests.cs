using System.Diagnostics;
using System.Text.RegularExpressions;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Documentation;

/// <summary>Runs the commands of the manual against a service that monitors a real split brain.</summary>
public sealed partial class ManualCommandTests(ServiceLab fixture) : IClassFixture<ServiceLab>
{
    /// <summary>Commands that ask a service.</summary>
    static readonly HashSet<string> ServiceCommands =
    [
        "status",
        "top",
        "explain",
        "incidents",
        "plan",
        "ack",
        "silence",
        "maintenance",
    ];

    /// <summary>
    /// Options that need a plan, a fence, automation or an unreachable server. The tests of repairs set those up.
    /// </summary>
    static readonly HashSet<string> RepairOptions =
    [
        "--execute",
        "--veto",
        "--rearm",
        "--reopen",
        "--close",
        "--stop",
        "--withdraw",
    ];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Commands_OfTheManual_SucceedDuringASplit()
    {
        await using var receiver = await RecordingReceiver.Start();
        using var directory = new TemporaryDirectory();
        await fixture.ConfigureAsync(directory, receiver);
        using var watcher = TestService.StartProgram(fixture.Lab.Password, "--config", directory["primacy.yaml"]);
        await watcher.ReadyAsync();
        await fixture.Lab.PromoteAsync(2, Cancellation);
        await Eventually.Holds(() => receiver.Received.Count > 0, "the split is notified");
        var silence = "";

        foreach (var documented in ManualText.Pages.Keys.Order(StringComparer.Ordinal).SelectMany(ManualText.Commands))
        {
            var isCheck = documented is ["check", "host=db1,db2,db3 user=primacy"];
            if (!isCheck && (!ServiceCommands.Contains(documented[0]) || RepairOptions.Overlaps(documented)))
                continue;
            string[] arguments =
            [
                .. documented.Select(Actual),
                .. isCheck ? [] : new[] { "--url", $"{watcher.Address}", "--token-file", directory["token"] },
            ];

            var (exit, output) = await RunAsync(arguments);

            // "check" reports the split, and "plan" reports that repairs are blocked.
            Assert.True(
                isCheck ? exit == 2 : exit == 0 || (documented[0] == "plan" && exit == 2),
                $"primacy {string.Join(' ', arguments)} ended with {exit}:\n{output}"
            );
            if (Id().Match(output) is { Success: true } id)
                silence = id.Value;
        }

        await fixture.Lab.RejoinAsync(2, 1, Cancellation);

        string Actual(string argument) =>
            argument switch
            {
                "CLUSTER" or "NAMESPACE.CLUSTER" => "orders",
                "ID" => silence,
                "-15m" => "-0s",
                "db2" => $"127.0.0.1:{fixture.Lab.Instances[1].Port}",
                "host=db1,db2,db3 user=primacy" => fixture.Lab.Conninfo(),
                _ => argument,
            };
    }

    async Task<(int Exit, string Output)> RunAsync(string[] arguments)
    {
        var start = new ProcessStartInfo(TestedProgram.Path, arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["PGPASSWORD"] = fixture.Lab.Password },
        };
        using var process = Process.Start(start)!;
        var error = process.StandardError.ReadToEndAsync(Cancellation);
        var output = await process.StandardOutput.ReadToEndAsync(Cancellation);
        await process.WaitForExitAsync(Cancellation);
        return (process.ExitCode, output + await error);
    }

    [GeneratedRegex("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")]
    private static partial Regex Id();
}
