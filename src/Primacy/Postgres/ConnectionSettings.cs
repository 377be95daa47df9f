using System.Security.Authentication;
using Primacy.Files;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Connection settings of an instance, after files, environment variables and defaults have been applied.
/// </summary>
internal sealed record ConnectionSettings
{
    /// <summary>A host name, an address, or the directory of a Unix socket if it begins with a slash.</summary>
    public required string Host { get; init; }

    /// <summary>The name of the host if <see cref="Host"/> is its hostaddr; otherwise null.</summary>
    public string? HostName { get; init; }

    /// <summary>The name of the server in its certificate, in password files and in Kerberos.</summary>
    public string ServerName => HostName ?? Host;

    public int Port { get; init; } = 5432;

    /// <summary>True if the host is the directory of a Unix socket, or the prefix of an abstract one.</summary>
    public bool IsSocket => Host is ['/' or '@', ..];

    /// <summary>True for pgpool, which opens sessions on the servers for each of its own.</summary>
    public bool IsRouter { get; init; }

    public required string User { get; init; }

    /// <summary>The role as an identifier in SQL, quoted where necessary.</summary>
    public string QuotedUser =>
        User.All(c => char.IsAsciiLetterLower(c) || c == '_') ? User : SqlText.QuoteIdentifier(User);

    public string Database { get; init; } = "postgres";

    /// <summary>The password; if null, <see cref="PasswordFile"/> and then <see cref="PassFile"/> are used.</summary>
    public string? Password { get; init; }

    /// <summary>
    /// A file that contains only the password. It is read for every connection, so that a rotation needs no reload.
    /// </summary>
    public string? PasswordFile { get; init; }

    /// <summary>A .pgpass file; null for the default one.</summary>
    public string? PassFile { get; init; }

    public SslMode SslMode { get; init; } = SslMode.Prefer;

    public string? SslRootCert { get; init; }

    public string? SslCert { get; init; }

    public string? SslKey { get; init; }

    public string? SslPassword { get; init; }

    /// <summary>A file of revocation lists, which need not exist. It is read for every connection.</summary>
    public string? SslCrl { get; init; }

    public string? SslCrlDir { get; init; }

    /// <summary>The only version of TLS that is allowed; None for those of the system.</summary>
    public SslProtocols SslProtocols { get; init; }

    /// <summary>True if the server must request the client's certificate, as with sslcertmode=require.</summary>
    public bool RequiresClientCertificate { get; init; }

    /// <summary>The user of the operating system that must run a server behind a Unix socket; null for any.</summary>
    public string? RequirePeer { get; init; }

    public ChannelBinding ChannelBinding { get; init; } = ChannelBinding.Prefer;

    /// <summary>
    /// The accepted authentication methods, as libpq's require_auth; None is a login without credentials.
    /// </summary>
    public AuthenticationMethods RequireAuth { get; init; } = AuthenticationMethods.All;

    /// <summary>
    /// The reason why this server gets no password, shown if it requests one; null if it may have it.
    /// </summary>
    public string? PasswordRefusal { get; init; }

    /// <summary>The same for a server that requests MD5, whose answer is cheap to attack.</summary>
    public string? Md5Refusal { get; init; }

    /// <summary>True if a certificate authority confirms the server, or the file system does.</summary>
    public bool IsServerVerified =>
        IsSocket
        || SslMode is SslMode.VerifyCA or SslMode.VerifyFull
        || this is { SslMode: SslMode.Require, SslRootCert: { } };

    /// <summary>Command-line options for the session, as in libpq: "-c name=value".</summary>
    public string? Options { get; init; }

    /// <summary>The time zone of custom queries; null for that of the role.</summary>
    public string? TimeZone { get; init; }

    public string ApplicationName { get; init; } = "primacy";

    /// <summary>Time limit for connecting, as libpq's connect_timeout; null for that of a probe.</summary>
    public TimeSpan? ConnectTimeout { get; init; }

    /// <summary>The address as in a URL: "db1:5432" or "[::1]:5432".</summary>
    public string HostAndPort => $"{(Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]" : Host)}:{Port}";

    /// <summary>Omits all secrets.</summary>
    public override string ToString() => $"host={Host} port={Port} user={User} dbname={Database}";
}

/// <summary>The values of libpq's sslmode.</summary>
internal enum SslMode
{
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCA,
    VerifyFull,
}

/// <summary>The values of libpq's channel_binding.</summary>
internal enum ChannelBinding
{
    Disable,
    Prefer,
    Require,
}

/// <summary>
/// Authentication methods. See
/// https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-CONNECT-REQUIRE-AUTH.
/// </summary>
[Flags]
internal enum AuthenticationMethods
{
    /// <summary>The password in clear text.</summary>
    Password = 1,
    MD5 = 2,
    GSS = 4,
    SSPI = 8,
    ScramSHA256 = 16,

    /// <summary>A login without credentials.</summary>
    None = 32,
    All = Password | MD5 | GSS | SSPI | ScramSHA256 | None,
}

/// <summary>
/// The files that a connection needs. They are checked before every connection attempt, so that an error names the
/// file.
/// </summary>
internal static class CredentialFiles
{
    public static void Check(ConnectionSettings settings)
    {
        if (settings is { Password: null, PasswordFile: { } passwordFile })
            CheckReadable("password file", passwordFile, isSecret: true);
        if (settings.SslMode is SslMode.Disable)
            return;
        if (settings.SslRootCert is { } root and not "system")
            CheckReadable("sslrootcert", root, isSecret: false);
        if (settings.SslCert is { } certificate)
            CheckReadable("sslcert", certificate, isSecret: false);
        if (settings.SslKey is { } key)
            CheckReadable("sslkey", key, isSecret: true);
    }

    /// <summary>Reads a file that contains only a password, without the trailing line break.</summary>
    public static string ReadPassword(string path)
    {
        try
        {
            return TextFile.Read(path).TrimEnd('\r', '\n') is { Length: > 0 } password
                ? password
                : throw new ConnectionFailureException(
                    ProbeFailure.Authentication,
                    $"the password file {path} is empty"
                );
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Unreadable("password file", InputFile.Show(path), e);
        }
    }

    static void CheckReadable(string description, string path, bool isSecret)
    {
        try
        {
            using var file = InputFile.Open(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Unreadable(description, isSecret ? InputFile.Show(path) : path, e);
        }
    }

    static ConnectionFailureException Unreadable(string description, string path, Exception e) =>
        new(
            ProbeFailure.Configuration,
            e switch
            {
                FileNotFoundException or DirectoryNotFoundException => $"the {description} {path} does not exist",
                UnauthorizedAccessException => $"no permission to read the {description} {path}",
                _ => $"the {description} {path} cannot be read: {e.Message}",
            }
        );
}
