using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using k8s;
using Primacy.Files;

namespace Primacy.Kubernetes.Api;

internal static class ApiServerTls
{
    public static SslClientAuthenticationOptions From(KubernetesClientConfiguration configuration)
    {
        var options = new SslClientAuthenticationOptions();
        if (configuration is { SkipTlsVerify: true } or { SslCaCerts.Count: > 0 })
            options.RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
                configuration.SkipTlsVerify
                || k8s.Kubernetes.CertificateValidationCallBack(
                    sender,
                    configuration.SslCaCerts,
                    certificate,
                    chain,
                    errors
                );
        if (
            ReadPem(configuration.ClientCertificateFilePath, configuration.ClientCertificateData) is { } client
            && ReadPem(configuration.ClientKeyFilePath, configuration.ClientCertificateKeyData) is { } key
        )
        {
            var issuers = new X509Certificate2Collection();
            issuers.ImportFromPem(client);
            options.ClientCertificateContext = SslStreamCertificateContext.Create(
                X509Certificate2.CreateFromPem(client, key),
                issuers,
                offline: true
            );
        }
        return options;
    }

    static string? ReadPem(string? file, string? base64) =>
        !string.IsNullOrWhiteSpace(file) ? InputFile.ReadAllText(file)
        : !string.IsNullOrWhiteSpace(base64) ? Encoding.UTF8.GetString(Convert.FromBase64String(base64))
        : null;
}
