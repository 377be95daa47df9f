using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Unicode;

namespace Primacy.Web;

/// <summary>
/// Encodes for HTML and replaces hidden characters with a visible sign. Names come from monitored servers and must not
/// change how the text beside them reads.
/// </summary>
internal sealed unsafe class VisibleHtmlEncoder : HtmlEncoder
{
    const int Replacement = 0xFFFD;

    static readonly HtmlEncoder s_html = Create(UnicodeRanges.All);

    public static VisibleHtmlEncoder Encoder { get; } = new();

    public override int MaxOutputCharactersPerInputCharacter => s_html.MaxOutputCharactersPerInputCharacter;

    public override int FindFirstCharacterToEncode(char* text, int textLength) =>
        this.FindFirstToEncode(new(text, textLength));

    public override bool TryEncodeUnicodeScalar(
        int unicodeScalar,
        char* buffer,
        int bufferLength,
        out int numberOfCharactersWritten
    )
    {
        var shown = IsReplaced(unicodeScalar) ? Replacement : unicodeScalar;
        return s_html.TryEncodeUnicodeScalar(shown, buffer, bufferLength, out numberOfCharactersWritten);
    }

    public override bool WillEncode(int unicodeScalar) => s_html.WillEncode(unicodeScalar) || IsReplaced(unicodeScalar);

    static bool IsReplaced(int scalar) => scalar is not ('\n' or '\r' or '\t') && HiddenCharacters.Contains(scalar);
}

/// <summary>
/// Escapes only what JSON requires, and hidden characters. Programs read the same text, and a response stays readable
/// and harmless on a terminal.
/// </summary>
internal sealed unsafe class VisibleJsonEncoder : JavaScriptEncoder
{
    static readonly JavaScriptEncoder s_relaxed = UnsafeRelaxedJsonEscaping;

    public static VisibleJsonEncoder Encoder { get; } = new();

    public override int MaxOutputCharactersPerInputCharacter => s_relaxed.MaxOutputCharactersPerInputCharacter;

    public override int FindFirstCharacterToEncode(char* text, int textLength) =>
        this.FindFirstToEncode(new(text, textLength));

    public override bool TryEncodeUnicodeScalar(
        int unicodeScalar,
        char* buffer,
        int bufferLength,
        out int numberOfCharactersWritten
    ) =>
        IsEscapedHere(unicodeScalar)
            ? new Span<char>(buffer, bufferLength).TryWrite(
                CultureInfo.InvariantCulture,
                $"\\u{unicodeScalar:x4}",
                out numberOfCharactersWritten
            )
            : s_relaxed.TryEncodeUnicodeScalar(unicodeScalar, buffer, bufferLength, out numberOfCharactersWritten);

    public override bool WillEncode(int unicodeScalar) =>
        s_relaxed.WillEncode(unicodeScalar) || IsEscapedHere(unicodeScalar);

    /// <summary>The relaxed encoder escapes ASCII's control characters, and all beyond the first 65,536.</summary>
    static bool IsEscapedHere(int scalar) => scalar is > 0x7F and <= char.MaxValue && HiddenCharacters.Contains(scalar);
}

/// <summary>The search that both encoders share.</summary>
internal static class VisibleEncoders
{
    /// <summary>Returns the index of the first character to encode; -1 if there is none.</summary>
    public static int FindFirstToEncode(this TextEncoder encoder, ReadOnlySpan<char> text)
    {
        for (var i = 0; i < text.Length; i++)
        {
            if (char.IsSurrogate(text[i]) || encoder.WillEncode(text[i]))
                return i;
        }
        return -1;
    }
}
