namespace Primacy.Notifications.Messages;

/// <summary>Fits sentences with commands into a message, so that each command is complete or left out.</summary>
internal static class AdviceText
{
    const string Omitted = " … (too long for this message; the cluster's page has the command)";

    /// <summary>Returns one sanitized line of at most <paramref name="most"/> characters.</summary>
    public static string ToSingleLine(string text, int most)
    {
        var (line, longer) = (TextSanitizer.ToSingleLine(text, most), TextSanitizer.ToSingleLine(text, 2 * most));
        if (line == longer || !CommandText.HasCommand(line))
            return line;
        var end = most - Omitted.Length;
        return CommandText.FindStartAround(longer, end) is { } start
            ? longer[..start].TrimEnd() + Omitted
            : TextSanitizer.Truncate(longer, end + 1);
    }

    public static string ToLines(string text, int most) => BreakAfterCommands(ToSingleLine(text, most));

    /// <summary>Further lines are indented, so that a server's text cannot pass for a fact.</summary>
    public static string BreakAfterCommands(string sentences)
    {
        var lines = CommandText.Split(sentences).Chunk(2).Select(parts => string.Join(' ', parts));
        return string.Join("\n  ", lines.Where(line => line.Length > 0));
    }
}
