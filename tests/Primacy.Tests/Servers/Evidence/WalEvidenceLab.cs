using System.Text.RegularExpressions;
using Npgsql;
using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Lab.Binaries;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>A lab of real servers with a reader of their WAL, bypassing the lab's proxy.</summary>
internal sealed partial class WalEvidenceLab(LabCluster lab, WalEvidenceReader examiner) : IAsyncDisposable
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public LabCluster Lab => lab;

    public WalEvidenceReader Examiner => examiner;

    public static async Task<WalEvidenceLab> StartAsync(
        int? major = null,
        int instances = 2,
        int? segmentMebibytes = null,
        PostgresBinaries? binaries = null
    )
    {
        var options = new LabOptions
        {
            Name = $"wal-{Guid.NewGuid().ToString("N")[..12]}",
            Instances = instances,
            PostgresMajor = major,
            Binaries = binaries,
            WalSegmentMebibytes = segmentMebibytes,
        };
        var lab = await LabCluster.StartAsync(options, null, Cancellation);
        // Tests that choose a size are about reading across segments, which a checkpoint would remove.
        if (segmentMebibytes is not null)
            await lab.KeepWalAsync();
        await lab.ExecuteAsync(
            1,
            $"ALTER ROLE {LabCluster.MonitorRole} REPLICATION; CREATE TABLE t (x int)",
            Cancellation
        );
        return new(lab, ExaminerOf(lab));
    }

    public static WalEvidenceReader ExaminerOf(LabCluster lab, TimeProvider? time = null) =>
        new(
            lab.Instances.ToDictionary(instance => Id(instance.Number), instance => Settings(lab, instance.Number)),
            time ?? TimeProvider.System
        );

    public static ConnectionSettings Settings(LabCluster lab, int number) =>
        ProbeExtensions.Settings(lab.Instances[number - 1].RealPort) with
        {
            User = LabCluster.MonitorRole,
            Password = lab.Password,
        };

    public static InstanceId Id(int number) => new(LabInstance.NameOf(number));

    public Task<WalComparison> CompareAsync(int one, int other, Lsn? presumed = null, WalComparison? earlier = null) =>
        examiner.CompareAsync(new EvidenceRequest.CompareWal(Id(one), Id(other), presumed), earlier, Cancellation);

    public async Task<TimelineHistory> ReadHistoryAsync(int number)
    {
        var history = await examiner.ReadHistoryAsync(Id(number), Cancellation);
        return Assert.IsType<TimelineHistory>(history);
    }

    /// <summary>Runs each statement in its own transaction.</summary>
    public async Task RunAsync(int number, params string[] statements)
    {
        await using var session = await ConnectAsync(number);
        foreach (var statement in statements)
            await RunAsync(session, statement);
    }

    public static async Task RunAsync(NpgsqlConnection session, string statement)
    {
        await using var command = new NpgsqlCommand(statement, session);
        await command.ExecuteNonQueryAsync(Cancellation);
    }

    /// <summary>Has the server log the WAL that is requested.</summary>
    public async Task LogRequestsAsync(int number)
    {
        await RunAsync(number, "ALTER SYSTEM SET log_replication_commands = on", "SELECT pg_reload_conf()");
        await Primacy.Tests.Lab.LabPolling.UntilAsync(async () =>
            await QueryAsync(number, "SHOW log_replication_commands") == "on"
        );
    }

    /// <summary>Returns the start positions of the requested WAL.</summary>
    public async Task<List<Lsn>> RequestsAsync(int number)
    {
        var log = await File.ReadAllTextAsync(lab.Instances[number - 1].LogFile, Cancellation);
        return [.. Request().Matches(log).Select(request => Lsn.Parse(request.Groups[1].Value))];
    }

    [GeneratedRegex("command: START_REPLICATION PHYSICAL ([0-9A-F/]+) TIMELINE")]
    private static partial Regex Request();

    public async Task<string> QueryAsync(int number, string sql) =>
        await lab.QueryScalarAsync<string>(number, sql, Cancellation) ?? "";

    public async Task<NpgsqlConnection> ConnectAsync(int number, string database = "postgres")
    {
        var instance = lab.Instances[number - 1];
        var connection = new NpgsqlConnection(
            $"Host={instance.SocketDirectory};Port={instance.RealPort};Username=postgres;Database={database};Pooling=false"
        );
        await connection.OpenAsync(Cancellation);
        return connection;
    }

    /// <summary>Waits until the standbys have replayed everything that the primary has written.</summary>
    public async Task CatchUpAsync(int primary, params int[] standbys)
    {
        // This is the end of a record. After a switch of segments, the position of the next record is a different one.
        var written = await QueryAsync(primary, "SELECT pg_logical_emit_message(false, 'test', '')::text");
        foreach (var standby in standbys)
            await Primacy.Tests.Lab.LabPolling.UntilAsync(async () =>
                await QueryAsync(standby, $"SELECT (pg_last_wal_replay_lsn() >= '{written}')::text") == "true"
            );
    }

    /// <summary>Promotes standbys while the old primary continues.</summary>
    public async Task SplitAsync(params int[] promoted)
    {
        // All standbys first, so that twin promotions fork at the same position.
        await CatchUpAsync(1, promoted);
        foreach (var number in promoted)
            await lab.PartitionAsync(number, Cancellation);
        foreach (var number in promoted)
            await lab.PromoteAsync(number, Cancellation);
    }

    public async Task<Lsn> ForkByHistoryAsync(int number)
    {
        var history = await QueryAsync(
            number,
            "SELECT pg_read_file('pg_wal/' || max(name)) FROM pg_ls_waldir() WHERE name LIKE '%.history'"
        );
        return Lsn.Parse(history.Trim().Split('\n')[^1].Split('\t')[1]);
    }

    public async ValueTask DisposeAsync()
    {
        await lab.DisposeAsync();
    }
}
