using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>The server on this host that is made a standby, as its files describe it.</summary>
internal sealed partial class LocalServer(string dataDirectory, string programs, EquatableArray<string> options)
{
    public const string Repmgrd = "repmgrd";

    const string ConfigFileName = "postgresql.conf";

    public string DataDirectory { get; } = dataDirectory;

    /// <summary>PostgreSQL's programs of the server's version.</summary>
    public PostgresPrograms Programs { get; } = new(programs, dataDirectory);

    /// <summary>
    /// Command-line options of the server besides its data directory, such as the path of a configuration file outside
    /// of it.
    /// </summary>
    public EquatableArray<string> Options { get; } = options;

    /// <summary>Whether it was started with the directory of its configuration, as by Pacemaker on Debian.</summary>
    public bool HasConfigDirectory => Options.Contains("-D");

    /// <summary>The options that set a parameter by its name. Single-user mode does not accept all others.</summary>
    public IEnumerable<string> Settings =>
        Options.Where((word, at) => word is ['-', 'c' or '-', ..] || (at > 0 && Options[at - 1] is "-c"));

    public string WalDirectory => Path.Combine(DataDirectory, "pg_wal");

    public int Major => int.Parse(ReadVersion(DataDirectory), CultureInfo.InvariantCulture);

    /// <summary>
    /// The lines of the lock file: process, directory, time, port, socket, address, memory and state.
    /// </summary>
    public string[] LockFile => ReadLines(LockPath);

    string LockPath => Path.Combine(DataDirectory, "postmaster.pid");

    /// <summary>Whether a <see cref="LinkedProcess"/> or a server in single-user mode holds the lock file.</summary>
    public bool IsLockedBySingleUser =>
        LockFile[0] is ['-', .. var id] && new FileInfo($"/proc/{id}/cwd").LinkTarget == DataDirectory;

    public bool IsRunning => FindProcess() is not null;

    /// <summary>Whether the server is the first process of a container, which ends with it.</summary>
    public bool IsContainerProcess => FindProcess() is "1";

    /// <summary>Whether the data is a new or rewound copy that has not been started yet.</summary>
    public bool IsNewCopy => File.Exists(Path.Combine(DataDirectory, "backup_label"));

    /// <summary>
    /// Returns the directories in which processes of PostgreSQL work. Sessions may outlive a killed postmaster.
    /// </summary>
    public static IEnumerable<string> ListUsedDirectories() =>
        Directory
            .EnumerateDirectories("/proc")
            .Where(IsPostgres)
            .Select(process => new FileInfo($"{process}/cwd").LinkTarget)
            .OfType<string>();

    /// <summary>Returns where the server last ran, according to its options and to the lock file of a crash.</summary>
    public List<string> ListStartDirectories()
    {
        var named = ReadLastCommand(DataDirectory).SkipWhile(word => word != "-D").ElementAtOrDefault(1);
        string?[] directories = [named, LockFile.ElementAtOrDefault(1)];
        return [.. directories.OfType<string>().Where(path => Path.IsPathRooted(path))];
    }

    /// <summary>Returns whether a lock file is that of a server which accepts connections.</summary>
    public static bool IsReady(string lockFile) => IsReady(ReadLines(lockFile));

    /// <inheritdoc cref="IsReady(string)"/>
    public static bool IsReady(string[] lockFile) => lockFile is [.., "ready", ""];

    /// <exception cref="RejoinException">This process runs as root, whose files the server could not use.</exception>
    public static void RefuseRoot()
    {
        if (Environment.IsPrivilegedProcess)
            throw new RejoinException("run it as the owner of the data directory, such as postgres, and not as root");
    }

    /// <summary>Waits until no server works in the directory. A start that is refused takes a moment, too.</summary>
    public async Task<bool> IsUnusedAsync(TimeProvider time, CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        while (ListUsedDirectories().Contains(DataDirectory) || IsRunning || IsLockedBySingleUser)
        {
            if (time.GetElapsedTime(started) > ServerStop.ProcessTimeout)
                return false;
            await Task.Delay(TimeSpan.FromMilliseconds(50), time, cancellation);
        }
        return true;
    }

    /// <summary>Deletes the lock file of a crashed server, whose process ID may be another's by now.</summary>
    /// <exception cref="RejoinException">The data directory is in use.</exception>
    public async Task RemoveStaleLockAsync(TimeProvider time, CancellationToken cancellation)
    {
        if (!await IsUnusedAsync(time, cancellation))
            throw new RejoinException(
                $"processes of the server still run after it was stopped: 'fuser -v {DataDirectory}' lists them. "
                    + "End them, and run this command again"
            );
        File.Delete(LockPath);
    }

    /// <summary>Returns the HA manager that the server is set up for, if that runs on this host; else null.</summary>
    public async Task<string?> FindManagerAsync(CancellationToken cancellation)
    {
        var names = Directory.GetDirectories("/proc").Select(process => ReadText($"{process}/comm").Trim()).ToHashSet();
        if (names.Contains("patroni") && File.Exists(Path.Combine(DataDirectory, "patroni.dynamic.json")))
            return "Patroni";
        if (!names.Contains(Repmgrd))
            return null;
        var libraries = await ReadSettingAsync("shared_preload_libraries", cancellation);
        return libraries.Contains("repmgr", StringComparison.Ordinal) ? Repmgrd : null;
    }

    /// <summary>Returns the file or setting that keeps the server in the past on purpose; else null.</summary>
    public async Task<string?> FindReplayLimitAsync(CancellationToken cancellation)
    {
        if (File.Exists(Path.Combine(DataDirectory, StandbyConfiguration.RecoveryFile)))
            return StandbyConfiguration.RecoveryFile;
        string[] names = ["recovery_min_apply_delay", .. StandbyConfiguration.RecoveryTargets];
        var values = await Task.WhenAll(names.Select(name => ReadSettingAsync(name, cancellation)));
        return names.Where((_, at) => values[at] is not ("" or "0")).FirstOrDefault();
    }

    /// <summary>Returns the directory that PostgreSQL would use: data_directory overrides its option -D.</summary>
    public async Task<string> ReadConfiguredDirectoryAsync(CancellationToken cancellation) =>
        RejoinDirectories.ResolveLinks(await ReadSettingAsync("data_directory", cancellation));

    /// <summary>Whether a process of this host belongs to the server.</summary>
    public bool IsOwnProcess(int id) => FindProcess() is { } server && ParentOf($"/proc/{id}") == server;

    /// <summary>Returns the processes of the server with their titles, such as "startup recovering FILE".</summary>
    public (string Process, string Title)[] ListProcesses() =>
        FindProcess() is { } server
            ?
            [
                .. Directory
                    .EnumerateDirectories("/proc")
                    .Where(process => ParentOf(process) == server)
                    .Select(process => (process, ReadText($"{process}/cmdline").Split(": ")[^1].Trim('\0', ' '))),
            ]
            : [];

    /// <summary>Returns the systemd unit that runs the server; null if there is none.</summary>
    public string? FindUnit() => FindProcess() is { } server ? FindUnit(ReadText($"/proc/{server}/cgroup")) : null;

    /// <summary>Returns the unit of a database server in the content of a file <c>/proc/PID/cgroup</c>.</summary>
    public static string? FindUnit(string groups) => Unit().Match(groups) is { Success: true } unit ? unit.Value : null;

    /// <summary>
    /// Returns the process ID of the running server. After a crash, the ID in its file may be that of another process.
    /// </summary>
    string? FindProcess()
    {
        var id = LockFile[0];
        if (!IsPostgres($"/proc/{id}"))
            return null;
        // A server works in its data directory. If that cannot be read, the process may be the server.
        return new FileInfo($"/proc/{id}/cwd").LinkTarget is { } directory && directory != DataDirectory ? null : id;
    }

    /// <summary>A killed process stays in the table, in the state Z, until its parent has noticed that.</summary>
    static bool IsPostgres(string process) =>
        ReadText($"{process}/stat").Split(' ') is [_, "(postgres)" or "(postmaster)", not "Z", ..];

    /// <summary>Returns the fourth field of a process. The name before it may contain spaces.</summary>
    static string? ParentOf(string process) =>
        ReadText($"{process}/stat").Split(") ")[^1].Split(' ') is [_, var parent, ..] ? parent : null;

    /// <summary>Returns the content of a file that may disappear at any time; empty if it does not exist.</summary>
    static string ReadText(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException || IsProcessGone(e, path))
        {
            return "";
        }
    }

    static string[] ReadLines(string path) => ReadText(path).Split('\n', StringSplitOptions.TrimEntries);

    static bool IsProcessGone(Exception e, string path) =>
        e is IOException or UnauthorizedAccessException && path.StartsWith("/proc/", StringComparison.Ordinal);

    /// <param name="programs">The directory of PostgreSQL's programs; null to find it.</param>
    /// <param name="configFile">The configuration file; null for that of the last start.</param>
    /// <exception cref="RejoinException">It is not a data directory, or the programs are missing.</exception>
    public static LocalServer Open(string dataDirectory, string? programs, string? configFile)
    {
        var version = ReadVersion(dataDirectory);
        var words = ReadLastCommand(dataDirectory);
        string?[] candidates =
        [
            programs,
            words is [var program, ..] ? Path.GetDirectoryName(program) : null,
            $"/usr/lib/postgresql/{version}/bin",
            $"/usr/pgsql-{version}/bin",
            .. (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':'),
        ];
        var found =
            candidates.FirstOrDefault(one => one is not null && File.Exists(Path.Combine(one, "pg_controldata")))
            ?? throw new RejoinException(
                $"pg_controldata of PostgreSQL {version} was not found: give the directory of the programs with --bin"
            );
        return new LocalServer(
            dataDirectory,
            Path.GetFullPath(found),
            configFile is null
                ? [.. ToOptions([.. words.Skip(1)])]
                : ["-c", $"config_file={Path.GetFullPath(configFile)}"]
        );
    }

    /// <exception cref="RejoinException">It is not a data directory.</exception>
    public static string ReadVersion(string dataDirectory) =>
        ReadText(Path.Combine(dataDirectory, "PG_VERSION")).Trim() is [_, ..] version && version.All(char.IsAsciiDigit)
            ? version
            : throw new RejoinException($"{dataDirectory} is not the data directory of a PostgreSQL server");

    /// <summary>Returns the values that pg_controldata prints.</summary>
    /// <param name="directory">The directory with the control file; null for the data directory.</param>
    public async Task<ControlData> ReadControlDataAsync(CancellationToken cancellation, string? directory = null)
    {
        var result = await Programs.RunAsync("pg_controldata", ["-D", directory ?? DataDirectory], cancellation);
        return ControlData.Parse(result.Check().Output);
    }

    public Task ReloadAsync(CancellationToken cancellation) =>
        Programs.RunAsync("pg_ctl", ["reload", "-D", DataDirectory], cancellation);

    /// <summary>Returns the value of a setting as the server would read it from its files.</summary>
    public async Task<string> ReadSettingAsync(string name, CancellationToken cancellation)
    {
        var result = await Programs.RunAsync("postgres", ["-C", name, "-D", DataDirectory, .. Options], cancellation);
        if (!result.IsSuccess && !HasConfigFile(Options) && !File.Exists(Path.Combine(DataDirectory, ConfigFileName)))
            throw new RejoinException(
                $"{DataDirectory} has no {ConfigFileName}, and its last start names none: add --config-file FILE"
            );
        return result.Check().Output.Trim();
    }

    /// <summary>Returns the server's restore_command as pg_rewind accepts it; empty if there is none.</summary>
    public async Task<string> ReadRestoreCommandAsync(CancellationToken cancellation) =>
        Placeholder()
            .Replace(
                await ReadSettingAsync("restore_command", cancellation),
                match => match.Value is "%r" ? new string('0', 24) : match.Value
            );

    /// <summary>Reads a part of a file in the archive; null if it is not there.</summary>
    public async Task<byte[]?> ReadArchiveAsync(string name, long offset, int count, CancellationToken cancellation)
    {
        if (await ReadRestoreCommandAsync(cancellation) is not [_, ..] command)
            return null;
        // Where the server puts such a file itself, and under a name that a running one does not use.
        var path = $"{DataFiles.Wal}/{DataFiles.Temporary}.{Environment.ProcessId}";
        var values = new Dictionary<string, string> { ["%f"] = name, ["%p"] = path };
        var filled = Placeholder().Replace(command, match => values.GetValueOrDefault(match.Value, "%"));
        try
        {
            var result = await PostgresPrograms.RunShellAsync(filled, cancellation, DataDirectory);
            return result.IsSuccess ? ReadPart(Path.Combine(DataDirectory, path), offset, count) : null;
        }
        finally
        {
            File.Delete(Path.Combine(DataDirectory, path));
        }
    }

    /// <summary>Returns the names of the server's own replication slots.</summary>
    public string[] ReadSlots() =>
        [
            .. Directory
                .GetDirectories(Path.Combine(DataDirectory, "pg_replslot"))
                .Select(path => Path.GetFileName(path))
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>Drops a slot of the stopped server as PostgreSQL does: its start deletes such a directory.</summary>
    public void DropSlot(string name)
    {
        var path = Path.Combine(DataDirectory, "pg_replslot", name);
        Directory.Move(path, $"{path}.tmp");
    }

    /// <summary>Returns the ancestors of a timeline, oldest first.</summary>
    public EquatableArray<TimelineSwitch> ReadSwitches(TimelineId timeline)
    {
        var file = Path.Combine(WalDirectory, HistoryFile.NameOf(timeline));
        return timeline.Value > 1 && File.Exists(file) ? HistoryFile.Read(File.ReadAllText(file)) ?? [] : [];
    }

    /// <summary>Reads a part of a file; null if the file or the part does not exist.</summary>
    public static byte[]? ReadPart(string file, long offset, int count)
    {
        if (!File.Exists(file))
            return null;
        using var handle = File.OpenHandle(file);
        var data = new byte[count];
        return RandomAccess.Read(handle, data, offset) == count ? data : null;
    }

    static string[] ReadLastCommand(string dataDirectory) =>
        [
            .. Word()
                .Matches(ReadText(Path.Combine(dataDirectory, "postmaster.opts")))
                .Select(word => word.Value.Trim('"')),
        ];

    /// <summary>
    /// Removes -D from the arguments if it names a data directory, which changes while the server is rebuilt. A
    /// directory with only the configuration stays, because PostgreSQL also looks for pg_hba.conf there.
    /// </summary>
    static List<string> ToOptions(string[] words)
    {
        var options = words.Where((word, at) => word != "-D" && (at == 0 || words[at - 1] != "-D")).ToList();
        if (words.Where((_, at) => at > 0 && words[at - 1] is "-D").LastOrDefault() is not ['/', ..] directory)
            return options;
        var file = Path.Combine(directory, ConfigFileName);
        if (!File.Exists(file) || File.Exists(Path.Combine(directory, "PG_VERSION")))
            return options;
        return [.. options, .. HasConfigFile(options) ? [] : (string[])["-c", $"config_file={file}"], "-D", directory];
    }

    static bool HasConfigFile(IEnumerable<string> options) =>
        options.Any(word => word.Replace('-', '_').Contains("config_file=", StringComparison.Ordinal));

    [GeneratedRegex(@"(postgresql|patroni|repmgr)[^/\n]*\.service")]
    private static partial Regex Unit();

    [GeneratedRegex("%[fpr%]")]
    private static partial Regex Placeholder();

    /// <summary>A word of postmaster.opts: the program, and the arguments in double quotes.</summary>
    [GeneratedRegex("\"[^\"]*\"|\\S+")]
    private static partial Regex Word();
}

/// <summary>The control data of a server. See https://www.postgresql.org/docs/current/app-pgcontroldata.html.</summary>
/// <param name="State">The state, such as "shut down".</param>
/// <param name="Checkpoint">Start of the latest checkpoint's record, the last one after a clean shutdown.</param>
/// <param name="Timeline">The newest timeline that the server has reached.</param>
/// <param name="HasHints">Whether pg_rewind finds all changed pages: with checksums or wal_log_hints.</param>
internal sealed record ControlData(
    string System,
    string State,
    Lsn Checkpoint,
    TimelineId Timeline,
    ulong SegmentBytes,
    bool HasHints
)
{
    /// <summary>Whether the last shutdown was clean.</summary>
    public bool IsShutDown => State.StartsWith("shut down", StringComparison.Ordinal);

    /// <summary>Whether the server runs as a standby, or has last run as one.</summary>
    public bool IsInRecovery => State is "in archive recovery" or "shut down in recovery";

    /// <summary>
    /// The end of the WAL that a standby has replayed, which may be far past its checkpoint; else 0/0.
    /// </summary>
    public Lsn ReplayEnd { get; init; }

    /// <summary>Whether a server that does not run needs a crash recovery as a primary.</summary>
    public bool IsCrashedPrimary => !IsShutDown && !IsInRecovery;

    /// <summary>The position at which a recovery begins.</summary>
    public Lsn Redo { get; init; }

    public int BlockBytes { get; init; }

    /// <summary>The least settings with which it starts as a standby, each as NAME=VALUE.</summary>
    public EquatableArray<string> Limits { get; init; }

    public static ControlData Parse(string output)
    {
        var values = output
            .Split('\n')
            .Select(line => line.Split(':', 2))
            .Where(parts => parts.Length == 2)
            .ToDictionary(parts => parts[0].Trim(), parts => parts[1].Trim());
        return new ControlData(
            values["Database system identifier"],
            values["Database cluster state"],
            Lsn.Parse(values["Latest checkpoint location"]),
            new TimelineId(
                Math.Max(Number("Latest checkpoint's TimeLineID"), Number("Min recovery ending loc's timeline"))
            ),
            ulong.Parse(values["Bytes per WAL segment"], CultureInfo.InvariantCulture),
            values["wal_log_hints setting"] == "on" || values["Data page checksum version"] != "0"
        )
        {
            ReplayEnd = Lsn.Parse(values["Minimum recovery ending location"]),
            Redo = Lsn.Parse(values["Latest checkpoint's REDO location"]),
            Limits =
            [
                $"max_connections={Number("max_connections setting")}",
                $"max_worker_processes={Number("max_worker_processes setting")}",
                $"max_wal_senders={Number("max_wal_senders setting")}",
                $"max_prepared_transactions={Number("max_prepared_xacts setting")}",
                $"max_locks_per_transaction={Number("max_locks_per_xact setting")}",
            ],
            BlockBytes = (int)Number("Database block size"),
        };

        uint Number(string name) => uint.Parse(values[name], CultureInfo.InvariantCulture);
    }
}
