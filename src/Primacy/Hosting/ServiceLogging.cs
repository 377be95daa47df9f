using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Console;

namespace Primacy.Hosting;

/// <summary>Configures logging to standard error, for terminals or systemd.</summary>
internal static class ServiceLogging
{
    public static void Configure(ILoggingBuilder logging)
    {
        logging.AddFilter("Microsoft", LogLevel.Warning);
        logging.AddFilter("System", LogLevel.Warning);
        // WatchService prints errors of the start itself.
        logging.AddFilter("Microsoft.Extensions.Hosting", LogLevel.None);
        logging.AddConsole(console =>
        {
            console.FormatterName = LogLineFormatter.FormatterName;
            console.LogToStandardErrorThreshold = LogLevel.Trace;
            // A log that is not read, or whose disk hangs, must not stop those that write to it.
            console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
        });
        logging.Services.AddSingleton<ConsoleFormatter>(
            new LogLineFormatter(TimeProvider.System, IsForSystemd, IsColoured)
        );
    }

    /// <summary>Prints a message before the log exists or after it has ended, with a priority for systemd.</summary>
    public static void Print(LogLevel level, string message) =>
        Console.Error.WriteLine(IsForSystemd ? $"<{LogLineFormatter.PriorityOf(level)}>{message}" : message);

    /// <summary>
    /// True if standard error is the systemd journal. Programs that redirect it to a file inherit the variable, so the
    /// socket is compared. See systemd.exec(5).
    /// </summary>
    static bool IsForSystemd { get; } =
        Environment.GetEnvironmentVariable("JOURNAL_STREAM")?.Split(':') is [_, var inode]
        && new FileInfo("/proc/self/fd/2").LinkTarget == $"socket:[{inode}]";

    /// <summary>See https://no-color.org.</summary>
    static bool IsColoured =>
        !Console.IsErrorRedirected && string.IsNullOrEmpty(Environment.GetEnvironmentVariable("NO_COLOR"));
}

/// <summary>
/// Formats log entries as one line with time, level and message. The built-in formatters also print the logger category
/// and an event ID, which are of no use to operators.
/// </summary>
/// <param name="time">The clock; times are written in UTC.</param>
/// <param name="isForSystemd">
/// Whether the output goes to the systemd journal, which adds the time itself and reads the level from a prefix. See
/// https://www.freedesktop.org/software/systemd/man/latest/sd-daemon.html.
/// </param>
internal sealed class LogLineFormatter(TimeProvider time, bool isForSystemd, bool isColoured)
    : ConsoleFormatter(FormatterName)
{
    public const string FormatterName = "primacy";

    const string Plain = "\e[0m";

    /// <summary>The maximum length of a message; the rest is cut off.</summary>
    const int MessageLengthMax = 8000;

    public override void Write<TState>(
        in LogEntry<TState> logEntry,
        IExternalScopeProvider? scopeProvider,
        TextWriter textWriter
    )
    {
        var (level, colour, priority) = Describe(logEntry.LogLevel);
        var word = isColoured ? $"{colour}{level, -7}{Plain}" : level.PadRight(7);
        textWriter.Write(
            isForSystemd ? $"<{priority}>" : $"{time.GetUtcNow().UtcDateTime:yyyy-MM-dd'T'HH:mm:ss.fff'Z'} {word} "
        );
        textWriter.Write(ToOneLine(logEntry.Formatter(logEntry.State, logEntry.Exception)));
        if (logEntry.Exception is { } exception)
            textWriter.Write($" {exception}");
        textWriter.Write('\n');
    }

    /// <summary>
    /// Names and reasons from users and servers can contain line breaks, terminal escape sequences and bidirectional
    /// control characters, with which a forged log entry could be made.
    /// </summary>
    static string ToOneLine(string message) => HiddenCharacters.ReplaceWithSpaces(message, MessageLengthMax);

    /// <summary>Returns the priority of syslog(3).</summary>
    public static int PriorityOf(LogLevel level) => Describe(level).Priority;

    static (string Word, string Colour, int Priority) Describe(LogLevel level) =>
        level switch
        {
            LogLevel.Critical => ("fatal", "\e[1;31m", 2),
            LogLevel.Error => ("error", "\e[31m", 3),
            LogLevel.Warning => ("warning", "\e[33m", 4),
            LogLevel.Information => ("info", "\e[32m", 6),
            _ => ("debug", "\e[90m", 7),
        };
}
