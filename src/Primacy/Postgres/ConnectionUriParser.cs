using System.Globalization;
using System.Text;

namespace Primacy.Postgres;

/// <summary>A parameter of a connection string.</summary>
/// <param name="Keyword">The name as written.</param>
/// <param name="Value">The value, unquoted and decoded.</param>
/// <param name="KeywordAt">The offset of the name, from 0.</param>
/// <param name="ValueAt">The offset of the value, from 0.</param>
internal sealed record ConnectionParameter(string Keyword, string Value, int KeywordAt, int ValueAt);

/// <summary>
/// Percent-decoding as in libpq: invalid escapes are errors, unlike in Uri.UnescapeDataString, and "+" stays "+".
/// </summary>
internal static class PercentEncoding
{
    /// <summary>
    /// Returns the decoded text; null when the escape at <paramref name="errorAt"/> is invalid or encodes a zero byte.
    /// </summary>
    public static string? Decode(string text, out int errorAt)
    {
        var bytes = new List<byte>(text.Length);
        for (var at = 0; at < text.Length; at++)
        {
            errorAt = at;
            if (text[at] != '%')
            {
                var length = char.IsSurrogatePair(text, at) ? 2 : 1;
                bytes.AddRange(Encoding.UTF8.GetBytes(text.Substring(at, length)));
                at += length - 1;
            }
            else if (Byte(text.AsSpan(at + 1)) is { } value and not 0)
            {
                bytes.Add(value);
                at += 2;
            }
            else
            {
                return null;
            }
        }
        errorAt = -1;
        return Encoding.UTF8.GetString([.. bytes]);
    }

    static byte? Byte(ReadOnlySpan<char> rest) =>
        rest.Length >= 2
        && byte.TryParse(rest[..2], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var value)
            ? value
            : null;
}

/// <summary>The error at which parsing a connection string stopped.</summary>
/// <param name="At">The offset, from 0.</param>
/// <param name="Message">The problem. Never contains a value, which may be a secret.</param>
internal sealed record ConnectionStringError(int At, string Message);

/// <summary>
/// Parses <c>postgresql://user:password@host1:port1,host2:port2/dbname?name=value</c>. All parts are optional and are
/// percent-decoded after splitting. System.Uri supports only one host. See
/// https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNSTRING-URIS.
/// </summary>
internal sealed class ConnectionUriParser(string text, int start)
{
    static readonly string[] Prefixes = ["postgresql://", "postgres://"];

    readonly List<ConnectionParameter> _parameters = [];
    int _at = start;
    ConnectionStringError? _error;

    /// <summary>Returns the scheme of a connection URI; null when the text is not one.</summary>
    public static string? Prefix(string text) =>
        Prefixes.FirstOrDefault(prefix => text.StartsWith(prefix, StringComparison.Ordinal));

    char Current => _at < text.Length ? text[_at] : '\0';

    bool HasMore => _error is null && _at < text.Length;

    public IReadOnlyList<ConnectionParameter> Parse(out ConnectionStringError? error)
    {
        ReadCredentials();
        ReadHosts();
        if (HasMore && Current == '/')
            ReadDatabase();
        if (HasMore && Current == '?')
            ReadQuery();
        error = _error;
        return _parameters;
    }

    /// <summary>Reads the user and, after a colon, the password, if there is an "@" before the first slash.</summary>
    void ReadCredentials()
    {
        var end = text.AsSpan(_at).IndexOfAny('@', '/');
        if (end < 0 || text[_at + end] == '/')
            return;
        var at = _at + end;
        var colon = text.IndexOf(':', _at, end);
        Add("user", _at, colon < 0 ? at : colon);
        if (colon >= 0)
            Add("password", colon + 1, at);
        _at = at + 1;
    }

    void ReadHosts()
    {
        var first = _at;
        var hosts = new List<string>();
        var ports = new List<string>();
        while (_error is null)
        {
            hosts.Add(ReadHost());
            ports.Add(Current == ':' ? ReadPort() : "");
            if (Current != ',')
                break;
            _at++;
        }
        if (_error is { })
            return;
        // A single empty host means that none is given, while "h1,,h2" has an empty one in the middle.
        if (hosts.Count > 1 || hosts[0].Length > 0)
            AddDecoded("host", string.Join(',', hosts), first);
        // As in libpq, hosts without a port in a list have the built-in default, regardless of PGPORT.
        if (ports.Count > 1 || ports[0].Length > 0)
            AddDecoded("port", string.Join(',', ports), first);
    }

    string ReadHost()
    {
        if (Current != '[')
            return Take(":/?,");
        var open = _at++;
        var address = Take("]");
        if (Current != ']')
            _error = new(open, "missing ']' after the IPv6 address");
        else if (address.Length == 0)
            _error = new(open, "empty IPv6 address between '[' and ']'");
        else if (++_at < text.Length && !":/?,".Contains(Current, StringComparison.Ordinal))
            _error = new(_at, "an IPv6 address must be followed by ':', '/', ',' or '?'");
        return address;
    }

    string ReadPort()
    {
        _at++;
        return Take("/?,");
    }

    void ReadDatabase()
    {
        var begin = ++_at;
        Take("?");
        Add("dbname", begin, _at);
    }

    void ReadQuery()
    {
        while (HasMore)
        {
            var begin = ++_at;
            Take("&");
            if (_at > begin || _at < text.Length)
                ReadQueryParameter(begin, _at);
        }
    }

    void ReadQueryParameter(int begin, int end)
    {
        var equals = text.IndexOf('=', begin, end - begin);
        if (equals < 0)
            _error = new(begin, "missing '=' in a parameter after '?'");
        else if (text.IndexOf('=', equals + 1, end - equals - 1) is var second and >= 0)
            _error = new(second, "unexpected second '=' in a parameter: write it as %3D");
        else if (Decode(begin, equals) is { } keyword && Decode(equals + 1, end) is { } value)
        {
            // JDBC's spelling of sslmode=require.
            var isJdbc = keyword == "ssl" && value == "true";
            _parameters.Add(new(isJdbc ? "sslmode" : keyword, isJdbc ? "require" : value, begin, equals + 1));
        }
    }

    /// <summary>Returns the text up to the next of these characters or to the end, and moves there.</summary>
    string Take(string until)
    {
        var begin = _at;
        var length = text.AsSpan(begin).IndexOfAny(until);
        _at = length < 0 ? text.Length : begin + length;
        return text[begin.._at];
    }

    void Add(string keyword, int begin, int end)
    {
        if (end > begin && Decode(begin, end) is { } value)
            _parameters.Add(new(keyword, value, begin, begin));
    }

    void AddDecoded(string keyword, string encoded, int at)
    {
        if (PercentEncoding.Decode(encoded, out _) is { } value)
            _parameters.Add(new(keyword, value, at, at));
        else
            _ = Decode(at, _at);
    }

    string? Decode(int begin, int end)
    {
        var decoded = PercentEncoding.Decode(text[begin..end], out var errorAt);
        if (decoded is null)
            _error ??= new(
                begin + errorAt,
                "'%' must be followed by two hexadecimal digits other than 00: write '%' as %25"
            );
        return decoded;
    }
}
