using System.Text;
using Primacy.Notifications.Messages;
using Primacy.Web.Api;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace Primacy.Cli;

/// <summary>Writes text, tables and trees. Colours are used, and tables wrapped, only on a terminal.</summary>
internal sealed class ConsoleOutput(TextWriter output)
{
    /// <summary>Wide enough to never wrap: the output may be piped into grep.</summary>
    const int WidthWithoutTerminal = 10_000;

    const int TextMax = 2_000;

    const int LineMax = 8_000;

    /// <summary>Separates the lines of a cell.</summary>
    const string NextLine = "\n  ";

    readonly bool _isTerminal = IsTerminal(output);

    /// <summary>True for texts with values of rows, of which no part may look like a command to copy.</summary>
    public bool ShowsValues { get; init; }

    /// <summary>The width of the terminal; null for a file or a pipe.</summary>
    public int? Columns { get; init; } = IsTerminal(output) ? TerminalWidth : null;

    int TextWidth => Columns ?? 80;

    /// <summary>See https://no-color.org.</summary>
    bool IsColoured => _isTerminal && string.IsNullOrEmpty(Environment.GetEnvironmentVariable("NO_COLOR"));

    /// <summary>The columns of the terminal. Some pseudo-terminals report 0.</summary>
    public static int TerminalWidth => Console.WindowWidth is > 0 and var width ? width : 80;

    /// <summary>The rows of the terminal.</summary>
    public static int TerminalHeight => Console.WindowHeight is > 0 and var height ? height : 24;

    public static bool IsTerminal(TextWriter output) =>
        ReferenceEquals(output, Console.Out) && !Console.IsOutputRedirected;

    /// <summary>
    /// Removes control characters, which could move the cursor, and bidirectional overrides. Names and messages come
    /// from servers and are not trusted. A long text is cut, unless it has a command.
    /// </summary>
    public static string Sanitize(string text) => TextSanitizer.ToSingleLine(text, LimitOf(text, TextMax));

    /// <summary>Joins lines into one table cell.</summary>
    public static string MultilineCell(IEnumerable<string> lines) => string.Join(NextLine, lines.Select(Sanitize));

    /// <summary>Quotes a name for the shell where necessary.</summary>
    public static string ShellQuoted(string name) => ShellWord.Of(Sanitize(name));

    /// <summary>Writes a title and indented sentences; nothing if the list is empty.</summary>
    public void Section(string title, IReadOnlyList<string> lines) => Block(title, lines, one => Paragraph(one, "  "));

    /// <summary>Writes a title and lines that are copied, and so never wrapped; nothing if there are none.</summary>
    public void Commands(string title, IReadOnlyList<string> lines) =>
        Block(title, lines, one => WriteCommand("  ", one));

    void Block(string title, IReadOnlyList<string> lines, Action<string> write)
    {
        if (lines.Count == 0)
            return;
        Line();
        Sentences(title);
        foreach (var line in lines)
            write(line);
    }

    /// <summary>Writes sentences after a label, wrapped between words. A command gets a line of its own.</summary>
    public void Paragraph(string text, string label = "")
    {
        var margin = new string(' ', label.Trim().Length == 0 ? label.Length + 2 : label.Length);
        var parts = ShowsValues ? [Sanitize(text)] : CommandText.Split(Sanitize(text));
        foreach (var (index, part) in parts.Index().Where(one => one.Item.Length > 0))
        {
            if (index % 2 == 1)
            {
                WriteCommand($"{label}  ", part);
                label = margin;
                continue;
            }
            var line = "";
            foreach (var word in part.Split(' '))
            {
                if (line.Length > 0 && label.Length + line.Length + word.Length > TextWidth)
                {
                    Line(label + line.TrimEnd());
                    (label, line) = (margin, "");
                }
                line += $"{word} ";
            }
            Line(label + line.TrimEnd());
            label = margin;
        }
    }

    /// <summary>Writes sentences as one line, or as a paragraph if that is too wide for the terminal.</summary>
    public void Sentences(string text, string label = "")
    {
        if (label.Length + text.Length > Columns)
            Paragraph(text, label);
        else
            Line(label + text);
    }

    /// <summary>Writes the next action, and the command for it as the last line; nothing if there is none.</summary>
    public void Next(string? action, string? command, string label = "Next: ") =>
        Next(action, command is null ? [] : [command], label);

    /// <summary>Writes a next step that takes several commands.</summary>
    public void Next(string? action, IReadOnlyList<string> commands, string label)
    {
        if (action is null)
            return;
        Line();
        Paragraph(commands.Count == 0 ? action : $"{action}:", label);
        foreach (var command in commands)
            WriteCommand("  ", command);
    }

    public void Line(string text = "") => output.WriteLine(Safe(text, LineMax));

    /// <summary>Writes a line that is copied into a file, and so must not be cut off.</summary>
    public void WholeLine(string text) => output.WriteLine(Safe(text, int.MaxValue));

    /// <summary>
    /// Writes a line whose first word is coloured by severity. Only a terminal wraps it: Nagios reads a single line.
    /// </summary>
    public void Headline(string word, string rest)
    {
        var text = new Paragraph(word, new Style(ColourOf(word), decoration: Decoration.Bold));
        output.WriteLine(_isTerminal ? Render(text.Append(Safe(rest, LineMax))) : word + Safe(rest, LineMax));
    }

    /// <summary>Colours a text by the severity that a word stands for.</summary>
    public string Colored(string text, string word) =>
        IsColoured && ColourOf(word) is var colour && colour != Color.Default
            ? Render(new Text(text, new Style(colour)))
            : text;

    /// <summary>Writes a table without borders.</summary>
    public void Table(IReadOnlyList<string> titles, IEnumerable<IReadOnlyList<string>> rows)
    {
        var table = new Table().Border(TableBorder.None);
        foreach (var title in titles)
            table.AddColumn(new TableColumn(new Text(title)).PadLeft(0).PadRight(2));
        foreach (var row in rows)
            table.AddRow(row.Select(cell => new Text(Cell(cell), new Style(ColourOf(cell)))));
        // Spectre pads the last column too; trailing spaces disturb copying and diffs.
        foreach (var line in Render(table).TrimEnd('\n').Split('\n'))
            output.WriteLine(line.TrimEnd());
    }

    /// <summary>Writes a tree whose leaves are wrapped to the width of the terminal.</summary>
    public void Tree(string title, IEnumerable<StatementReport> statements)
    {
        var tree = new Tree(new Text(title, new Style(decoration: Decoration.Bold)));
        foreach (var statement in statements)
            AddNodes(tree, statement);
        foreach (var line in Render(tree, TextWidth).TrimEnd('\n').Split('\n'))
            output.WriteLine(line.TrimEnd());
    }

    static void AddNodes(IHasTreeNodes parent, StatementReport statement)
    {
        var node = parent.AddNode(new Text(Safe(statement.Text, TextMax), new Style(ColourOf(statement.Mark))));
        foreach (var child in statement.Below)
            AddNodes(node, child);
    }

    static string Cell(string cell) => string.Join(NextLine, cell.Split(NextLine).Select(line => Safe(line, TextMax)));

    /// <summary>
    /// Sanitizes a text only if it is too long or has control characters, to preserve the spaces of layouts.
    /// </summary>
    static string Safe(string text, int maxLength) =>
        LimitOf(text, maxLength) is var limit && (text.Length > limit || text.Any(TextSanitizer.IsUnsafe))
            ? TextSanitizer.ToSingleLine(text, limit)
            : text;

    static int LimitOf(string text, int usual) =>
        text.Length >= usual && CommandText.HasCommand(text) ? int.MaxValue : usual;

    void WriteCommand(string margin, string command) => output.WriteLine(margin + Safe(command, int.MaxValue));

    string Render(IRenderable content, int? width = null)
    {
        using var text = new StringWriter();
        var console = AnsiConsole.Create(
            new AnsiConsoleSettings
            {
                Ansi = IsColoured ? AnsiSupport.Yes : AnsiSupport.No,
                ColorSystem = IsColoured ? ColorSystemSupport.Standard : ColorSystemSupport.NoColors,
                Interactive = InteractionSupport.No,
                Out = new AnsiConsoleOutput(text),
            }
        );
        console.Profile.Width = width ?? Columns ?? WidthWithoutTerminal;
        console.Write(content);
        return text.ToString();
    }

    static Color ColourOf(string word) =>
        word switch
        {
            "OK" or "healthy" or "resolved" or "good" => Color.Green,
            "WARNING" or "UNKNOWN" or "warning" or "pending" or "blind" or "doubtful" => Color.Yellow,
            "CRITICAL" or "critical" or "firing" or "failed" or "grave" => Color.Red,
            "primary" => Color.Aqua,
            _ => Color.Default,
        };
}

/// <summary>
/// A full-screen view that is redrawn periodically and restores the terminal when disposed. Lines are truncated, and
/// the terminal's line wrap is off. See https://invisible-island.net/xterm/ctlseqs/ctlseqs.html.
/// </summary>
internal sealed class LiveScreen : IDisposable
{
    const string Enter = "\e[?1049h\e[?25l\e[?7l";
    const string Leave = "\e[?7h\e[?25h\e[?1049l";
    const string Home = "\e[H";
    const string EndOfLine = "\e[K";
    const string Below = "\e[J";

    /// <summary>The interval at which keys and the window size are polled.</summary>
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    static readonly TimeSpan RedrawInterval = TimeSpan.FromSeconds(1);

    readonly TextWriter _output;
    readonly ConsoleOutput _screen;

    public LiveScreen(TextWriter output)
    {
        (_output, _screen) = (output, new ConsoleOutput(output));
        _output.Write(Enter);
        _output.Flush();
    }

    /// <summary>Shows lines for the duration; returns true when the user quits.</summary>
    public async Task<bool> ShowAsync(
        Func<int, IReadOnlyList<TopLine>> lines,
        TimeSpan duration,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        using var timer = new PeriodicTimer(PollInterval, time);
        var (started, drawn, size) = (time.GetTimestamp(), 0L, (0, 0));
        while (time.GetElapsedTime(started) < duration)
        {
            var now = (ConsoleOutput.TerminalWidth, ConsoleOutput.TerminalHeight);
            if (now != size || time.GetElapsedTime(drawn) >= RedrawInterval)
            {
                (size, drawn) = (now, time.GetTimestamp());
                Draw(lines(size.Item2), size.Item1, size.Item2);
            }
            if (HasQuit())
                return true;
            await timer.WaitForNextTickAsync(cancellation);
        }
        return false;
    }

    public void Dispose()
    {
        _output.Write(Leave);
        _output.Flush();
    }

    /// <summary>Writes the whole screen at once to avoid flicker.</summary>
    void Draw(IReadOnlyList<TopLine> lines, int width, int height)
    {
        var shown = lines
            .Take(height)
            .Select(line => _screen.Colored(Truncate(line.Text, width), line.ColorKey) + EndOfLine);
        _output.Write($"{Home}{string.Join("\r\n", shown)}{Below}");
        _output.Flush();
    }

    /// <summary>Truncates by display width: some characters take two cells, some none.</summary>
    static string Truncate(string text, int width)
    {
        var (shown, used) = (new StringBuilder(), 0);
        foreach (var rune in text.EnumerateRunes())
        {
            used += new Segment(rune.ToString()).CellCount();
            if (used > width)
                break;
            shown.Append(rune.ToString());
        }
        return shown.ToString();
    }

    static bool HasQuit()
    {
        while (Console.KeyAvailable)
        {
            if (Console.ReadKey(intercept: true).KeyChar is 'q' or 'Q')
                return true;
        }
        return false;
    }
}
