using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>Real servers with probes that connect to them directly, not through the lab's proxy.</summary>
internal sealed class ProbeLab(LabCluster lab) : IAsyncDisposable
{
    readonly List<InstanceProbe> _probes = [];

    public LabCluster Lab => lab;

    public static async Task<ProbeLab> StartAsync(int? major = null, int instances = 1)
    {
        var options = new LabOptions
        {
            Name = $"probe-{Guid.NewGuid().ToString("N")[..12]}",
            Instances = instances,
            PostgresMajor = major,
        };
        return new(await LabCluster.StartAsync(options, null, TestContext.Current.CancellationToken));
    }

    public ConnectionSettings Settings(int number) =>
        ProbeExtensions.Settings(lab.Instances[number - 1].RealPort) with
        {
            User = LabCluster.MonitorRole,
            Password = lab.Password,
        };

    public InstanceProbe Probe(int number, TimeSpan? timeout = null) => Probe(Settings(number), timeout);

    public InstanceProbe Probe(ConnectionSettings settings, TimeSpan? timeout = null)
    {
        var probe = ProbeExtensions.Of(settings, timeout);
        _probes.Add(probe);
        return probe;
    }

    public Task RunAsync(int number, string sql) =>
        lab.ExecuteAsync(number, sql, TestContext.Current.CancellationToken);

    public async Task<string> QueryAsync(int number, string sql) =>
        await lab.QueryScalarAsync<string>(number, sql, TestContext.Current.CancellationToken) ?? "";

    /// <summary>Waits until a standby has replayed all WAL of the primary.</summary>
    public async Task CaughtUpAsync(int number)
    {
        var lsn = await QueryAsync(1, "SELECT pg_current_wal_lsn()::text");
        await Eventually.Holds(
            async () => await QueryAsync(number, $"SELECT (pg_last_wal_replay_lsn() >= '{lsn}')::text") is "true",
            "the standby has caught up"
        );
    }

    /// <summary>Copies a file into the data directory, where only the server's user may read it.</summary>
    public async Task InstallFileAsync(int number, string source)
    {
        var name = Path.GetFileName(source);
        var content = Convert.ToBase64String(
            await File.ReadAllBytesAsync(source, TestContext.Current.CancellationToken)
        );
        await RunAsync(number, $"COPY (SELECT '{content}') TO PROGRAM 'base64 -d >{name} && chmod 600 {name}'");
    }

    public async Task RestartAsync(int number)
    {
        await lab.StopAsync(number, TestContext.Current.CancellationToken);
        await lab.StartAsync(number, TestContext.Current.CancellationToken);
    }

    public async Task CrashAsync(int number)
    {
        await KillAsync(number);
        await lab.StartAsync(number, TestContext.Current.CancellationToken);
    }

    /// <summary>Kills a server and waits for the end of its postmaster, which would prevent a new start.</summary>
    public async Task KillAsync(int number)
    {
        var postmaster = await QueryAsync(number, "SELECT split_part(pg_read_file('postmaster.pid'), E'\\n', 1)");
        await lab.KillAsync(number, TestContext.Current.CancellationToken);
        await Eventually.Holds(() => !Directory.Exists($"/proc/{postmaster}"), "the killed postmaster is gone");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var probe in _probes)
            await probe.DisposeAsync();
        await lab.DisposeAsync();
    }
}
