using System.Globalization;
using Primacy.Files;
using Primacy.Topology;

namespace Primacy.Hooks;

/// <summary>A running Patroni or repmgrd on this host.</summary>
/// <param name="Command">The words that start the program, with its interpreter.</param>
/// <param name="ConfigFile">The configuration on its command line; null if it has none.</param>
internal sealed record ManagerProcess(int Id, HaManagers Manager, string[] Command, string? ConfigFile)
{
    /// <summary>An interpreter and its options may stand before the name of the program.</summary>
    const int CommandWordsMax = 4;

    public required string WorkingDirectory { get; init; }

    /// <summary>Its environment; empty if that may not be read.</summary>
    public required Dictionary<string, string> Variables { get; init; }

    /// <summary>Leaves out the processes of containers, whose paths have another meaning.</summary>
    public static List<ManagerProcess> List()
    {
        var (found, network) = (new List<ManagerProcess>(), FileIdentity.Of("/proc/self/net/dev"));
        foreach (var directory in Directory.GetDirectories("/proc"))
        {
            if (
                int.TryParse(Path.GetFileName(directory), CultureInfo.InvariantCulture, out var id)
                && Read(id, directory) is { } process
                && FileIdentity.Of($"{directory}/net/dev") == network
            )
                found.Add(process);
        }
        return found;
    }

    static ManagerProcess? Read(int id, string directory)
    {
        var words = ReadWords($"{directory}/cmdline");
        var names = words.Take(CommandWordsMax).Select(word => Path.GetFileName(word)).ToList();
        var at = names.FindIndex(name => name is "patroni" or "patroni.py" or "repmgrd");
        if (at < 0 || (at > 0 && !names[0].Contains("python", StringComparison.Ordinal)))
            return null;
        var (manager, arguments) = (names[at] is "repmgrd" ? HaManagers.Repmgr : HaManagers.Patroni, words[(at + 1)..]);
        var file =
            manager is HaManagers.Repmgr ? FindFileOption(arguments) : arguments.FirstOrDefault(word => word[0] != '-');
        var current = TryRead(() => new FileInfo($"{directory}/cwd").LinkTarget) ?? "/";
        return new(id, manager, words[..(at + 1)], file is null ? null : Path.GetFullPath(file, current))
        {
            WorkingDirectory = current,
            Variables = ReadWords($"{directory}/environ")
                .Select(variable => variable.Split('=', 2))
                .DistinctBy(parts => parts[0])
                .ToDictionary(parts => parts[0], parts => parts[^1]),
        };
    }

    static string? FindFileOption(string[] arguments) =>
        arguments switch
        {
            [] => null,
            ["-f" or "--config-file", var file, ..] => file,
            [['-', 'f', .. var file], ..] => file,
            [var option, ..] when option.Split('=', 2) is ["--config-file", var file] => file,
            _ => FindFileOption(arguments[1..]),
        };

    static string[] ReadWords(string path) =>
        TryRead(() => File.ReadAllText(path))?.Split('\0', StringSplitOptions.RemoveEmptyEntries) ?? [];

    /// <summary>Returns null if the process has ended, or belongs to another user.</summary>
    static string? TryRead(Func<string?> read)
    {
        try
        {
            return read();
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
