using System.Security.Authentication;
using Primacy.Files;

namespace Primacy.Web.Security;

/// <summary>Protection of the listener, as defined in the web configuration file.</summary>
internal sealed record WebOptions
{
    /// <summary>Null for plain HTTP.</summary>
    public TlsOptions? Tls { get; init; }

    /// <summary>True if HTTP/2 is offered; it requires TLS.</summary>
    public bool HasHttp2 { get; init; } = true;

    /// <summary>Additional headers of every response.</summary>
    public EquatableArray<WebHeader> Headers { get; init; } = [];

    /// <summary>Users who may connect; empty for everyone.</summary>
    public EquatableArray<WebUser> Users { get; init; } = [];

    /// <summary>The rate limit; null for none.</summary>
    public RateLimit? Rate { get; init; }
}

/// <summary>
/// Requirements for client certificates, named as in Go. See https://pkg.go.dev/crypto/tls#ClientAuthType.
/// </summary>
internal enum ClientCertificateMode
{
    NoClientCert,
    RequestClientCert,
    RequireAnyClientCert,
    VerifyClientCertIfGiven,
    RequireAndVerifyClientCert,
}

/// <summary>Certificates or a key in PEM form, from a file or inline.</summary>
internal sealed record PemSource
{
    readonly string _text;

    PemSource(string? file, string text) => (File, _text) = (file, text);

    /// <summary>The path; null for inline text.</summary>
    public string? File { get; }

    public static PemSource FromFile(string path) => new(path, "");

    public static PemSource FromText(string text) => new(null, text);

    /// <summary>Returns the current text; a file may have changed.</summary>
    /// <exception cref="WebOptionsException">The file cannot be read.</exception>
    public string Read(bool isSecret = false)
    {
        try
        {
            return File is null ? _text : InputFile.ReadAllText(File);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            var reason = fault switch
            {
                FileNotFoundException or DirectoryNotFoundException => "there is no such file",
                UnauthorizedAccessException => "permission denied",
                _ => fault.Message,
            };
            throw new WebOptionsException(
                $"{(isSecret ? InputFile.Show(File!) : File)} cannot be read: {reason}",
                fault
            );
        }
    }

    /// <summary>Never prints a key.</summary>
    public override string ToString() => File ?? "the web configuration file itself";
}

/// <summary>A limit on requests, as a token bucket.</summary>
/// <param name="Interval">The time after which a token is added.</param>
/// <param name="Burst">The capacity of the bucket.</param>
internal sealed record RateLimit(TimeSpan Interval, int Burst);

/// <summary>TLS options of the listener.</summary>
internal sealed record TlsOptions
{
    /// <summary>The server's certificate, followed by intermediate certificates.</summary>
    public required PemSource Certificate { get; init; }

    public required PemSource Key { get; init; }

    public ClientCertificateMode ClientCertificates { get; init; }

    /// <summary>The authorities that sign client certificates; null for those that the system trusts.</summary>
    public PemSource? ClientAuthorities { get; init; }

    /// <summary>Accepted names in client certificates; empty for any.</summary>
    public EquatableArray<string> ClientNames { get; init; } = [];

    public SslProtocols Protocols { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>Cipher suites up to TLS 1.2, by their IANA names; empty for the system's default.</summary>
    public EquatableArray<string> CipherSuites { get; init; } = [];
}

/// <summary>A header that is added to every response.</summary>
internal sealed record WebHeader(string Name, string Value);

/// <summary>
/// A file of the listener cannot be used. The message names the file and the reason, and reveals no secret.
/// </summary>
internal sealed class WebOptionsException(string message, Exception cause) : Exception(message, cause);

/// <summary>A user who may connect.</summary>
/// <param name="Hash">The bcrypt hash of the password.</param>
internal sealed record WebUser(string Name, string Hash)
{
    /// <summary>Never prints the hash.</summary>
    public override string ToString() => Name;
}
