using System.Security.Authentication;
using System.Text;

namespace Primacy.Postgres;

/// <summary>Parses connection strings as libpq does, such as those in pg_stat_wal_receiver.</summary>
internal static class Conninfo
{
    /// <summary>Returns the application_name with which a WAL receiver appears on its upstream server.</summary>
    public static string? ApplicationName(string conninfo) =>
        Find(conninfo, "application_name") ?? Find(conninfo, "fallback_application_name");

    /// <summary>Returns the last value of a keyword, as libpq does; null if it is empty or missing.</summary>
    public static string? Find(string conninfo, string keyword)
    {
        var found = ConnectionUriParser.Prefix(conninfo) is { } prefix
            ? new ConnectionUriParser(conninfo, prefix.Length)
                .Parse(out _)
                .LastOrDefault(one => one.Keyword == keyword)
                ?.Value
            : FindInPairs(conninfo, keyword);
        return found is "" ? null : found;
    }

    /// <summary>Writes settings as libpq reads them, without the password.</summary>
    public static string Write(ConnectionSettings settings) =>
        string.Join(
            ' ',
            new (string Keyword, string? Value)[]
            {
                ("host", settings.ServerName),
                ("hostaddr", settings.HostName is null ? null : settings.Host),
                ("port", settings.Port.ToString(System.Globalization.CultureInfo.InvariantCulture)),
                ("user", settings.User),
                ("dbname", settings.Database),
                ("passfile", settings.PassFile),
                ("sslmode", NameOf(settings.SslMode)),
                ("channel_binding", settings.ChannelBinding is ChannelBinding.Require ? "require" : null),
                ("require_auth", NameOf(settings.RequireAuth)),
                ("sslrootcert", settings.SslRootCert is "system" ? "system" : FullPath(settings.SslRootCert)),
                ("sslcrl", File.Exists(settings.SslCrl) ? FullPath(settings.SslCrl) : null),
                ("sslcrldir", FullPath(settings.SslCrlDir)),
                ("ssl_min_protocol_version", settings.SslProtocols is SslProtocols.Tls13 ? "TLSv1.3" : null),
                ("ssl_max_protocol_version", settings.SslProtocols is SslProtocols.Tls12 ? "TLSv1.2" : null),
                ("requirepeer", settings.RequirePeer),
                ("sslcertmode", settings.RequiresClientCertificate ? "require" : null),
                ("sslcert", FullPath(settings.SslCert)),
                ("sslkey", FullPath(settings.SslKey)),
                ("application_name", settings.ApplicationName),
            }
                .Where(parameter => parameter.Value is not null)
                .Select(parameter => $"{parameter.Keyword}={Quote(parameter.Value!)}")
        );

    /// <summary>Quotes a value where necessary.</summary>
    public static string Quote(string value) =>
        value.Length > 0 && value.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.' or '/' or ':' or ',')
            ? value
            : $"'{value.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("'", "\\'", StringComparison.Ordinal)}'";

    static string? FindInPairs(ReadOnlySpan<char> rest, string keyword)
    {
        string? found = null;
        var value = new StringBuilder();
        while (rest.IndexOf('=') is var equals and >= 0)
        {
            var isWanted = rest[..equals].Trim().SequenceEqual(keyword);
            rest = ReadValue(rest[(equals + 1)..].TrimStart(), value.Clear());
            if (isWanted)
                found = value.ToString();
        }
        return found;
    }

    /// <summary>A standby would look for a relative path in its data directory.</summary>
    static string? FullPath(string? path) => path is null ? null : Path.GetFullPath(path);

    static string? NameOf(AuthenticationMethods methods) =>
        methods is AuthenticationMethods.All
            ? null
            : methods
                .ToString()
                .ToLowerInvariant()
                .Replace(" ", "", StringComparison.Ordinal)
                .Replace("scramsha256", "scram-sha-256", StringComparison.Ordinal);

    static string NameOf(SslMode mode) =>
        mode switch
        {
            SslMode.VerifyCA => "verify-ca",
            SslMode.VerifyFull => "verify-full",
            _ => mode.ToString().ToLowerInvariant(),
        };

    /// <summary>
    /// Reads a value, which ends at a space or, if it is quoted, at the closing quote. A backslash escapes.
    /// </summary>
    /// <returns>The text behind the value.</returns>
    static ReadOnlySpan<char> ReadValue(ReadOnlySpan<char> text, StringBuilder value)
    {
        var isQuoted = text is ['\'', ..];
        var at = isQuoted ? 1 : 0;
        for (; at < text.Length; at++)
        {
            var c = text[at];
            if (c == '\\' && at + 1 < text.Length)
                c = text[++at];
            else if (isQuoted ? c == '\'' : char.IsWhiteSpace(c))
                break;
            value.Append(c);
        }
        return at < text.Length ? text[(at + 1)..] : default;
    }
}
