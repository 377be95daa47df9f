using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab.Binaries;

namespace Primacy.Lab.Servers;

/// <summary>Creates, starts and stops the PostgreSQL server of an instance.</summary>
internal sealed class PostgresServer(
    LabInstance instance,
    PostgresBinaries binaries,
    ServerAccount account,
    IReadOnlyList<string> entrance,
    TimeProvider time
)
{
    const int StartTimeoutSeconds = 60;
    const int LogLinesShown = 12;

    /// <summary>
    /// Longer than wal_sender_timeout: a fast shutdown waits for standbys to receive all WAL, and for a standby that
    /// does not respond until that timeout.
    /// </summary>
    static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(90);

    /// <summary>
    /// Lets tests share the results of initdb. It gets a key for the options, the call of initdb, and the directory.
    /// </summary>
    public static Func<string, Func<string, Task>, string, Task>? Initializer { get; set; }

    public LabInstance Instance => instance;

    public ServerProcesses Processes { get; } = new(instance.DataDirectory, time);

    public Task InitializeAsync(int? walSegmentMebibytes, CancellationToken cancellationToken)
    {
        string[] options = ["-U", "postgres", "-A", "trust", "--encoding=UTF8", "--locale=C", "--data-checksums"];
        if (walSegmentMebibytes is { } size)
            options = [.. options, $"--wal-segsize={size}"];
        return Initializer is { } shared
            ? shared(
                $"{binaries.Directory} {walSegmentMebibytes}",
                template => RunAsync(template, CancellationToken.None),
                instance.DataDirectory
            )
            : RunAsync(instance.DataDirectory, cancellationToken);

        async Task RunAsync(string directory, CancellationToken cancellation)
        {
            var result = await Run("initdb", ["-D", directory, "--no-sync", .. options], [])
                .ExecuteBufferedAsync(cancellation);
            if (result.ExitCode != 0)
                throw new LabException($"initdb failed for {instance.Name}: {result.StandardError.Trim()}");
        }
    }

    /// <summary>Starts the server and waits until it accepts connections.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        // Other processes can work in the directory, such as the 'postgres -C' of a readiness check.
        if (Processes.Postmaster is null)
            RemoveStaleLocks();
        string[] paths = ["-D", instance.DataDirectory, "-l", instance.LogFile];
        var result = await Run("pg_ctl", ["start", "-s", "-w", "-t", $"{StartTimeoutSeconds}", .. paths], entrance)
            .ExecuteBufferedAsync(cancellationToken);
        if (result.ExitCode == 0)
            return;
        var log = LogTail.Read(instance.LogFile, LogLinesShown);
        throw new LabException(
            $"{instance.Name} did not start: {result.StandardError.Trim()}\nLast lines of {instance.LogFile}:\n{log}"
        )
        {
            IsPortTaken = log.Contains("Address already in use", StringComparison.Ordinal),
        };
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        if (!await Processes.StopAsync(StopTimeout, cancellationToken))
            throw new LabException(
                $"{instance.Name} did not stop within {StopTimeout.TotalSeconds:0} s. "
                    + $"Kill it with: primacy lab kill {instance.Number}"
            );
    }

    /// <summary>Ends the server and deletes its data.</summary>
    public async Task ClearAsync(CancellationToken cancellationToken)
    {
        await Processes.DiscardAsync(cancellationToken);
        // The directory may be left over from an attempt that was killed.
        if (Directory.Exists(instance.DataDirectory))
            Directory.Delete(instance.DataDirectory, recursive: true);
    }

    /// <summary>
    /// A killed postmaster may remain in the process table as a zombie, which would prevent the next start.
    /// </summary>
    void RemoveStaleLocks()
    {
        File.Delete(Path.Combine(instance.DataDirectory, "postmaster.pid"));
        File.Delete(Path.Combine(instance.SocketDirectory, $".s.PGSQL.{instance.RealPort}.lock"));
    }

    Command Run(string program, IReadOnlyList<string> arguments, IReadOnlyList<string> from) =>
        account.Command(
            Path.Combine(binaries.Directory, program),
            arguments,
            Path.GetDirectoryName(instance.DataDirectory)!,
            from
        );
}

/// <summary>Reads the last lines of a log, indented for an error message.</summary>
internal static class LogTail
{
    public static string Read(string path, int lines)
    {
        try
        {
            return string.Join('\n', File.ReadLines(path).TakeLast(lines).Select(line => $"  {line}"));
        }
        catch (IOException unreadable)
        {
            return $"  ({unreadable.Message})";
        }
    }
}

/// <summary>
/// The configuration files of a lab's server, written whenever its data directory is created or copied.
/// </summary>
internal static class ServerConfiguration
{
    public const string ReplicationRole = "replicator";

    const string UpstreamFile = "upstream.conf";

    /// <summary>
    /// No password over the Unix socket, which only the lab's owner can access. Passwords over TCP, as in production.
    /// </summary>
    const string Access = """
        local all all trust
        host all all samenet scram-sha-256
        host replication all samenet scram-sha-256

        """;

    /// <summary>Writes all files, without an upstream.</summary>
    public static void Write(LabInstance instance, ServerAccount account)
    {
        account.WriteFile(Path.Combine(instance.DataDirectory, "postgresql.conf"), Settings(instance));
        account.WriteFile(Path.Combine(instance.DataDirectory, "postgresql.auto.conf"), "");
        account.WriteFile(Path.Combine(instance.DataDirectory, "pg_hba.conf"), Access);
        ClearUpstream(instance, account);
    }

    public static void ClearUpstream(LabInstance instance, ServerAccount account) =>
        account.WriteFile(Path.Combine(instance.DataDirectory, UpstreamFile), "");

    /// <summary>Sets the upstream of a standby. A running server applies it with the next reload.</summary>
    public static void PointTo(LabInstance standby, string host, int port, string password, ServerAccount account) =>
        account.WriteFile(
            Path.Combine(standby.DataDirectory, UpstreamFile),
            $"primary_conninfo = 'host={host} port={port} user={ReplicationRole} password={password} "
                + "sslmode=disable gssencmode=disable'\n"
        );

    /// <summary>See https://www.postgresql.org/docs/current/runtime-config-replication.html.</summary>
    public static void MakeStandby(LabInstance instance, ServerAccount account) =>
        account.WriteFile(Path.Combine(instance.DataDirectory, "standby.signal"), "");

    /// <summary>
    /// PostgreSQL's defaults, except for less memory, no fsync and a standby that connects again at once, so that many
    /// labs can share a machine. Dynamic shared memory is in the data directory, so that a killed server leaves none
    /// behind.
    /// </summary>
    static string Settings(LabInstance instance) =>
        $"""
            listen_addresses = '{instance.Host}'
            port = {instance.RealPort}
            unix_socket_directories = '{instance.SocketDirectory}'
            cluster_name = '{instance.Name}'
            password_encryption = 'scram-sha-256'
            shared_buffers = 16MB
            dynamic_shared_memory_type = mmap
            huge_pages = off
            jit = off
            fsync = off
            wal_retrieve_retry_interval = 100ms
            include = '{UpstreamFile}'
            log_line_prefix = '%m [%p] '
            log_timezone = 'UTC'
            timezone = 'UTC'
            lc_messages = 'C'

            """;
}
