using System.Globalization;
using Primacy.Cli;
using Spectre.Console;

namespace Primacy.Lab.Cli;

/// <summary>Prints the events of the demonstration with the elapsed time, and details below them.</summary>
internal sealed class DemoOutput(TextWriter output, TimeProvider time) : IProgress<string>
{
    const int MarginWidth = 20;

    /// <summary>The width at which primacy wraps its output in a pipe.</summary>
    const int ProgramWidth = 80;

    static readonly TimeSpan ReadingTime = TimeSpan.FromSeconds(3);

    // Spectre detects whether the output is a terminal; a pipe gets neither colours nor line breaks.
    readonly IAnsiConsole _console = AnsiConsole.Create(new() { Out = new AnsiConsoleOutput(output) });
    readonly long _started = time.GetTimestamp();

    public void WriteEvent(string mark, string colour, string sentence)
    {
        var since = time.GetElapsedTime(_started).TotalSeconds.ToString("0.0", CultureInfo.InvariantCulture);
        _console.WriteLine();
        Write($"[grey]{since, 6} s[/]  [{colour} bold]{mark.EscapeMarkup(), -9}[/]", sentence.EscapeMarkup());
    }

    public void WriteDetail(string sentence) => Write("", sentence.EscapeMarkup());

    /// <summary>Prints a line of a table or of another program, with its own spaces.</summary>
    public void WriteVerbatim(string line)
    {
        var width = _console.Profile.Out.IsTerminal ? _console.Profile.Width : int.MaxValue;
        var margin = new string(' ', Math.Clamp(width - ProgramWidth, 0, MarginWidth));
        foreach (var part in TextLayout.Wrap((margin + line).TrimEnd(), width))
            output.WriteLine(part);
    }

    /// <summary>Prints a question with its answer. A person who watches gets time to read it.</summary>
    public async Task WriteAnswerAsync(string question, string answer, CancellationToken cancellation)
    {
        Write($"{"", 10}[blue bold]answer[/]", $"{question.EscapeMarkup()}[blue bold]{answer.EscapeMarkup()}[/]");
        if (_console.Profile.Out.IsTerminal)
            await Task.Delay(ReadingTime, time, cancellation);
    }

    /// <summary>Prints a minor step of the lab.</summary>
    public void Report(string value) => Write("", $"[grey]{value.EscapeMarkup()} …[/]");

    void Write(string margin, string text)
    {
        // The console would break long lines to fit a width that a pipe does not have.
        if (!_console.Profile.Out.IsTerminal)
        {
            _console.Profile.Out.Writer.WriteLine($"{Markup.Remove(margin), -MarginWidth}{Markup.Remove(text)}");
            return;
        }
        // In a grid, wrapped lines are aligned with the text and not with the time.
        _console.Write(
            new Grid()
                .AddColumn(new GridColumn().NoWrap().Width(MarginWidth).Padding(0, 0, 0, 0))
                .AddColumn(new GridColumn().Padding(0, 0, 0, 0))
                .AddRow(margin, text)
        );
    }
}
