namespace Primacy;

/// <summary>
/// The merge's SQL, the manual and the other files in the program. They have an assembly of their own, so that a change
/// to one of them compiles nothing else.
/// </summary>
public static class EmbeddedFiles
{
    public static IReadOnlyList<string> Names { get; } = typeof(EmbeddedFiles).Assembly.GetManifestResourceNames();

    /// <summary>Opens a file; null if there is none with this name.</summary>
    public static Stream? Open(string name) => typeof(EmbeddedFiles).Assembly.GetManifestResourceStream(name);

    public static string ReadText(string name)
    {
        using var reader = new StreamReader(Open(name) ?? throw new ArgumentException($"{name} is not embedded."));
        return reader.ReadToEnd();
    }
}
