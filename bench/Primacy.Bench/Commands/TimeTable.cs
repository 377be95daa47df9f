using System.Diagnostics;
using CliWrap;
using CliWrap.Buffered;

namespace Primacy.Bench.Commands;

/// <summary>Times commands and pages, and collects the times in a column for each installation.</summary>
/// <param name="home">The directory in which the program looks for a user's files.</param>
internal sealed class TimeTable(string program, string home, bool showsOutput)
{
    const int Runs = 3;

    readonly List<string> _columns = [];
    readonly OrderedDictionary<string, Dictionary<string, string>> _rows = [];
    string? _passwordFile;

    public string Program => program;

    public bool HasFailed { get; private set; }

    /// <summary>Starts a column.</summary>
    public void Begin(string column, string passwordFile)
    {
        _columns.Add(column);
        _passwordFile = passwordFile;
        Console.Error.WriteLine($"{column}, at a load of {File.ReadAllText("/proc/loadavg").Split(' ')[0]}");
    }

    public Task RunAsync(string row, string[] arguments, params int[] exitCodes) =>
        TimeAsync(row, () => ExecuteAsync(arguments, exitCodes));

    /// <summary>Records the median. A cache hides the first run from it, so a much slower run is shown, too.</summary>
    public async Task TimeAsync(string row, Func<Task> run, int runs = Runs)
    {
        var times = new List<double>();
        while (times.Count < runs)
        {
            var started = Stopwatch.GetTimestamp();
            await run();
            times.Add(Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        }
        times.Sort();
        var (median, slowest) = (times[runs / 2], times[^1]);
        _rows.TryAdd(row, []);
        _rows[row][_columns[^1]] = slowest > (2 * median) + 50 ? $"{median:N0} ({slowest:N0})" : $"{median:N0}";
        await Console.Error.WriteLineAsync($"  {row}: {_rows[row][_columns[^1]]} ms");
    }

    public async Task ExecuteAsync(string[] arguments, params int[] exitCodes)
    {
        var result = await new Command(program)
            .WithArguments(arguments)
            .WithEnvironmentVariables(variables =>
                variables.Set("HOME", home).Set("XDG_STATE_HOME", home).Set("PGPASSFILE", _passwordFile)
            )
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync();
        var isExpected = exitCodes.Contains(result.ExitCode);
        HasFailed |= !isExpected;
        if (showsOutput || !isExpected)
            await Console.Error.WriteLineAsync(
                $"primacy {string.Join(' ', arguments)}: {(isExpected ? "" : "unexpected ")}exit code "
                    + $"{result.ExitCode}\n{result.StandardOutput}{result.StandardError}"
            );
    }

    public async Task GetAsync(HttpClient http, Uri page)
    {
        using var response = await http.GetAsync(page);
        HasFailed |= !response.IsSuccessStatusCode;
        if (showsOutput || !response.IsSuccessStatusCode)
            await Console.Error.WriteLineAsync(
                $"{page}: {response.StatusCode}, {(await response.Content.ReadAsByteArrayAsync()).Length} bytes"
            );
    }

    public void Print()
    {
        Console.WriteLine($"| milliseconds | {string.Join(" | ", _columns)} |");
        Console.WriteLine($"| --- |{string.Concat(_columns.Select(_ => " ---: |"))}");
        foreach (var (row, cells) in _rows)
        {
            var values = _columns.Select(column => cells.GetValueOrDefault(column, ""));
            Console.WriteLine($"| {row} | {string.Join(" | ", values)} |");
        }
    }
}
