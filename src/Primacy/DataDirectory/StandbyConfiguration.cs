using System.Text;
using Primacy.Files;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>Writes the settings of a server that is stopped for a rejoin, and those that make it a standby.</summary>
internal static class StandbyConfiguration
{
    const string AutomaticFile = "postgresql.auto.conf";

    const string StandbyNames = "synchronous_standby_names";

    public const string SignalFile = "standby.signal";

    public const string RecoveryFile = "recovery.signal";

    /// <summary>A value of wal_keep_size with which no WAL is recycled. It also marks the settings of a stop.</summary>
    public const string AllWal = "2000000031";

    static readonly string[] Files = [AutomaticFile, SignalFile, RecoveryFile];

    /// <summary>A target would end the recovery, and a setting of these overrides one in any other file.</summary>
    public static readonly string[] RecoveryTargets =
    [
        "recovery_target",
        "recovery_target_lsn",
        "recovery_target_name",
        "recovery_target_time",
        "recovery_target_xid",
    ];

    /// <summary>Whether the server would start as a standby.</summary>
    public static bool IsStandby(string directory) => HasSignal(directory) && !StartGuard.IsSet(directory);

    public static bool HasSignal(string directory) => File.Exists(Path.Combine(directory, SignalFile));

    /// <summary>Returns the content of those files that <see cref="Write"/> changes and that exist.</summary>
    public static Dictionary<string, byte[]> Read(string directory) =>
        Files
            .Where(name => File.Exists(Path.Combine(directory, name)))
            .ToDictionary(name => name, name => File.ReadAllBytes(Path.Combine(directory, name)));

    /// <summary>Writes the result of <see cref="Read"/> back.</summary>
    public static void Restore(string directory, Dictionary<string, byte[]> saved)
    {
        foreach (var name in Files)
        {
            if (saved.TryGetValue(name, out var content))
                DurableFile.Write(Path.Combine(directory, name), content);
            else
                File.Delete(Path.Combine(directory, name));
        }
    }

    /// <summary>
    /// Adds the settings for the last moments of a primary. Its shutdown would otherwise recycle the WAL of its branch,
    /// and archive a segment under a name that the kept primary may need.
    /// </summary>
    public static void PrepareStop(LocalServer server)
    {
        EndStop(server);
        WriteLines(server.DataDirectory, [.. ReadLines(server.DataDirectory), .. StopLines(server.Major)]);
    }

    /// <summary>
    /// Removes the settings of <see cref="PrepareStop"/>, also after ALTER SYSTEM has rewritten them.
    /// </summary>
    public static void EndStop(LocalServer server)
    {
        var (lines, added) = (ReadLines(server.DataDirectory).ToList(), StopLines(server.Major));
        if (!lines.Contains(added[0]))
            return;
        foreach (var at in added.Select(line => lines.LastIndexOf(line)).Where(at => at >= 0))
            lines.RemoveAt(at);
        WriteLines(server.DataDirectory, lines);
    }

    /// <summary>Whether a value of primary_conninfo names a primary.</summary>
    public static bool Names(string conninfo, ConnectionSettings primary) =>
        Conninfo.Find(conninfo, "host") == primary.ServerName
        && (Conninfo.Find(conninfo, "port") ?? "5432") == $"{primary.Port}";

    /// <summary>Whether <see cref="Write"/> was called for this primary.</summary>
    public static bool Follows(string directory, ConnectionSettings primary) =>
        ReadLines(directory)
            .Any(line =>
                NameOf(line) is "primary_conninfo"
                && Names(line.Split('\'', 2)[^1].Replace("''", "'", StringComparison.Ordinal), primary)
            );

    /// <summary>Makes the server start as a standby, whatever its other files contain.</summary>
    /// <param name="settings">The connection to the primary, and what else the standby needs.</param>
    public static void Write(string directory, Dictionary<string, string> settings)
    {
        settings = new(settings) { ["recovery_target_timeline"] = "latest" };
        foreach (var name in RecoveryTargets)
            settings[name] = "";
        var kept = ReadLines(directory).Where(line => !settings.ContainsKey(NameOf(line)));
        // The signal comes first: without it, the server would start as a primary.
        DurableFile.Write(Path.Combine(directory, SignalFile), []);
        File.Delete(Path.Combine(directory, RecoveryFile));
        WriteLines(directory, [.. WithoutFence([.. kept]), .. settings.Select(one => Line(one.Key, one.Value))]);
        StartGuard.Remove(directory);
    }

    /// <summary>Returns a line of a configuration file, in which a backslash escapes.</summary>
    public static string Line(string name, string value) =>
        $"{name} = '{new StringBuilder(value).Replace(@"\", @"\\").Replace("'", "''").Replace("\n", @"\n")}'";

    static string[] StopLines(int major) =>
        [
            Line("wal_keep_size", AllWal),
            Line("default_transaction_read_only", "on"),
            Line("archive_command", ""),
            .. major >= 15 ? [Line("archive_library", "")] : (string[])[],
        ];

    static string[] ReadLines(string directory)
    {
        var path = Path.Combine(directory, AutomaticFile);
        return File.Exists(path) ? File.ReadAllLines(path) : [];
    }

    /// <summary>Only the owner can read the file, which may contain a password.</summary>
    static void WriteLines(string directory, IEnumerable<string> lines) =>
        DurableFile.Write(
            Path.Combine(directory, AutomaticFile),
            Encoding.UTF8.GetBytes(string.Join('\n', lines) + "\n")
        );

    /// <summary>Replaces the lines of a fence by the values that it has saved.</summary>
    static IEnumerable<string> WithoutFence(string[] lines)
    {
        const string ReadOnly = "default_transaction_read_only";
        if (FenceSettings.Parse(FindStandbyNames(lines)) is not { } former)
            return lines;
        string?[] restored =
        [
            former.ReadOnly is { } isOn ? $"{ReadOnly} = {(isOn ? "on" : "off")}" : null,
            former.StandbyNames is { } names ? Line(StandbyNames, names) : null,
        ];
        return lines.Where(line => NameOf(line) is not (StandbyNames or ReadOnly)).Concat(restored.OfType<string>());
    }

    /// <summary>Returns synchronous_standby_names as postgresql.auto.conf has it, with its escapes; else "".</summary>
    public static string ReadStandbyNames(string directory) =>
        Path.Combine(directory, AutomaticFile) is var file && File.Exists(file)
            ? FindStandbyNames(File.ReadAllLines(file))
            : "";

    static string FindStandbyNames(string[] lines) =>
        lines.LastOrDefault(line => NameOf(line) == StandbyNames)?.Split('=', 2)[^1].Trim().Trim('\'') ?? "";

    static string NameOf(string line) => line.Split('=')[0].Trim();
}
