namespace Primacy.Files;

/// <summary>Reads text files in UTF-8, or in UTF-16 or UTF-32 with a byte order mark.</summary>
internal static class TextFile
{
    /// <summary>The end of a message about a part of a file.</summary>
    public const string NotUtf8 = "is not UTF-8, but perhaps Windows-1252 or Latin-1: save the file as UTF-8";

    public const string HasZeroBytes = "the file is binary, or UTF-16 without a byte order mark: save it as UTF-8";

    /// <summary>Returns the index of the first character that replaces an invalid byte; -1 if there is none.</summary>
    public static int IndexOfUndecoded(string text) => text.IndexOf('\uFFFD', StringComparison.Ordinal);

    /// <exception cref="IOException">The file cannot be read, or has another encoding.</exception>
    public static string Read(string path)
    {
        var text = InputFile.ReadAllText(path);
        if (text.Contains('\0', StringComparison.Ordinal))
            throw new IOException(HasZeroBytes);
        var index = IndexOfUndecoded(text);
        if (index >= 0)
            throw new IOException($"line {text.AsSpan(0, index).Count('\n') + 1} {NotUtf8}");
        return text;
    }
}
