using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Primacy.Saving.CatchUp;

/// <summary>The listener for members, which serves nothing but catch-ups.</summary>
/// <param name="Directory">The directory with its certificate, and with the credential of each cluster.</param>
internal sealed record CatchUpOptions(IPEndPoint Listen, string Directory)
{
    public const int PortDefault = 9433;

    /// <summary>The certificate with its key.</summary>
    public string CertificateFile => Path.Combine(Directory, "catch-up.pem");

    public string CredentialFileOf(string cluster) =>
        Path.Combine(Directory, $"{Uri.EscapeDataString(cluster)}-catch-up.token");
}

/// <summary>The one file that a member needs. It authenticates both sides.</summary>
/// <param name="Fingerprint">The SHA-256 of the listener's certificate.</param>
internal sealed record CatchUpCredential(Uri Url, string Fingerprint, string Secret)
{
    const string Prefix = "primacy-catch-up";
    const int HexDigits = 64;

    /// <summary>Shows whether two files have the same certificate and secret, and reveals neither.</summary>
    public string Digest => Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(Fingerprint + Secret)), 0, 8);

    /// <summary>Reads the file each time, so that deleting it revokes the credential. Returns null then.</summary>
    public static CatchUpCredential? Read(string file)
    {
        try
        {
            return Parse(File.ReadAllText(file));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    public static CatchUpCredential Create(Uri url, X509Certificate certificate) =>
        new(url, FingerprintOf(certificate), RandomNumberGenerator.GetHexString(HexDigits));

    /// <summary>Returns null for any other text, such as an ordinary token.</summary>
    public static CatchUpCredential? Parse(string text) =>
        text.Trim().Split(' ') is [Prefix, var address, { Length: HexDigits } fingerprint, { Length: HexDigits } secret]
        && Uri.TryCreate(address, UriKind.Absolute, out var url)
            ? new(url, fingerprint, secret)
            : null;

    /// <summary>Returns a new certificate with its key. Members know its fingerprint, so names do not matter.</summary>
    public static string CreateCertificate(DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={Prefix}", key, HashAlgorithmName.SHA256);
        using var certificate = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(100));
        return $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}";
    }

    public bool Trusts(X509Certificate? certificate) =>
        certificate is not null && FingerprintOf(certificate) == Fingerprint;

    public bool Admits(string secret) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(secret), Encoding.UTF8.GetBytes(Secret));

    public string Format() => $"{Prefix} {Url} {Fingerprint} {Secret}";

    /// <summary>Never prints the secret.</summary>
    public override string ToString() => $"{Url}";

    static string FingerprintOf(X509Certificate certificate) => certificate.GetCertHashString(HashAlgorithmName.SHA256);
}
