using System.Globalization;
using CliWrap;
using CliWrap.Buffered;
using Npgsql;
using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Saving.Copies;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>A backup from before the fork that replays a recorded branch: see docs/reference/recover.md.</summary>
internal sealed class RestoredCopy : IAsyncDisposable
{
    const string Programs = "/usr/lib/postgresql/15/bin";

    const string Port = "5499";

    readonly ServerAccount _account = ServerAccount.Choose();
    readonly LabCluster _lab;
    readonly string _data;
    readonly string _branch;

    RestoredCopy(LabCluster lab)
    {
        _lab = lab;
        (_data, _branch) = (Path.Combine(lab.Directory, "copy"), Path.Combine(lab.Directory, "branch"));
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Takes a base backup, which has to be older than the fork.</summary>
    public static async Task<RestoredCopy> TakeAsync(LabCluster lab, int number)
    {
        var copy = new RestoredCopy(lab);
        var instance = lab.Instances[number - 1];
        copy._account.CreateDirectory(copy._data);
        await copy.RunAsync(
            "pg_basebackup",
            string.Create(
                CultureInfo.InvariantCulture,
                $"--dbname=host={instance.Host} port={instance.RealPort} user=replicator"
            ),
            $"--pgdata={copy._data}",
            "--checkpoint=fast"
        );
        return copy;
    }

    /// <summary>Replays a recorded branch, and waits for the promotion.</summary>
    public async Task ReplayAsync(string kept, string timeline)
    {
        _account.CreateDirectory(_branch);
        foreach (var file in Directory.GetFiles(kept, "0000*"))
        {
            var name = SegmentFile
                .PlainName(file)
                .Replace(WalSegmentWriter.PartialSuffix, "", StringComparison.Ordinal);
            await File.WriteAllBytesAsync(Path.Combine(_branch, name), SegmentFileTests.Read(file), Cancellation);
            _account.TakeOwnership(Path.Combine(_branch, name));
        }
        _account.WriteFile(
            Path.Combine(_data, "postgresql.auto.conf"),
            $"""
            restore_command = 'cp {_branch}/%f "%p"'
            recovery_target_timeline = '{timeline}'
            recovery_target_action = 'promote'
            archive_mode = off
            primary_conninfo = ''
            port = {Port}
            listen_addresses = ''
            unix_socket_directories = '{_branch}'

            """
        );
        _account.WriteFile(Path.Combine(_data, "recovery.signal"), "");
        await RunAsync("pg_ctl", "start", $"--pgdata={_data}", "--wait", $"--log={_data}/log");
        await LabPolling.UntilAsync(async () => await QueryAsync("SELECT (NOT pg_is_in_recovery())::text") == "true");
    }

    public async Task<string?> QueryAsync(string sql)
    {
        await using var connection = new NpgsqlConnection(
            $"Host={_branch};Port={Port};Username=postgres;Database=postgres;Pooling=false"
        );
        await connection.OpenAsync(Cancellation);
        await using var command = new NpgsqlCommand(sql, connection);
        return (string?)await command.ExecuteScalarAsync(Cancellation);
    }

    /// <summary>Stops the server; the lab deletes the directories.</summary>
    public async ValueTask DisposeAsync() =>
        await _account
            .Command(
                Path.Combine(Programs, "pg_ctl"),
                ["stop", $"--pgdata={_data}", "--mode=immediate"],
                _lab.Directory
            )
            .ExecuteBufferedAsync(CancellationToken.None);

    async Task RunAsync(string program, params string[] arguments)
    {
        var result = await _account
            .Command(Path.Combine(Programs, program), arguments, _lab.Directory)
            .WithEnvironmentVariables(
                new Dictionary<string, string?> { ["PGPASSWORD"] = _lab.Password, ["LC_ALL"] = "C" }
            )
            .ExecuteBufferedAsync(Cancellation);
        Assert.True(result.ExitCode == 0, $"{result.StandardOutput}\n{result.StandardError}");
    }
}

/// <summary>Runs PostgreSQL's pg_waldump, if it is installed.</summary>
internal static class WalDump
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public const int Major = 15;

    public const string Missing = "needs pg_waldump of Debian's postgresql-15";

    const string Program = "/usr/lib/postgresql/15/bin/pg_waldump";

    public static bool Exists => File.Exists(Program);

    /// <summary>Returns the records as text, up to the end of WAL.</summary>
    public static async Task<IReadOnlyList<string>> ReadAsync(string directory)
    {
        using var readable = new TemporaryDirectory();
        foreach (var file in Directory.GetFiles(directory, "0000*").Where(one => Path.GetExtension(one) != ".new"))
        {
            var name = SegmentFile
                .PlainName(file)
                .Replace(WalSegmentWriter.PartialSuffix, "", StringComparison.Ordinal);
            await File.WriteAllBytesAsync(readable[name], SegmentFileTests.Read(file), Cancellation);
        }
        var segments = Directory.GetFiles(readable.Path).Order().ToArray();
        var result = await new Command(Program)
            .WithArguments([segments[0], Path.GetFileName(segments[^1])])
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(Cancellation);
        Assert.Contains("error in WAL record at", result.StandardError, StringComparison.Ordinal);
        return result.StandardOutput.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
