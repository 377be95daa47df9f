using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Primacy.Files;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// Starts TLS, and verifies the server by libpq's rules. See https://www.postgresql.org/docs/current/libpq-ssl.html.
/// </summary>
internal static class TlsHandshake
{
    /// <summary>The value of sslrootcert that stands for the certificates trusted by the system.</summary>
    const string SystemRoots = "system";

    public static async Task RunAsync(SslStream tls, ConnectionSettings settings)
    {
        string? rejection = null;
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = settings.ServerName,
            AllowTlsResume = false,
            EnabledSslProtocols = settings.SslProtocols,
            CertificateChainPolicy = CreateChainPolicy(settings),
            ClientCertificateContext = LoadClientCertificate(settings),
            RemoteCertificateValidationCallback = (_, _, chain, errors) =>
                (rejection = FindProblem(chain, errors, settings)) is null,
        };
        try
        {
            await tls.AuthenticateAsClientAsync(options);
        }
        catch (Exception e) when (e is AuthenticationException or IOException { InnerException: null })
        {
            throw new ConnectionFailureException(ProbeFailure.Tls, rejection ?? e.GetBaseException().Message);
        }
    }

    static string? FindProblem(X509Chain? chain, SslPolicyErrors errors, ConnectionSettings settings)
    {
        if (!settings.IsServerVerified)
            return null;
        if (chain is null || (errors & ~SslPolicyErrors.RemoteCertificateNameMismatch) is not SslPolicyErrors.None)
            return "the server's certificate is not signed by sslrootcert, or is out of date";
        var isNamed = IPAddress.TryParse(settings.ServerName, out var address)
            ? NamesAddress(chain.ChainElements[0].Certificate, settings.ServerName, address)
            : errors is SslPolicyErrors.None;
        return settings.SslMode is SslMode.VerifyFull && !isNamed
            ? $"the server's certificate does not name the host {settings.ServerName}"
            : RevocationList.FindProblem(chain, settings, TimeProvider.System.GetUtcNow());
    }

    /// <summary>libpq also accepts a DNS name, but the Common Name only if no address is listed.</summary>
    static bool NamesAddress(X509Certificate2 certificate, string host, IPAddress address)
    {
        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault() ?? new();
        var addresses = names.EnumerateIPAddresses().ToArray();
        return addresses.Contains(address)
            || names.EnumerateDnsNames().Contains(host, StringComparer.OrdinalIgnoreCase)
            || (
                addresses.Length == 0
                && host.Equals(
                    certificate.GetNameInfo(X509NameType.SimpleName, false),
                    StringComparison.OrdinalIgnoreCase
                )
            );
    }

    /// <summary>Addresses in the server's certificate are never contacted.</summary>
    static X509ChainPolicy CreateChainPolicy(ConnectionSettings settings)
    {
        var policy = new X509ChainPolicy
        {
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        if (settings is { IsServerVerified: true, SslRootCert: null or SystemRoots })
            return policy;
        policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        if (settings is { IsServerVerified: true, SslRootCert: { } path })
        {
            policy.CustomTrustStore.AddRange(CertificateFiles.Read(path));
            policy.ExtraStore.AddRange(policy.CustomTrustStore);
        }
        return policy;
    }

    static SslStreamCertificateContext? LoadClientCertificate(ConnectionSettings settings)
    {
        if (settings.SslCert is not { } path)
            return null;
        var (certificate, chain) = CertificateFiles.ReadWithKey(path, settings.SslKey, settings.SslPassword);
        return SslStreamCertificateContext.Create(certificate, chain, offline: true);
    }
}
