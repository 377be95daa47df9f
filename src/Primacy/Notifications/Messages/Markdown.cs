using System.Text;

namespace Primacy.Notifications.Messages;

/// <summary>Escapes names that servers chose for receivers that render Markdown.</summary>
internal static class Markdown
{
    const string Special = "\\`*_[]#~|>";

    /// <summary>Leaves room for escapes, so that a command that fits a fact is not cut here.</summary>
    const int FactMax = 1500;

    /// <summary>An invisible character that keeps "@all" and "&lt;!channel>" from being mentions.</summary>
    const char WordJoiner = '\u2060';

    public static string Escape(string text, int most) => TextSanitizer.Escape(text, most, Escape);

    static string Escape(Rune rune) =>
        rune.Value switch
        {
            '@' or '<' => $"{rune}{WordJoiner}",
            < 128 when Special.Contains((char)rune.Value, StringComparison.Ordinal) => $"\\{rune}",
            _ => rune.ToString(),
        };

    /// <summary>Renders the title. The brackets around the status need no escape, which a phone might show.</summary>
    public static string TitleOf(IncidentMessage message, int most) =>
        message.CustomTitle ?? $"[{message.Heading}] {Escape(message.Subject, most - message.Heading.Length - 3)}";

    /// <summary>Renders a message without its title, at most <paramref name="most"/> characters long.</summary>
    public static string TextOf(IncidentMessage message, int most)
    {
        if (message.CustomText is { } custom)
            return TextSanitizer.Truncate(custom, most);
        var lines = message
            .Facts.Where(fact => !fact.IsDetail)
            .Select(LineOf)
            .Prepend($"{Escape(message.Problem, most / 2)}\n");
        if (message.Link is { } link)
            lines = lines.Append($"[Open the page]({link.AbsoluteUri})\n");
        var text = new StringBuilder();
        foreach (var line in lines.Concat(message.Facts.Where(fact => fact.IsDetail).Select(LineOf)))
        {
            // A line that is cut could end within its markup.
            if (text.Length + line.Length + 1 > most)
                break;
            text.Append(text.Length > 0 ? "\n" : "").Append(line);
        }
        return text.ToString();
    }

    static string LineOf(MessageFact fact) =>
        fact.IsLink
            ? $"**{Escape(fact.Name, 200)}:** {fact.Text}"
            : $"**{Escape(fact.Name, 200)}:** {Escape(fact.Text, FactMax)}";
}
