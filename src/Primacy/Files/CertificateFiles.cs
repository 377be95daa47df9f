using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Primacy.Files;

/// <summary>
/// Reads certificates and private keys in the formats that OpenSSL writes. An unusable file is a
/// <see cref="CryptographicException"/> that names it.
/// </summary>
internal static class CertificateFiles
{
    const string Encrypted = "ENCRYPTED PRIVATE KEY";
    const string Ed25519 = "1.3.101.112";
    const string Ed448 = "1.3.101.113";

    /// <summary>The structures that a key in DER may have, by their labels in PEM.</summary>
    static readonly string[] KeyLabels = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY", Encrypted];

    /// <summary>Returns true if the file contains the private key, too.</summary>
    public static bool IsPkcs12(string path) => Path.GetExtension(path).ToLowerInvariant() is ".pfx" or ".p12";

    /// <summary>Returns the certificates of a file in PEM, DER or PKCS#12; at least one.</summary>
    public static X509Certificate2Collection Read(string path, string? password = null)
    {
        try
        {
            var certificates = IsPkcs12(path)
                ? X509CertificateLoader.LoadPkcs12Collection(InputFile.ReadAllBytes(path), password)
                : ReadPem(path);
            return certificates.Count > 0
                ? certificates
                : [X509CertificateLoader.LoadCertificate(InputFile.ReadAllBytes(path))];
        }
        catch (CryptographicException)
        {
            throw new CryptographicException(
                IsPkcs12(path)
                    ? $"{path} is not in PKCS#12 format, or its password is wrong"
                    : $"{path} contains no certificate in PEM or DER; convert PKCS#7 with 'openssl pkcs7 -print_certs'"
            );
        }
    }

    /// <summary>Returns a certificate with its private key, and all certificates of its file.</summary>
    public static (X509Certificate2 Own, X509Certificate2Collection Chain) ReadWithKey(
        string path,
        string? keyPath,
        string? password
    )
    {
        var chain = Read(path, password);
        return (
            chain.FirstOrDefault(one => one.HasPrivateKey) ?? WithKey(chain[0], keyPath ?? path, password ?? ""),
            chain
        );
    }

    /// <summary>Returns a policy that trusts only the certificates of a file in PEM.</summary>
    public static X509ChainPolicy TrustOnly(string path)
    {
        var trust = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        trust.CustomTrustStore.AddRange(ReadPem(path));
        return trust;
    }

    static X509Certificate2Collection ReadPem(string path)
    {
        var certificates = new X509Certificate2Collection();
        certificates.ImportFromPem(InputFile.ReadAllText(path));
        return certificates;
    }

    static X509Certificate2 WithKey(X509Certificate2 certificate, string path, string password)
    {
        if (certificate.GetKeyAlgorithm() is Ed25519 or Ed448)
            throw new CryptographicException($"{path} is an EdDSA key, which .NET does not support: use ECDSA or RSA");
        var text = InputFile.ReadAllText(path);
        // .NET cannot read https://docs.openssl.org/3.0/man3/PEM_read_bio_PrivateKey/#pem-encryption-format.
        if (text.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal))
            throw new CryptographicException(
                $"{path} is encrypted in OpenSSL's traditional format, which is not supported: convert it with "
                    + $"'openssl pkcs8 -topk8 -in {path} -out NEW_FILE'"
            );
        string[] candidates = text.Contains("-----BEGIN", StringComparison.Ordinal)
            ? [text]
            : Array.ConvertAll(KeyLabels, label => PemEncoding.WriteString(label, InputFile.ReadAllBytes(path)));
        return candidates
                .Select(key => TryCombine(certificate.ExportCertificatePem(), key, password))
                .FirstOrDefault(combined => combined is not null)
            ?? throw new CryptographicException(
                text.Contains("ENCRYPTED", StringComparison.Ordinal)
                    ? $"the password of {path} is missing or wrong, or it is not the key of {certificate.Subject}"
                    : $"{path} does not contain the private key of {certificate.Subject} in PEM or DER"
            );
    }

    static X509Certificate2? TryCombine(string certificate, string key, string password)
    {
        try
        {
            return key.Contains(Encrypted, StringComparison.Ordinal)
                ? X509Certificate2.CreateFromEncryptedPem(certificate, key, password)
                : X509Certificate2.CreateFromPem(certificate, key);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or FormatException)
        {
            return null;
        }
    }
}
