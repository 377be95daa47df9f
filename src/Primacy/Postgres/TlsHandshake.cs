using System.Diagnostics.CodeAnalysis;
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
            CertificateChainPolicy = CreateChainPolicy(settings),
            ClientCertificateContext = LoadClientCertificate(settings),
            RemoteCertificateValidationCallback = (_, _, _, errors) => IsAccepted(errors, settings, out rejection),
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

    static bool IsAccepted(SslPolicyErrors errors, ConnectionSettings settings, [NotNullWhen(false)] out string? reason)
    {
        reason = errors switch
        {
            _ when !settings.IsServerVerified => null,
            SslPolicyErrors.None => null,
            SslPolicyErrors.RemoteCertificateNameMismatch => settings.SslMode is SslMode.VerifyFull
                ? $"the server's certificate does not name the host {settings.ServerName}"
                : null,
            _ => "the server's certificate is not signed by sslrootcert, or is out of date",
        };
        return reason is null;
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
