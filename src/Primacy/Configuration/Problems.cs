using System.Diagnostics.CodeAnalysis;

namespace Primacy.Configuration;

/// <summary>Collects the problems of a configuration, so that they are reported at once.</summary>
internal sealed class Problems
{
    /// <summary>The limit for each kind, because a problem is compared with all others and all secrets.</summary>
    const int CountMax = 200;

    readonly List<ConfigurationError> _errors = [];
    readonly List<ConfigurationError> _warnings = [];
    readonly List<ConfigurationError> _notes = [];
    readonly HashSet<string> _checked = [];

    public PossibleSecrets Secrets { get; } = new();

    public bool Any => _errors.Count > 0;

    /// <summary>The errors by line and column. Sources are in the order of their first error.</summary>
    public IReadOnlyList<ConfigurationError> Errors => InOrder(_errors);

    public IReadOnlyList<ConfigurationError> Warnings => InOrder(_warnings);

    /// <summary>Information for the log.</summary>
    public IReadOnlyList<ConfigurationError> Notes => InOrder(_notes);

    public void Add(SourceLocation at, string message) => Add(_errors, at, message);

    public void AddUnreadable(Setting file, string message) => Add(_errors, file.At, message, file.Value);

    public void Warn(SourceLocation at, string message) => Add(_warnings, at, message);

    public void Note(SourceLocation at, string message) => Add(_notes, at, message);

    /// <summary>Reads a file. If that fails, adds the error with its reason and returns null.</summary>
    public T? TryRead<T>(SourceLocation at, string error, Func<T?> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Add(at, $"{error}: {FilePermissions.DescribeError(e)}");
            return null;
        }
    }

    /// <summary>Returns true once for each subject, so that a file of a thousand clusters is checked once.</summary>
    public bool IsUnchecked(string subject) => _checked.Add(subject);

    /// <summary>Adds a problem once: defaults are read again for each cluster.</summary>
    void Add(List<ConfigurationError> all, SourceLocation at, string message, string? unreadable = null)
    {
        if (all.Count == CountMax)
            all.Add(new(at.Source, null, null, $"only {CountMax} of the problems are shown"));
        if (all.Count > CountMax)
            return;
        var error = new ConfigurationError(at.Source, at.Line, at.Column, Secrets.RemoveFrom(message, at))
        {
            UnreadableFile = unreadable,
        };
        if (!all.Contains(error))
            all.Add(error);
    }

    static ConfigurationError[] InOrder(List<ConfigurationError> all) =>
        [.. all.GroupBy(e => e.Source).SelectMany(g => g.OrderBy(e => e.Line).ThenBy(e => e.Column))];
}

/// <summary>A problem in the configuration and its position, as in <see cref="SourceLocation"/>.</summary>
/// <param name="Message">The problem and its solution. Never contains a secret.</param>
internal sealed record ConfigurationError(string Source, int? Line, int? Column, string Message)
{
    /// <summary>The path, as configured, of a file that is named at this position and cannot be read.</summary>
    public string? UnreadableFile { get; init; }

    public override string ToString() =>
        (Line, Column) switch
        {
            ({ } line, { } column) => $"{Source}:{line}:{column}: {Message}",
            (null, { } column) => $"{Source}, character {column}: {Message}",
            _ => $"{Source}: {Message}",
        };
}

/// <summary>The position of a value in the configuration.</summary>
/// <param name="Source">The path of a file, "CONNINFO", an option or an environment variable.</param>
/// <param name="Line">The line, from 1; null outside of files.</param>
/// <param name="Column">The character, from 1; null when the whole source is meant.</param>
/// <param name="IsExact">
/// True if the source contains the value literally, without escapes, so that offsets can be added.
/// </param>
internal sealed record SourceLocation(string Source, int? Line = null, int? Column = null, bool IsExact = false)
{
    /// <summary>Returns the position some characters further on, if it is known exactly.</summary>
    public SourceLocation Offset(int characters) =>
        IsExact && Column is { } ? this with { Column = Column + characters } : this;
}

/// <summary>A value and its position.</summary>
internal sealed record Setting(string Value, SourceLocation At)
{
    /// <summary>Returns the value of an option; null if it is not given.</summary>
    [return: NotNullIfNotNull(nameof(value))]
    public static Setting? From(string option, string? value) => value is null ? null : new(value, new(option));
}
