using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Postgres;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>Configures and starts a standby, and waits until it follows the primary.</summary>
internal sealed partial class StandbyStart(
    LocalServer local,
    KeptPrimary primary,
    Action<string> report,
    TimeProvider time
)
{
    /// <summary>For a standby that neither replays nor receives WAL. It retries every 5 seconds.</summary>
    static readonly TimeSpan StallTimeout = TimeSpan.FromMinutes(1);

    /// <summary>Before it replays WAL, a server flushes all of its files, and its title shows no progress.</summary>
    static readonly TimeSpan FlushTimeout = TimeSpan.FromMinutes(10);

    /// <summary>A receiver that cannot stream ends at once, and another process takes its place.</summary>
    static readonly TimeSpan SteadyTime = TimeSpan.FromSeconds(2);

    static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    long? _startedAt;
    (string Path, long Offset)? _log;

    /// <summary>
    /// Returns the settings that the standby needs, and reports those that the user would not expect.
    /// </summary>
    /// <param name="isTwin">Whether the server has written WAL under the primary's file names.</param>
    public async Task<Dictionary<string, string>> ChooseSettingsAsync(bool isTwin, CancellationToken cancellation)
    {
        var password = primary.Settings.Password is { } secret ? $" password={Conninfo.Quote(secret)}" : "";
        var slot = await local.ReadSettingAsync("primary_slot_name", cancellation);
        if (slot.Length > 0 && !await primary.HasSlotAsync(slot, cancellation))
        {
            report($"The primary has no replication slot '{slot}', so the standby uses none.");
            slot = "";
        }
        Dictionary<string, string> settings = new()
        {
            ["primary_conninfo"] = primary.Conninfo + password,
            ["primary_slot_name"] = slot,
        };
        var limits = await Task.WhenAll(primary.Limits.Keys.Select(name => local.ReadSettingAsync(name, cancellation)));
        foreach (var ((name, value), text) in primary.Limits.Zip(limits))
        {
            var own = int.Parse(text, CultureInfo.InvariantCulture);
            if (own >= value)
                continue;
            report($"A standby needs the primary's {name}, so it is raised from {own} to {value}.");
            settings[name] = value.ToString(CultureInfo.InvariantCulture);
        }
        var history = HistoryFile.NameOf(new(primary.Timeline.Value + 1));
        var danger =
            await local.ReadArchiveAsync(history, 0, 0, cancellation) is not null
                ? $"has {history} of an abandoned timeline"
            : isTwin && await local.ReadRestoreCommandAsync(cancellation) is not ""
                ? $"may have this server's WAL of timeline {primary.Timeline}"
            : null;
        if (danger is null)
            return settings;
        report(
            $"The archive {danger}, which a standby would follow, so restore_command is emptied. After you have removed "
                + "those files from the archive, set it again."
        );
        settings["restore_command"] = "";
        return settings;
    }

    /// <param name="command">The user's command; null for pg_ctl.</param>
    public async Task StartAsync(string? command, CancellationToken cancellation)
    {
        report("Starting the server as a standby.");
        _startedAt = time.GetTimestamp();
        var options = local.Options.Select(ShellWord.Quoted);
        var result = command is null
            ? await local.Programs.RunAsync(
                "pg_ctl",
                ["start", "-D", local.DataDirectory, "-w", "-t", "5", "-l", OpenLog(), "-o", string.Join(' ', options)],
                cancellation
            )
            : await PostgresPrograms.RunShellAsync(command, cancellation);
        // A start also fails if it takes long, or if a supervisor was faster.
        if (!result.IsSuccess && !local.IsRunning)
            throw new RejoinException($"the server does not start: {FindLoggedError() ?? result.FindCause()}");
    }

    /// <summary>
    /// Waits until the server has replayed the current WAL of the primary, as long as it makes progress. Other standbys
    /// may have the same name there, as on Debian, so that the server's own processes are checked, too.
    /// </summary>
    /// <returns>Why it does not follow; null if it does.</returns>
    public async Task<string?> WaitAsync(CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        var (runningAt, progressAt, reportedAt, receiverAt) = (started, started, started, 0L);
        string? receiver = null;
        var seen = new HashSet<string>();
        // Most standbys follow within a moment.
        for (var pause = 10; ; await Task.Delay(TimeSpan.FromMilliseconds(pause), time, cancellation))
        {
            pause = Math.Min(pause + 2, 100);
            var processes = local.ListProcesses();
            var current = Array.Find(processes, one => Receiving().IsMatch(one.Title)).Process;
            if (current != receiver)
                (receiver, receiverAt) = (current, time.GetTimestamp());
            if (receiver is not null && await IsFollowingAsync(time.GetElapsedTime(receiverAt), cancellation))
                return null;
            var replay =
                Array.Find(processes, one => one.Title.StartsWith("startup", StringComparison.Ordinal)).Title
                ?? "starting";
            if (seen.Add(replay))
                progressAt = time.GetTimestamp();
            if (local.IsRunning)
                runningAt = time.GetTimestamp();
            else if (time.GetElapsedTime(runningAt) > ServerStop.ProcessTimeout)
                return $"the server has ended before it replayed the primary's WAL: {FindLoggedError() ?? "see its log"}";
            if (time.GetElapsedTime(progressAt) > (replay.Contains(' ') ? StallTimeout : FlushTimeout))
                return $"the standby does not replay the primary's WAL ({replay}): {FindLoggedError() ?? "see its log"}";
            if (time.GetElapsedTime(reportedAt) < ProgressInterval)
                continue;
            reportedAt = time.GetTimestamp();
            report(
                $"Waiting until the standby has replayed {primary.FlushedLsn}: {replay}. {FindLoggedError()}".TrimEnd()
            );
        }
    }

    /// <summary>A standby receives WAL only when it has replayed all that it has.</summary>
    async Task<bool> IsFollowingAsync(TimeSpan receiving, CancellationToken cancellation) =>
        await primary.IsFollowedAsync(
            _startedAt is { } at ? time.GetElapsedTime(at) : TimeSpan.FromDays(10_000),
            cancellation
        ) ?? (receiving > SteadyTime && local.LockFile is [.., "ready" or "standby", ""]);

    /// <summary>Returns the file for the server's output: beside the data directory, or else in it.</summary>
    string OpenLog()
    {
        var path = $"{local.DataDirectory}.log";
        try
        {
            File.AppendAllText(path, "");
        }
        catch (Exception fault) when (fault is UnauthorizedAccessException or IOException)
        {
            File.AppendAllText(path = Path.Combine(local.DataDirectory, "rejoin.log"), "");
        }
        _log = (path, new FileInfo(path).Length);
        return path;
    }

    /// <summary>Returns the last fatal error since the start, with its place; null if there is none.</summary>
    string? FindLoggedError()
    {
        if (_log is not var (path, offset))
            return null;
        using var reader = new StreamReader(path);
        reader.BaseStream.Position = offset;
        if (FatalError().Matches(reader.ReadToEnd()) is not [.., var last])
            return null;
        var advice = last.Value.Contains("already been removed", StringComparison.Ordinal) ? ". Add --new-copy" : "";
        return $"{last.Value.Trim()} (in {path}){advice}";
    }

    [GeneratedRegex(@"\Awalreceiver(?! idle)")]
    private static partial Regex Receiving();

    /// <summary>Clients that connect too early are no error of the server.</summary>
    [GeneratedRegex(@"(?<=FATAL:|PANIC:)(?! +the database system is).*")]
    private static partial Regex FatalError();
}
