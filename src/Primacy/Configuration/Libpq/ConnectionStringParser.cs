using System.Text;
using Primacy.Postgres;

namespace Primacy.Configuration.Libpq;

/// <summary>
/// Parses both formats of libpq's connection strings. Npgsql's own format differs. See
/// https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNSTRING.
/// </summary>
internal static class ConnectionStringParser
{
    public static bool IsUri(string text) => ConnectionUriParser.Prefix(text) is { };

    /// <summary>Returns the parameters in the order written, up to the first error.</summary>
    public static IReadOnlyList<ConnectionParameter> Parse(string text, out ConnectionStringError? error) =>
        ConnectionUriParser.Prefix(text) is { } prefix
            ? new ConnectionUriParser(text, prefix.Length).Parse(out error)
            : new KeywordValueParser(text).Parse(out error);
}

/// <summary>
/// Parses <c>host=db1,db2 user=primacy password='a b'</c>. Spaces around "=" are optional, values with spaces are in
/// single quotes, and a backslash escapes the next character, inside quotes and outside. See
/// https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNSTRING-KEYWORD-VALUE.
/// </summary>
internal sealed class KeywordValueParser(string text)
{
    readonly List<ConnectionParameter> _parameters = [];
    int _at;

    bool IsAtEnd => _at >= text.Length;

    public IReadOnlyList<ConnectionParameter> Parse(out ConnectionStringError? error)
    {
        error = null;
        SkipSpace();
        while (error is null && !IsAtEnd)
        {
            error = ReadParameter();
            SkipSpace();
        }
        return _parameters;
    }

    ConnectionStringError? ReadParameter()
    {
        var start = _at;
        while (!IsAtEnd && text[_at] != '=' && !IsSpace(text[_at]))
            _at++;
        var keyword = text[start.._at];
        SkipSpace();
        if (keyword.Length == 0)
            return new(start, "missing parameter name before '='");
        if (IsAtEnd && start == 0)
            return new(start, "invalid connection string: specify a host as host=NAME");
        if (IsAtEnd || text[_at] != '=')
            return new(start, $"missing '=' after {Shown(keyword)}: put values with spaces in single quotes");
        _at++;
        SkipSpace();
        var valueStart = _at;
        if (ReadValue() is not { } value)
            return new(valueStart, $"unterminated quoted value of {Shown(keyword)}");
        _parameters.Add(new ConnectionParameter(keyword, value, start, valueStart));
        return null;
    }

    /// <summary>Returns the value; null when its quote is not closed.</summary>
    string? ReadValue()
    {
        var value = new StringBuilder();
        var isQuoted = TrySkipQuote();
        for (; !IsAtEnd && (isQuoted ? text[_at] != '\'' : !IsSpace(text[_at])); _at++)
        {
            if (text[_at] == '\\' && ++_at >= text.Length)
                break;
            value.Append(text[_at]);
        }
        return !isQuoted || TrySkipQuote() ? value.ToString() : null;
    }

    bool TrySkipQuote()
    {
        var isQuote = !IsAtEnd && text[_at] == '\'';
        if (isQuote)
            _at++;
        return isQuote;
    }

    /// <summary>
    /// Shows a word only if it is a known parameter, as it may be the rest of a password with spaces.
    /// </summary>
    static string Shown(string word) => LibpqKeywords.Find(word) is { } keyword ? $"'{keyword.Name}'" : "this word";

    void SkipSpace()
    {
        while (!IsAtEnd && IsSpace(text[_at]))
            _at++;
    }

    /// <summary>The same characters as C's isspace(), which libpq uses.</summary>
    static bool IsSpace(char c) => c is ' ' or (>= '\t' and <= '\r');
}
