using System.Runtime.InteropServices;
using Primacy.Lab.Servers;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Saving.CatchUp.CatchUpLab;

namespace Primacy.Tests.Saving.CatchUp;

public sealed class ContinuousRecordingTests
{
    [Fact]
    public async Task CatchUp_WhileTheDiskHoldsUpWalThatHasArrived_WaitsForThatWal()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.DetachAsync(2);
        await lab.UntilReceivedAsync();
        // A finished segment is noted in the manifest. Writing to a pipe blocks, and so delays the next segment.
        var pipe = $"{FindRecording(lab)}/manifest.copy.json.new";
        await Eventually.Holds(
            async () => (await ExternalProgram.Command("mkfifo", [pipe]).ExecuteAsync(Cancellation)).IsSuccess,
            "the service has no file of that name"
        );
        await lab.WriteAsync(1, before: "PERFORM pg_switch_wal(), pg_sleep(0.1);");
        // The server sends the WAL, and drops the service after two seconds without a report.
        await lab.UntilAsync(
            1,
            "SELECT count(*) = 0 FROM pg_stat_replication WHERE write_lsn < pg_current_wal_flush_lsn()"
        );
        await lab.Servers.KillAsync(1, Cancellation);
        var hook = lab.StartHook();
        await lab.UntilApiHasAsync("audit", "catch-up.transfer");

        await ExternalProgram.Command("timeout", ["60", "cat", pipe]).ExecuteAsync(Cancellation);

        await AssertHookAsync(0, "received", hook);
        Assert.Equal(lab.Orders, await lab.PromoteAsync());
    }

    [Fact]
    public async Task Recording_AfterThePrimaryHasGotAnotherAddress_ConnectsThere_AndLosesNothing()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.DetachAsync(2);
        await lab.WriteAsync(5);
        await lab.UntilRecordedAsync();
        var (file, host) = (lab.Files["primacy.yaml"], lab.Servers.Instances[0].Host);
        var settings = await File.ReadAllTextAsync(file, Cancellation);
        settings = settings.Replace($"node-1, host: {host}", "node-1, host: localhost", StringComparison.Ordinal);
        await File.WriteAllTextAsync(file, settings, Cancellation);

        lab.Service.Signal(PosixSignal.SIGHUP);
        await lab.UntilApiHasAsync("clusters/orders", "localhost");
        await lab.Host.SqlAsync(1, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication");

        await lab.WriteAsync(5);
        await lab.CrashAsync();
        Assert.Single(Directory.GetDirectories(lab.Files["state/splits/orders"]));
        await lab.AssertHookAsync(0, "received");
        Assert.Equal(11, await lab.PromoteAsync());
    }

    [Fact]
    public async Task Recording_WhoseEndCannotBeWritten_YieldsItsRowsOnceTheDiskWorks()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 16);
        lab.Service.Kill();
        Directory.Delete(lab.Files["state"], recursive: true);
        Directory.CreateDirectory(lab.Files["state"]);
        await File.AppendAllTextAsync(lab.Files["primacy.yaml"], "\nsplits: { exportRows: true }\n", Cancellation);
        await lab.StartServiceAsync();
        await lab.DetachAsync(2);
        await lab.WriteAsync(5);
        await lab.CrashAsync();
        var obstacle = $"{FindRecording(lab)}/manifest.json.new";
        await Eventually.Holds(TryBlock, "the manifest cannot be written");
        await lab.Servers.PromoteAsync(2, Cancellation);
        await lab.UntilApiHasAsync("losses", "Its rows were not decoded");

        Directory.Delete(obstacle);

        await lab.UntilApiHasAsync("losses", "has 5 transactions");
        var terminal = new Terminal(
            new() { ["XDG_STATE_HOME"] = lab.Files.Path, ["PGPASSWORD"] = lab.Servers.Password }
        );
        await terminal.RecoverAsync(["orders", "--url", lab.Url, "--token-file", lab.Files["admin"], "--yes"]);
        Assert.Equal(lab.Orders, await lab.CountAsync(2));

        // The service has a file of that name while it writes.
        bool TryBlock()
        {
            try
            {
                return Directory.CreateDirectory(obstacle).Exists;
            }
            catch (IOException)
            {
                return false;
            }
        }
    }

    static string FindRecording(CatchUpLab lab) =>
        Assert.Single(Directory.GetDirectories(lab.Files["state/splits/orders"]));
}
