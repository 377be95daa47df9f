using System.Globalization;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Client programs of Debian's PostgreSQL packages, which the npm binaries do not contain.</summary>
internal static class DebianTools
{
    public const int Major = 15;

    public const string Missing = "needs pg_rewind and pg_basebackup of Debian's postgresql-15";

    const string Programs = "/usr/lib/postgresql/15/bin";

    /// <summary>Slow enough that the backup of a lab server is still running during the test.</summary>
    const string SlowestRate = "--max-rate=32k";

    static readonly string[] SettingsFiles =
    [
        "postgresql.conf",
        "postgresql.auto.conf",
        "pg_hba.conf",
        "upstream.conf",
    ];

    public static bool Exist =>
        File.Exists(Path.Combine(Programs, "pg_rewind")) && File.Exists(Path.Combine(Programs, "pg_basebackup"));

    /// <summary>Runs pg_rewind on a stopped instance.</summary>
    public static async Task RewindAsync(LabCluster lab, int number, int source)
    {
        var (target, origin) = (lab.Instances[number - 1], lab.Instances[source - 1]);
        var account = ServerAccount.Choose();
        // Before a checkpoint, the control file of the source contains the former timeline, and pg_rewind does nothing.
        await lab.ExecuteAsync(source, "CHECKPOINT", MonitoredCluster.Cancellation);
        // A killed postmaster may still be in the process table and would be considered running.
        File.Delete(Path.Combine(target.DataDirectory, "postmaster.pid"));
        // pg_rewind also replaces the settings.
        var settings = SettingsFiles
            .Select(name => Path.Combine(target.DataDirectory, name))
            .ToDictionary(path => path, File.ReadAllText);
        var rewind = await account
            .Command(
                Path.Combine(Programs, "pg_rewind"),
                [
                    $"--target-pgdata={target.DataDirectory}",
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"--source-server=host={origin.SocketDirectory} port={origin.RealPort} user=postgres"
                    ),
                    "--no-sync",
                ],
                lab.Directory
            )
            .ExecuteBufferedAsync(MonitoredCluster.Cancellation);
        Assert.True(rewind.ExitCode == 0, $"{rewind.StandardOutput}\n{rewind.StandardError}");
        Assert.Contains("rewinding from last common checkpoint", rewind.StandardError, StringComparison.Ordinal);
        foreach (var (path, content) in settings)
            account.WriteFile(path, content);
    }

    /// <summary>Starts a backup and returns when it copies files. Disposal cancels it.</summary>
    public static async Task<IAsyncDisposable> StartBaseBackupAsync(LabCluster lab, int number, string target)
    {
        const string Phase = "SELECT phase FROM pg_stat_progress_basebackup";
        var instance = lab.Instances[number - 1];
        var stop = new CancellationTokenSource();
        var backup = new Command(Path.Combine(Programs, "pg_basebackup"))
            .WithArguments([
                $"--dbname=host={instance.Host} port={instance.RealPort} user=replicator",
                $"--pgdata={target}",
                "--checkpoint=fast",
                SlowestRate,
            ])
            .WithEnvironmentVariables(new Dictionary<string, string?> { ["PGPASSWORD"] = lab.Password })
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(stop.Token);
        await LabPolling.UntilAsync(async () =>
        {
            Assert.False(backup.Task.IsCompleted, "the backup ended early");
            return await lab.QueryScalarAsync<string>(number, Phase, MonitoredCluster.Cancellation)
                is "streaming database files";
        });
        return new RunningBaseBackup(backup.Task, stop);
    }
}

/// <summary>A running base backup, which is cancelled on disposal.</summary>
internal sealed class RunningBaseBackup(Task backup, CancellationTokenSource stop) : IAsyncDisposable
{
    public async ValueTask DisposeAsync()
    {
        await stop.CancelAsync();
        await backup.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stop.Dispose();
    }
}
