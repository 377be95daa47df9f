using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.RegularExpressions;

namespace Primacy.Files;

/// <summary>
/// Reads certificates and private keys in the formats that OpenSSL writes. An unusable file is a
/// <see cref="CryptographicException"/> that names it.
/// </summary>
internal static partial class CertificateFiles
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
            if (TraditionalKey().Match(key) is { Success: true } traditional)
                key = Decrypt(traditional.Groups, Encoding.UTF8.GetBytes(password));
            return key.Contains(Encrypted, StringComparison.Ordinal)
                ? X509Certificate2.CreateFromEncryptedPem(certificate, key, password)
                : X509Certificate2.CreateFromPem(certificate, key);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or FormatException)
        {
            return null;
        }
    }

    /// <summary>See https://docs.openssl.org/3.0/man3/PEM_read_bio_PrivateKey/#pem-encryption-format.</summary>
    static string Decrypt(GroupCollection parts, byte[] password)
    {
        var iv = Convert.FromHexString(parts["iv"].Value);
        var first = MD5.HashData([.. password, .. iv[..8]]);
        byte[] key = [.. first, .. MD5.HashData([.. first, .. password, .. iv[..8]])];
        using SymmetricAlgorithm cipher = parts["bits"].Success ? Aes.Create() : TripleDES.Create();
        cipher.Key = parts["bits"].Value switch
        {
            "128" => key[..16],
            "256" => key,
            _ => key[..24],
        };
        var plain = cipher.DecryptCbc(Convert.FromBase64String(parts["data"].Value), iv);
        return PemEncoding.WriteString(parts["label"].Value, plain);
    }

    [GeneratedRegex(
        @"BEGIN (?<label>\w+ PRIVATE KEY)-+\s+Proc-Type: 4,ENCRYPTED\s+"
            + @"DEK-Info: (AES-(?<bits>\d+)|DES-EDE3)-CBC,(?<iv>\w{16,})\s(?<data>[^-]+)"
    )]
    private static partial Regex TraditionalKey();
}
