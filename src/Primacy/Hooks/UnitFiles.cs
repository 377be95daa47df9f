using System.Text.RegularExpressions;

namespace Primacy.Hooks;

/// <summary>The files of systemd's services. <c>systemctl cat</c> would need a running systemd.</summary>
/// <param name="directories">The directories of units, in the order of their precedence.</param>
internal sealed partial class UnitFiles(string[] directories)
{
    /// <summary>Scripts and files of variables are small; programs are not read.</summary>
    const int FileBytesMax = 64 << 10;

    public static UnitFiles OfSystem { get; } =
        new([
            "/etc/systemd/system",
            "/run/systemd/system",
            "/run/systemd/generator",
            "/usr/local/lib/systemd/system",
            "/usr/lib/systemd/system",
            "/lib/systemd/system",
            "/run/systemd/generator.late",
        ]);

    /// <summary>
    /// Checks whether a service names one of some directories: in its start command, its variables or its PID file, or
    /// in a script or a file of variables that it uses.
    /// </summary>
    public bool NamesAny(string unit, IEnumerable<string> paths)
    {
        var instance = unit.Split('@', 2).ElementAtOrDefault(1) ?? "";
        var settings = string.Join('\n', Setting().Matches(string.Join('\n', List(unit).Select(Read))))
            .Replace("%i", instance, StringComparison.Ordinal)
            .Replace("%I", instance.Replace('-', '/'), StringComparison.Ordinal);
        var text = string.Join('\n', FilePath().Matches(settings).Select(path => Read(path.Value)).Append(settings));
        return paths.Any(path =>
            Regex.IsMatch(
                text,
                $@"{Regex.Escape(path.TrimEnd('/'))}(?![\w.-])",
                RegexOptions.None,
                TimeSpan.FromSeconds(5)
            )
        );
    }

    /// <summary>Returns the file of a service or of its template, and their drop-ins.</summary>
    IEnumerable<string> List(string unit)
    {
        string[] paths =
        [
            .. from name in new[] { unit, unit.Split('@') is [var template, _] ? $"{template}@" : unit }.Distinct()
            from directory in directories
            select $"{directory}/{name}.service",
        ];
        var dropIns = paths
            .Where(path => Directory.Exists($"{path}.d"))
            .SelectMany(path => Directory.GetFiles($"{path}.d", "*.conf"));
        return paths.Where(File.Exists).Take(1).Concat(dropIns);
    }

    /// <summary>A device or a pipe has no length, and is not opened.</summary>
    static string Read(string path)
    {
        try
        {
            var file = File.ResolveLinkTarget(path, returnFinalTarget: true) as FileInfo ?? new FileInfo(path);
            return file is { Exists: true, Length: > 0 and <= FileBytesMax } ? File.ReadAllText(path) : "";
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    [GeneratedRegex(@"^\s*(ExecStart|Environment|EnvironmentFile|PIDFile)\s*=(.*\\\n)*.*", RegexOptions.Multiline)]
    private static partial Regex Setting();

    [GeneratedRegex("""/[^\s"';]+""")]
    private static partial Regex FilePath();
}
