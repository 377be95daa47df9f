using System.Formats.Asn1;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Primacy.Web.Security;

/// <summary>
/// Creates the TLS options of each handshake. The files are read every time, so that a renewed certificate is used at
/// once; an invalid one leaves the previous one in use.
/// </summary>
internal sealed partial class ServerTls(WebConfigFile rules, ILogger<ServerTls> logger)
{
    /// <summary>Cipher suites of TLS 1.3. They are always enabled and cannot be configured.</summary>
    static readonly TlsCipherSuite[] Newest =
    [
        TlsCipherSuite.TLS_AES_128_GCM_SHA256,
        TlsCipherSuite.TLS_AES_256_GCM_SHA384,
        TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256,
    ];

    readonly Lock _gate = new();
    (TlsOptions Options, TlsFiles Texts)? _made;
    SslServerAuthenticationOptions? _tls;
    string _fault = "";

    public SslServerAuthenticationOptions GetOptions()
    {
        var options = rules.GetOptions().Tls ?? throw new InvalidOperationException("TLS is not configured.");
        lock (_gate)
        {
            try
            {
                var texts = TlsFiles.Read(options);
                if (_tls is null || _made != (options, texts))
                    (_tls, _made) = (Make(options, texts), (options, texts));
                _fault = "";
                return _tls;
            }
            catch (WebOptionsException fault) when (_tls is { })
            {
                if (_fault != fault.Message)
                    LogKept(fault.Message);
                _fault = fault.Message;
                return _tls;
            }
        }
    }

    /// <exception cref="WebOptionsException">A file cannot be used.</exception>
    public static SslServerAuthenticationOptions Make(TlsOptions options, TlsFiles texts)
    {
        var tls = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = texts.CreateCertificateContext(options),
            EnabledSslProtocols = options.Protocols,
            ClientCertificateRequired = options.ClientCertificates is not ClientCertificateMode.NoClientCert,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            RemoteCertificateValidationCallback = (_, certificate, _, errors) =>
                IsWelcome(options, certificate as X509Certificate2, errors),
        };
        if (texts.LoadClientAuthorities(options) is { } authorities)
        {
            var trust = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
            };
            trust.CustomTrustStore.AddRange(authorities);
            tls.CertificateChainPolicy = trust;
        }
        if (options.CipherSuites.Count > 0 && !OperatingSystem.IsWindows())
            tls.CipherSuitesPolicy = new CipherSuitesPolicy([
                .. options.CipherSuites.Select(Enum.Parse<TlsCipherSuite>).Except(Newest),
                .. Newest,
            ]);
        return tls;
    }

    static bool IsWelcome(TlsOptions options, X509Certificate2? certificate, SslPolicyErrors errors)
    {
        var isAllowed = options.ClientCertificates switch
        {
            ClientCertificateMode.RequireAnyClientCert => certificate is { },
            ClientCertificateMode.VerifyClientCertIfGiven => certificate is null || errors is SslPolicyErrors.None,
            ClientCertificateMode.RequireAndVerifyClientCert => certificate is { } && errors is SslPolicyErrors.None,
            _ => true,
        };
        return isAllowed && (options.ClientNames.Count == 0 || HasName(options, certificate));
    }

    static bool HasName(TlsOptions options, X509Certificate2? certificate) =>
        certificate is { } && SubjectAlternativeNames.Of(certificate).Any(name => options.ClientNames.Contains(name));

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Loading the changed TLS certificate failed, the previous one stays in use: {Reason}"
    )]
    partial void LogKept(string reason);
}

/// <summary>
/// Reads the subject alternative names of a certificate: DNS names, e-mail addresses, IP addresses and URIs. The
/// framework only reads DNS names and IP addresses. See https://www.rfc-editor.org/rfc/rfc5280#section-4.2.1.6.
/// </summary>
internal static class SubjectAlternativeNames
{
    const string Extension = "2.5.29.17";

    static readonly Asn1Tag Mail = new(TagClass.ContextSpecific, 1);
    static readonly Asn1Tag Dns = new(TagClass.ContextSpecific, 2);
    static readonly Asn1Tag Uri = new(TagClass.ContextSpecific, 6);
    static readonly Asn1Tag Address = new(TagClass.ContextSpecific, 7);

    /// <summary>Returns the names; none if the certificate has no readable ones.</summary>
    public static IReadOnlyList<string> Of(X509Certificate2 certificate)
    {
        var names = new List<string>();
        foreach (var extension in certificate.Extensions.Where(one => one.Oid?.Value == Extension))
        {
            try
            {
                Read(extension.RawData, names);
            }
            catch (Exception fault) when (fault is AsnContentException or CryptographicException or ArgumentException)
            {
                return [];
            }
        }
        return names;
    }

    static void Read(byte[] data, List<string> names)
    {
        var all = new AsnReader(data, AsnEncodingRules.DER).ReadSequence();
        while (all.HasData)
        {
            var tag = all.PeekTag();
            if (tag == Mail || tag == Dns || tag == Uri)
                names.Add(all.ReadCharacterString(UniversalTagNumber.IA5String, tag));
            else if (tag == Address)
                names.Add(new IPAddress(all.ReadOctetString(tag)).ToString());
            else
                all.ReadEncodedValue();
        }
    }
}

/// <summary>The contents of the TLS files; equal as long as they have not changed.</summary>
internal sealed record TlsFiles
{
    readonly string _certificate;
    readonly string _key;
    readonly string? _clientAuthorities;

    TlsFiles(string certificate, string key, string? clientAuthorities) =>
        (_certificate, _key, _clientAuthorities) = (certificate, key, clientAuthorities);

    /// <exception cref="WebOptionsException">A file cannot be read.</exception>
    public static TlsFiles Read(TlsOptions options) =>
        new(options.Certificate.Read(), options.Key.Read(isSecret: true), options.ClientAuthorities?.Read());

    /// <summary>Returns the server's certificate with its chain.</summary>
    /// <exception cref="WebOptionsException">The certificate and key are missing or not a pair.</exception>
    public SslStreamCertificateContext CreateCertificateContext(TlsOptions options)
    {
        try
        {
            var chain = new X509Certificate2Collection();
            chain.ImportFromPem(_certificate);
            var own = X509Certificate2.CreateFromPem(_certificate, _key);
            chain.RemoveAt(0);
            // Offline: a client's connection must not trigger downloads.
            return SslStreamCertificateContext.Create(own, chain, offline: true);
        }
        catch (Exception fault) when (fault is CryptographicException or ArgumentException)
        {
            throw new WebOptionsException(
                $"the certificate in {options.Certificate} and the key in {options.Key} are not a pair in PEM form",
                fault
            );
        }
    }

    /// <summary>Returns the authorities for client certificates; null for the system's.</summary>
    /// <exception cref="WebOptionsException">The file contains no certificate.</exception>
    public X509Certificate2Collection? LoadClientAuthorities(TlsOptions options)
    {
        if (_clientAuthorities is null)
            return null;
        try
        {
            var authorities = new X509Certificate2Collection();
            authorities.ImportFromPem(_clientAuthorities);
            return authorities.Count > 0 ? authorities : throw new CryptographicException("There is none.");
        }
        catch (CryptographicException fault)
        {
            throw new WebOptionsException($"{options.ClientAuthorities} holds no certificate in PEM form", fault);
        }
    }

    /// <summary>Never prints a key.</summary>
    public override string ToString() => nameof(TlsFiles);
}
