using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.RegularExpressions;
using Primacy.Analysis;

namespace Primacy.Notifications.Messages;

/// <summary>
/// A user's template for titles and texts. It supports placeholders in braces and no logic, so that rendering cannot
/// fail. {{ and }} are literal braces. A line whose placeholders are all empty is omitted.
/// </summary>
internal sealed partial class MessageTemplate
{
    /// <summary>The pieces of each line: literal text and placeholder names in turn.</summary>
    readonly string[][] _lines;

    MessageTemplate(string source) =>
        (Source, _lines) = (source, [.. source.ReplaceLineEndings("\n").TrimEnd('\n').Split('\n').Select(Pieces)]);

    public string Source { get; }

    /// <summary>Parses a template; returns false and the error if it is invalid.</summary>
    /// <param name="isKnown">Checks the name of a placeholder; null for <see cref="TemplatePlaceholders"/>.</param>
    public static bool TryParse(
        string source,
        [NotNullWhen(true)] out MessageTemplate? template,
        [NotNullWhen(false)] out MessageTemplateError? error,
        Func<string, bool>? isKnown = null
    )
    {
        isKnown ??= name => TemplatePlaceholders.Find(name) is { };
        error = Place().Matches(source).Select(match => ErrorOf(match, isKnown)).FirstOrDefault(one => one is not null);
        template = error is null ? new MessageTemplate(source) : null;
        return template is not null;
    }

    /// <summary>Renders the template.</summary>
    /// <param name="value">Returns the value of a placeholder by its name.</param>
    public string Fill(Func<string, string> value)
    {
        var text = new StringBuilder();
        foreach (var pieces in _lines)
        {
            var values = pieces.Where((_, i) => i % 2 == 1).Select(value).ToArray();
            if (values.Length > 0 && values.All(one => one.Length == 0))
                continue;
            text.Append(text.Length > 0 ? "\n" : "");
            for (var i = 0; i < pieces.Length; i++)
                text.Append(i % 2 == 0 ? pieces[i] : values[i / 2]);
        }
        return text.ToString();
    }

    public override bool Equals(object? obj) => obj is MessageTemplate other && other.Source == Source;

    public override int GetHashCode() => Source.GetHashCode(StringComparison.Ordinal);

    static MessageTemplateError? ErrorOf(Match match, Func<string, bool> isKnown) =>
        match switch
        {
            { Value: "{{" or "}}" } => null,
            { Value: "{" } => new("contains a '{' without '}': write {{ for a literal brace"),
            { Value: "}" } => new("contains a '}' without '{': write }} for a literal brace"),
            _ when isKnown(match.Groups[1].Value) => null,
            _ => new($"contains the unknown placeholder {match.Value}", match.Groups[1].Value),
        };

    /// <summary>Splits a line into text, name, text, name, text.</summary>
    static string[] Pieces(string line)
    {
        List<string> pieces = [];
        var (text, end) = (new StringBuilder(), 0);
        foreach (Match match in Place().Matches(line))
        {
            text.Append(line.AsSpan(end, match.Index - end));
            end = match.Index + match.Length;
            if (match.Groups[1].Success)
            {
                pieces.AddRange([text.ToString(), match.Groups[1].Value]);
                text.Clear();
            }
            else
            {
                text.Append(match.Value[0]);
            }
        }
        return [.. pieces, text.Append(line.AsSpan(end)).ToString()];
    }

    [GeneratedRegex(@"\{\{|\}\}|\{([^{}\n]*)\}|[{}]")]
    private static partial Regex Place();
}

/// <summary>Custom templates of a receiver.</summary>
/// <param name="Title">Template of the title; null for the default title.</param>
/// <param name="Text">Template of the text; null for the default text.</param>
internal sealed record MessageTemplates(MessageTemplate? Title, MessageTemplate? Text)
{
    const int TitleMax = 300;

    /// <summary>Length that every receiver accepts, even if escaping turns each character into six.</summary>
    const int TextMax = 4000;

    public static MessageTemplates None { get; } = new(null, null);

    /// <summary>Renders the title; returns null without a template.</summary>
    /// <param name="escape">Escapes a value for the receiver's markup.</param>
    public string? TitleOf(IncidentMessage message, Func<string, string> escape) =>
        Title is null ? null : TextSanitizer.ToSingleLine(Fill(Title, message, escape), TitleMax);

    /// <summary>Renders the text; returns null without a template.</summary>
    public string? TextOf(IncidentMessage message, Func<string, string> escape) =>
        Text is null ? null : TextSanitizer.Truncate(Fill(Text, message, escape), TextMax);

    static string Fill(MessageTemplate template, IncidentMessage message, Func<string, string> escape) =>
        template.Fill(name => escape(TemplatePlaceholders.Find(name)!.GetValue(message)));
}

/// <summary>A placeholder for templates, written as its name in braces.</summary>
/// <param name="GetValue">Returns the value for a message; empty if the message has none.</param>
internal sealed record TemplatePlaceholder(string Name, Func<IncidentMessage, string> GetValue);

/// <summary>All placeholders that templates can use.</summary>
internal static class TemplatePlaceholders
{
    const int LineMax = 1000;

    public static IReadOnlyList<TemplatePlaceholder> All { get; } =
    [
        new("cluster", message => message.Incident.Cluster),
        new("verdict", message => message.Incident.Code.Slug),
        new("status", message => message.Status),
        new("severity", message => message.Severity),
        new("summary", message => message.Summary),
        new("since", message => HumanReadable.Utc(message.Incident.Since)),
        new("resolved", message => message.Incident.ResolvedAt is { } end ? HumanReadable.Utc(end) : ""),
        new("lasted", Lasted),
        new("keep", Keep),
        new("reason", message => Line(message.Incident.Verdict.Recommendation?.Reason)),
        new("how", message => message.Facts.FirstOrDefault(fact => fact.Kind is FactKind.Cause)?.Text ?? ""),
        new("written", message => Lines(message.Facts.Where(fact => fact.Kind is FactKind.Written))),
        new("next", message => Line(Headline.NextOf(message.Incident))),
        new("loss", message => Line(IncidentMessage.LossOf(message.Incident.Verdict))),
        new("facts", message => Lines(message.Facts)),
        new("link", message => message.Link?.AbsoluteUri ?? ""),
        new("runbook", message => message.Runbook?.AbsoluteUri ?? ""),
        new("incident", message => message.Incident.Key),
    ];

    public static TemplatePlaceholder? Find(string name) => All.FirstOrDefault(one => one.Name == name);

    static string Lasted(IncidentMessage message) =>
        message.Incident is { ResolvedAt: { } end, Since: var since } && end > since
            ? HumanReadable.Elapsed(end - since)
            : "";

    static string Keep(IncidentMessage message) =>
        message.Incident.Verdict.Recommendation switch
        {
            PrimaryRecommendation.Keep keep => Line(keep.Instance.Name),
            PrimaryRecommendation.Undecidable { IsPending: true } => "not known yet",
            PrimaryRecommendation.Undecidable => "not decided",
            _ => "",
        };

    static string Line(string? text) => AdviceText.ToSingleLine(text ?? "", LineMax);

    static string Lines(IEnumerable<MessageFact> facts) =>
        string.Join('\n', facts.Select(fact => $"{fact.Name}: {fact.Text}"));
}

/// <summary>Error in a template.</summary>
/// <param name="Message">The error, as a phrase whose subject is the template: "contains …".</param>
/// <param name="UnknownPlaceholder">Name of the unknown placeholder; null for other errors.</param>
internal sealed record MessageTemplateError(string Message, string? UnknownPlaceholder = null);
