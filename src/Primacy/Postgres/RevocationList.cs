using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Primacy.Files;

namespace Primacy.Postgres;

/// <summary>A certificate revocation list in a file. .NET only checks lists that it downloads itself.</summary>
internal sealed partial class RevocationList
{
    readonly SignedData _signed;
    readonly DateTimeOffset _issuedAt;
    readonly DateTimeOffset _expiresAt = DateTimeOffset.MaxValue;
    readonly List<ReadOnlyMemory<byte>> _serialNumbers = [];

    /// <summary>See RFC 5280, section 5.1.</summary>
    RevocationList(byte[] der)
    {
        _signed = new SignedData(der);
        var list = new AsnReader(_signed.Content, AsnEncodingRules.BER).ReadSequence();
        if (list.PeekTag() == Asn1Tag.Integer)
            list.ReadInteger();
        // The algorithm and the name of the issuer, which the signature identifies.
        list.ReadSequence();
        list.ReadSequence();
        _issuedAt = ReadTime(list) ?? throw new AsnContentException();
        _expiresAt = ReadTime(list) ?? _expiresAt;
        var entries = list.HasData && list.PeekTag() == Asn1Tag.Sequence ? list.ReadSequence() : null;
        while (entries is { HasData: true })
            _serialNumbers.Add(entries.ReadSequence().ReadIntegerBytes());
    }

    /// <summary>
    /// Returns the reason to reject a verified chain; null if there is none. As in libpq, every certificate needs a
    /// current list of its issuer, unless no list is configured or its file does not exist.
    /// </summary>
    public static string? FindProblem(X509Chain chain, ConnectionSettings settings, DateTimeOffset now)
    {
        if (Read(settings) is not { } lists)
            return null;
        X509Certificate2[] certificates = [.. chain.ChainElements.Select(element => element.Certificate)];
        foreach (var (certificate, issuer) in certificates.Zip([.. certificates.Skip(1), certificates[^1]]))
        {
            var list = lists
                .Where(one => one._issuedAt <= now && one._signed.IsSignedBy(issuer))
                .MaxBy(one => one._issuedAt);
            if (list is null)
                return $"sslcrl and sslcrldir contain no revocation list that {issuer.Subject} has signed";
            if (list._expiresAt < now)
                return $"the revocation list of {issuer.Subject} has expired";
            if (list._serialNumbers.Exists(one => one.Span.SequenceEqual(certificate.SerialNumberBytes.Span)))
                return $"the certificate {certificate.Subject} is revoked";
        }
        return null;
    }

    /// <summary>Reads the configured lists; null if revocation is not checked.</summary>
    /// <exception cref="CryptographicException">A file contains no list.</exception>
    public static RevocationList[]? Read(ConnectionSettings settings)
    {
        string[] files = File.Exists(settings.SslCrl) ? [settings.SslCrl] : [];
        if (settings.SslCrlDir is { } directory)
            return
            [
                .. files.Concat(Directory.GetFiles(directory).Where(file => Hashed().IsMatch(file))).SelectMany(Read),
            ];
        return files is [var only] ? Read(only) : null;
    }

    static RevocationList[] Read(string path)
    {
        try
        {
            var blocks = Pem().Matches(InputFile.ReadAllText(path));
            return blocks.Count == 0
                ? [new(InputFile.ReadAllBytes(path))]
                : [.. blocks.Select(block => new RevocationList(Convert.FromBase64String(block.Groups[1].Value)))];
        }
        catch (Exception e) when (e is AsnContentException or FormatException)
        {
            throw new CryptographicException($"{path} contains no certificate revocation list in PEM or DER");
        }
    }

    static DateTimeOffset? ReadTime(AsnReader reader) =>
        (reader.HasData ? (UniversalTagNumber)reader.PeekTag().TagValue : default) switch
        {
            UniversalTagNumber.UtcTime => reader.ReadUtcTime(),
            UniversalTagNumber.GeneralizedTime => reader.ReadGeneralizedTime(),
            _ => null,
        };

    [GeneratedRegex("-----BEGIN X509 CRL-----([^-]*)-----END")]
    private static partial Regex Pem();

    /// <summary>The names that <c>openssl rehash</c> gives to lists.</summary>
    [GeneratedRegex(@"\.r\d+\z")]
    private static partial Regex Hashed();
}
