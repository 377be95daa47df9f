// Prints the surviving mutants and the mutation score of each folder. Survivors.cs REPORT
using System.Globalization;
using System.Text.Json;

using var report = JsonDocument.Parse(File.ReadAllText(args[0]));

var mutants = (
    from file in report.RootElement.GetProperty("files").EnumerateObject()
    let path = file.Name[(file.Name.IndexOf("Primacy.Core/", StringComparison.Ordinal) + "Primacy.Core/".Length)..]
    let lines = file.Value.GetProperty("source").GetString()!.Split('\n')
    from mutant in file.Value.GetProperty("mutants").EnumerateArray()
    let change = $"{Before(lines, mutant)} => {Squeeze(mutant.GetProperty("replacement").GetString()!)}"
    select (
        Folder: Path.GetDirectoryName(path) is { Length: > 0 } folder ? folder : ".",
        Status: mutant.GetProperty("status").GetString(),
        Key: $"{path}: {change}",
        IsStatic: mutant.TryGetProperty("static", out var isStatic) && isStatic.GetBoolean(),
        Line: mutant.GetProperty("location").GetProperty("start").GetProperty("line").GetInt32()
    )
).ToArray();

foreach (var survivor in mutants.Where(m => m.Status is "Survived" or "NoCoverage"))
    Print($"survived, line {survivor.Line}: {survivor.Key}");
foreach (var folder in mutants.GroupBy(m => m.Folder).OrderBy(folder => folder.Key, StringComparer.Ordinal))
    Score(folder.Key, [.. folder.Select(m => m.Status)]);
Score("Total", [.. mutants.Select(m => m.Status)]);

// All mutants of a run share a few processes. A mutant in a static initializer stays active there, so that all later
// ones appear to be killed.
var staticMutants = mutants.Where(m => m.IsStatic && m.Status is ("Killed" or "Survived" or "Timeout")).ToArray();
foreach (var mutant in staticMutants)
    Print($"invalid run: mutant in a static initializer, disable it: line {mutant.Line}, {mutant.Key}");

return staticMutants.Length == 0 ? 0 : 1;

static string Before(string[] lines, JsonElement mutant)
{
    var location = mutant.GetProperty("location");
    var (start, end) = (Position(location, "start"), Position(location, "end"));
    var text = string.Join('\n', lines[(start.Line - 1)..end.Line]);
    var trailing = lines[end.Line - 1].Length - (end.Column - 1);
    return Squeeze(text[(start.Column - 1)..^trailing]);
}

static (int Line, int Column) Position(JsonElement location, string name)
{
    var position = location.GetProperty(name);
    return (position.GetProperty("line").GetInt32(), position.GetProperty("column").GetInt32());
}

static void Score(string name, string?[] statuses)
{
    var killed = statuses.Count(status => status is "Killed" or "Timeout");
    var late = statuses.Count(status => status is "Timeout");
    var alive = statuses.Count(status => status is "Survived" or "NoCoverage");
    var broken = statuses.Count(status => status is "CompileError");
    if (killed + alive > 0)
        Print(
            $"{name, -20} {100.0 * killed / (killed + alive):F1} %: {killed} killed ({late} by timeout), {alive} survived, {broken} do not compile"
        );
}

static string Squeeze(string text) =>
    string.Join(' ', text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));

static void Print(FormattableString line) => Console.WriteLine(line.ToString(CultureInfo.InvariantCulture));
