using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Primacy.Files;

/// <summary>The TLS files of an HTTP client: for receivers, for Patroni, and for commands.</summary>
/// <param name="AuthorityFile">The trusted root certificates; null for those of the system.</param>
/// <param name="CertificateFile">The client certificate, followed by intermediate certificates; null for none.</param>
/// <param name="KeyFile">The key of the client certificate; null if it is in the same file.</param>
internal sealed record ClientTls(string? AuthorityFile = null, string? CertificateFile = null, string? KeyFile = null)
{
    public static ClientTls None { get; } = new();

    /// <exception cref="IOException">A file cannot be used.</exception>
    public SslClientAuthenticationOptions CreateOptions() =>
        new()
        {
            CertificateChainPolicy = AuthorityFile is null ? null : Read(AuthorityFile, ReadTrust),
            ClientCertificateContext = CertificateFile is null ? null : ReadIdentity(CertificateFile),
            // A resumed session carries no chain, so a server that verifies it again would reject the client.
            AllowTlsResume = false,
            // The same rule as without a callback, but its failure has a type of its own.
            RemoteCertificateValidationCallback = (_, _, chain, errors) =>
                errors is SslPolicyErrors.None ? true : throw CreateFault(errors, chain),
        };

    /// <summary>Returns the contents of all files, which differ after a renewal.</summary>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public byte[] ReadContents() =>
        [
            .. new[] { AuthorityFile, CertificateFile, KeyFile }
                .OfType<string>()
                .SelectMany(file => Read(file, path => InputFile.ReadAllBytes(path))),
        ];

    /// <summary>
    /// Checks whether a request failed as it does without an accepted client certificate. Servers then send an alert,
    /// or only close the connection, and with TLS 1.3 they do so after the client has finished its handshake.
    /// </summary>
    public static bool MayLackCertificate(Uri server, HttpRequestException fault) =>
        server.Scheme == Uri.UriSchemeHttps
        && fault
            is { HttpRequestError: HttpRequestError.ResponseEnded }
                or { InnerException: IOException and not HttpIOException }
                or { InnerException: AuthenticationException { InnerException: not null } };

    SslStreamCertificateContext ReadIdentity(string file)
    {
        var chain = Read(file, path => CertificateFiles.Read(path));
        var own = Read(KeyFile ?? file, key => CertificateFiles.ReadWithKey(file, key, password: null).Own);
        return SslStreamCertificateContext.Create(own, chain, offline: true);
    }

    static X509ChainPolicy ReadTrust(string path) =>
        CertificateFiles.TrustOnly(path) is { CustomTrustStore.Count: > 0 } trust
            ? trust
            : throw new CryptographicException("it contains no certificate in PEM");

    UntrustedServerException CreateFault(SslPolicyErrors errors, X509Chain? chain)
    {
        if (AuthorityFile is not null)
            return new($"{Describe(errors, chain)} (verified with {AuthorityFile})", lacksAuthority: false);
        var isUnknown = Array.Exists(
            chain?.ChainStatus ?? [],
            one => one.Status is X509ChainStatusFlags.UntrustedRoot or X509ChainStatusFlags.PartialChain
        );
        return new(Describe(errors, chain), isUnknown);
    }

    static string Describe(SslPolicyErrors errors, X509Chain? chain) =>
        errors is SslPolicyErrors.RemoteCertificateNameMismatch
            ? "its certificate is for another host name"
            : $"its certificate is not valid: {string.Join(", ", chain?.ChainStatus.Select(one => one.Status) ?? [])}";

    T Read<T>(string path, Func<string, T> read)
    {
        try
        {
            return read(path);
        }
        catch (Exception fault)
            when (fault is IOException or UnauthorizedAccessException or CryptographicException or ArgumentException)
        {
            var shown = path == (KeyFile ?? CertificateFile) ? InputFile.Show(path) : path;
            throw new IOException($"cannot read '{shown}': {fault.Message}", fault);
        }
    }
}

/// <summary>The certificate of a server has failed the verification.</summary>
internal sealed class UntrustedServerException(string message, bool lacksAuthority) : AuthenticationException(message)
{
    /// <summary>True if the chain has no trusted root, and only those of the system were tried.</summary>
    public bool LacksAuthority => lacksAuthority;
}

/// <summary>A request has failed because of TLS. The message is a phrase whose subject is the server.</summary>
internal sealed class ClientTlsException(string message, Exception cause) : HttpRequestException(message, cause);

/// <summary>
/// Sends requests with the current content of the TLS files, so that a renewal needs no restart. While the files are
/// unusable, as between the replacement of a certificate and that of its key, the previous ones stay in use.
/// </summary>
/// <param name="create">Creates a handler with all settings except those of TLS.</param>
internal sealed class ClientTlsHandler(ClientTls tls, Func<SocketsHttpHandler> create) : HttpMessageHandler
{
    readonly Lock _gate = new();
    byte[] _contents = [];
    HttpMessageInvoker? _current;

    /// <summary>Requests may still use it, so it is disposed only at the next renewal.</summary>
    HttpMessageInvoker? _previous;

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var (invoker, fileFault) = Renew();
        try
        {
            return await invoker.SendAsync(request, cancellationToken);
        }
        catch (HttpRequestException fault) when (Describe(request.RequestUri!, fault) is { } reason)
        {
            throw new ClientTlsException(fileFault is null ? reason : $"{reason}; Primacy {fileFault}", fault);
        }
    }

    protected override void Dispose(bool disposing)
    {
        lock (_gate)
        {
            _previous?.Dispose();
            _current?.Dispose();
        }
        base.Dispose(disposing);
    }

    (HttpMessageInvoker Invoker, string? FileFault) Renew()
    {
        lock (_gate)
        {
            try
            {
                var contents = tls.ReadContents();
                if (_current is null || !contents.AsSpan().SequenceEqual(_contents))
                {
                    var options = tls.CreateOptions();
                    var handler = create();
                    handler.SslOptions = options;
                    _previous?.Dispose();
                    (_previous, _current, _contents) = (_current, new(handler), contents);
                }
                return (_current, null);
            }
            catch (IOException fault)
            {
                return _current is null
                    ? throw new ClientTlsException($"cannot be reached: Primacy {fault.Message}", fault)
                    : (_current, fault.Message);
            }
        }
    }

    string? Describe(Uri server, HttpRequestException fault)
    {
        var cause = fault.GetBaseException();
        if (cause is UntrustedServerException untrusted)
            return $"cannot be trusted: {cause.Message}"
                + (untrusted.LacksAuthority ? " (set ca if it is signed by a private authority)" : "");
        if (ClientTls.MayLackCertificate(server, fault))
            return tls.CertificateFile is { } file
                ? $"closed the connection, and may have rejected the client certificate in {file}: {cause.Message}"
                : $"closed the connection, and may require a client certificate (set cert and key): {cause.Message}";
        return fault.HttpRequestError is HttpRequestError.SecureConnectionError
            ? $"cannot be reached: TLS failed: {cause.Message}"
            : null;
    }
}
