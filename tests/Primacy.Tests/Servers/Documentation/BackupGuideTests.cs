using System.Text.RegularExpressions;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Documentation;

/// <summary>Types the commands of "Backup" in docs/server.md, while a failover's loss is open.</summary>
public sealed partial class BackupGuideTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <param name="missing">A command that removes what the backup lacks.</param>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData("true")]
    [InlineData("rm -r losses primacy.db*; find . -name '*.loss' -delete")]
    [InlineData("rm -r losses primacy.db*; find . -name '*.loss' -delete; find splits -maxdepth 3 -type f -delete")]
    public async Task Restore_OfTheServicesState_BringsTheLostRowsBack_AndKeepsTheirLossClosed(string missing)
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, "CREATE TABLE orders (id int PRIMARY KEY)", "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        var directory = Path.GetDirectoryName(service.ConfigFile)!;
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, "INSERT INTO orders SELECT generate_series(1, 20)");
        var last = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.PageShowsAsync("/api/v1/losses", "The export in");

        await BackUpAndRestoreAsync(missing);
        await service.PageShowsAsync("/api/v1/losses", "primacy recover orders");
        Expect(await RecoverAsync(), 0, "back on node-2");
        Assert.Equal("20", await servers.QueryAsync(2, "SELECT count(*)::text FROM orders"));

        Expect(await service.CommandAsync("dismiss", "--comment", "checked"), 0);
        await servers.RunAsync(2, "DROP SCHEMA primacy_merge CASCADE");
        await BackUpAndRestoreAsync("rm -r losses primacy.db*");
        Expect(await RecoverAsync(), 2, "has no open loss");

        Task<Cli.CliRun> RecoverAsync() =>
            new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password }).RecoverAsync([
                "orders",
                "--url",
                $"{service.Address}",
                "--token-file",
                $"{directory}/token",
                "--yes",
            ]);

        async Task BackUpAndRestoreAsync(string removal)
        {
            foreach (
                var command in Typed()
                    .Matches(ManualText.Section("server", "Backup"))
                    .Select(one => one.Groups[1].Value)
            )
            {
                if (command is "systemctl stop primacy")
                    await service.StopAsync();
                else if (command is "systemctl enable --now primacy")
                    await RunAsync($"cd state; {removal}");
                else
                    await RunAsync(InDirectory(command));
            }
            await service.RestartAsync();
            await Eventually.Holds(() => service.Primaries is ["node-2"], "the primary is known");
        }

        // The manual allows that a file changes under tar, and has it run again after any other report.
        async Task RunAsync(string command)
        {
            for (var left = command.Contains("tar -c", StringComparison.Ordinal) ? 5 : 0; ; left--)
            {
                var run = await new Command("sh")
                    .WithArguments(["-c", command])
                    .WithWorkingDirectory(directory)
                    .WithValidation(CommandResultValidation.None)
                    .ExecuteBufferedAsync(Cancellation);
                var reports = run.StandardError.Split('\n', StringSplitOptions.RemoveEmptyEntries);
                if (run.ExitCode <= 1 && reports.All(line => line.Contains("file changed", StringComparison.Ordinal)))
                    return;
                Assert.True(left > 0, $"{command}: {run.StandardError}");
            }
        }
    }

    static string InDirectory(string command) =>
        Absolute()
            .Replace(
                command,
                path =>
                    path.Value switch
                    {
                        "/root/" => "",
                        "-C /" => "-C .",
                        "etc/primacy" => "primacy.yaml token",
                        _ => "state",
                    }
            );

    [GeneratedRegex("^watcher# (.*)$", RegexOptions.Multiline)]
    private static partial Regex Typed();

    [GeneratedRegex("/root/|-C /|etc/primacy|/?var/lib/primacy")]
    private static partial Regex Absolute();
}
