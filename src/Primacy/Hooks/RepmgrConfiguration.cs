using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Primacy.Hooks;

/// <summary>repmgr.conf, which has the syntax of postgresql.conf: the last line of a setting applies.</summary>
internal sealed partial class RepmgrConfiguration(string path) : ManagerConfiguration(path)
{
    const int IncludeDepthMax = 10;

    protected override IEnumerable<string> Sources =>
        ReadSettings(Path, File.ReadAllText(Path), 0).Select(one => one.File).Distinct();

    protected override JsonNode? Find(string text, string name) =>
        ReadSettings(Path, text, 0).LastOrDefault(one => one.Name == name).Value is [_, ..] value ? value : null;

    protected override string Format(string name, JsonNode value) =>
        $"{name} = '{Special().Replace($"{value}", "$0$0")}'";

    protected override (IEnumerable<int> Present, int Index, int Indent) Locate(string[] lines, string name) =>
        (
            Enumerable.Range(0, lines.Length).Where(at => Setting().Match(lines[at]).Groups["name"].Value == name),
            lines is [.., ""] ? lines.Length - 1 : lines.Length,
            0
        );

    static IEnumerable<(string Name, string Value, string File)> ReadSettings(string file, string text, int depth)
    {
        if (depth > IncludeDepthMax)
            throw new HookException($"{file} includes itself");
        foreach (var match in text.Split('\n').Select(line => Setting().Match(line)).Where(one => one.Success))
        {
            var (name, value) = (match.Groups["name"].Value, Escaped().Replace(match.Groups["value"].Value, "${one}"));
            var target = System.IO.Path.Combine(System.IO.Path.GetDirectoryName(file)!, value);
            string[] included = name switch
            {
                "include" => [target],
                "include_if_exists" when File.Exists(target) => [target],
                "include_dir" => [.. Directory.GetFiles(target, "*.conf").Order(StringComparer.Ordinal)],
                _ => [],
            };
            yield return (name, value, file);
            foreach (var setting in included.SelectMany(one => ReadSettings(one, File.ReadAllText(one), depth + 1)))
                yield return setting;
        }
    }

    [GeneratedRegex(@"^\s*(?<name>\w+)\b\s*=?\s*('(?<value>([^'\\]|\\.|'')*)'|(?<value>[^\s#']*))")]
    private static partial Regex Setting();

    [GeneratedRegex(@"['\\]")]
    private static partial Regex Special();

    [GeneratedRegex(@"['\\](?<one>.)")]
    private static partial Regex Escaped();
}
