using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Primacy.Postgres;

/// <summary>The outer structure of a certificate or a revocation list. See RFC 5280, sections 4.1 and 5.1.</summary>
internal sealed class SignedData
{
    const string Pss = "1.2.840.113549.1.1.10";

    readonly byte[] _signature;
    readonly string _algorithm;

    /// <exception cref="AsnContentException">The data has another structure.</exception>
    public SignedData(ReadOnlyMemory<byte> der)
    {
        var outer = new AsnReader(der, AsnEncodingRules.BER).ReadSequence();
        Content = outer.ReadEncodedValue();
        var algorithm = outer.ReadSequence();
        _signature = outer.ReadBitString(out _);
        _algorithm = algorithm.ReadObjectIdentifier();
        Hash = _algorithm switch
        {
            "1.2.840.113549.1.1.4" => HashAlgorithmName.MD5,
            "1.2.840.113549.1.1.5" or "1.2.840.10045.4.1" => HashAlgorithmName.SHA1,
            "1.2.840.113549.1.1.11" or "1.2.840.10045.4.3.2" => HashAlgorithmName.SHA256,
            "1.2.840.113549.1.1.12" or "1.2.840.10045.4.3.3" => HashAlgorithmName.SHA384,
            "1.2.840.113549.1.1.13" or "1.2.840.10045.4.3.4" => HashAlgorithmName.SHA512,
            Pss => ReadPssHash(algorithm.ReadSequence()),
            _ => null,
        };
    }

    public ReadOnlyMemory<byte> Content { get; }

    /// <summary>The hash function of the signature; null if it is unknown, or if there is none as in EdDSA.</summary>
    public HashAlgorithmName? Hash { get; }

    public bool IsSignedBy(X509Certificate2 issuer)
    {
        if (Hash is not { } hash)
            return false;
        using var rsa = issuer.GetRSAPublicKey();
        using var ecdsa = issuer.GetECDsaPublicKey();
        var padding = _algorithm is Pss ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1;
        return rsa?.VerifyData(Content.Span, _signature, hash, padding)
            ?? ecdsa?.VerifyData(Content.Span, _signature, hash, DSASignatureFormat.Rfc3279DerSequence)
            ?? false;
    }

    /// <summary>See RFC 4055, section 3.1.</summary>
    static HashAlgorithmName? ReadPssHash(AsnReader parameters)
    {
        var tag = new Asn1Tag(TagClass.ContextSpecific, 0, isConstructed: true);
        if (!parameters.HasData || parameters.PeekTag() != tag)
            return HashAlgorithmName.SHA1;
        var id = parameters.ReadSequence(tag).ReadSequence().ReadObjectIdentifier();
        return HashAlgorithmName.TryFromOid(id, out var hash) ? hash : null;
    }
}
