using System.Globalization;

namespace Primacy.Bench;

/// <summary>
/// The options and limits of a benchmark. It prints each value at the moment at which the benchmark takes it, so that
/// the output names what was really used. That goes to the standard error, because some results are JSON.
/// </summary>
internal sealed class BenchSettings
{
    readonly Dictionary<string, string> _unread = [];

    BenchSettings(string[] arguments)
    {
        // A name without a value, such as --help, fails as an unknown option or as an invalid value.
        foreach (var pair in arguments.Chunk(2))
            _unread[pair[0]] = pair.ElementAtOrDefault(1) ?? "";
        Print("cores", $"{Environment.ProcessorCount}");
        if (Environment.GetEnvironmentVariable("PRIMACY_BENCH_EXECUTABLE") is { Length: > 0 } executable)
            Print("program", executable);
    }

    /// <summary>Reads all options of a benchmark, and rejects any other argument.</summary>
    public static T Read<T>(string[] arguments, Func<BenchSettings, T> read)
    {
        var settings = new BenchSettings(arguments);
        var options = read(settings);
        return settings._unread.Keys.FirstOrDefault() is { } name
            ? throw new BenchUsageException($"'{name}' is not one of the options above. The script describes them.")
            : options;
    }

    /// <summary>Prints a condition that a run has to meet.</summary>
    public static void PrintLimit(string limit) => Print("limit", limit);

    /// <summary>Prints the settings of Primacy that differ from its defaults.</summary>
    public static void PrintDeviation(string settings) => Print("not the default", settings);

    public string Text(string name, string standard)
    {
        var value = _unread.Remove(name, out var given) ? given : standard;
        Print("option", $"{name} {(value is "" ? "''" : value)}");
        return value;
    }

    public int Number(string name, int standard, int least = 0) => ParseNumber(name, Text(name, $"{standard}"), least);

    /// <summary>Reads a list such as "1-5,9".</summary>
    public int[] Numbers(string name, string standard) =>
        [
            .. from range in Text(name, standard).Split(',')
            let ends = range.Split('-', 2)
            let first = ParseNumber(name, ends[0], 0)
            from number in Enumerable.Range(first, ParseNumber(name, ends[^1], first) - first + 1)
            select number,
        ];

    public T Choice<T>(string name, string standard, T[] known) => Find(name, Text(name, standard), known);

    /// <summary>Reads a list such as "crash,cut-off".</summary>
    public T[] Choices<T>(string name, string standard, T[] known) =>
        [.. Text(name, standard).Split(',').Select(word => Find(name, word, known)).Distinct()];

    public bool IsYes(string name) => Choice(name, "no", ["yes", "no"]) is "yes";

    static int ParseNumber(string name, string text, int least) =>
        int.TryParse(text, CultureInfo.InvariantCulture, out var number) && number >= least
            ? number
            : throw new BenchUsageException($"{name} needs a number of at least {least}, got '{text}'.");

    static T Find<T>(string name, string word, T[] known) =>
        Array.FindAll(known, one => Normalize($"{one}") == Normalize(word)) is [var found]
            ? found
            : throw new BenchUsageException($"{name} must be one of {string.Join(", ", known)}, got '{word}'.");

    static string Normalize(string word) => word.Replace("-", "", StringComparison.Ordinal).ToUpperInvariant();

    static void Print(string kind, string text) => Console.Error.WriteLine($"{kind}: {text}");
}

internal sealed class BenchUsageException(string message) : Exception(message);
