using System.Buffers.Text;
using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// The client's messages of SCRAM-SHA-256 (RFC 5802 and 7677), in which both sides prove that they know the password.
/// </summary>
internal sealed class ScramExchange
{
    const string Unbound = "SCRAM-SHA-256";
    const string Bound = "SCRAM-SHA-256-PLUS";

    /// <summary>Limits the processor time that a server can demand. PostgreSQL's default is 4096.</summary>
    const int IterationsMax = 1_000_000;

    readonly string _nonce = Convert.ToBase64String(RandomNumberGenerator.GetBytes(18));
    readonly string _header;
    readonly byte[] _certificateHash = [];
    byte[]? _expectedServerFinal;

    /// <param name="certificate">The server's certificate; null without TLS.</param>
    public ScramExchange(string[] offered, ChannelBinding binding, X509Certificate2? certificate)
    {
        var hash = binding is ChannelBinding.Disable || certificate is null ? null : HashOf(certificate);
        if (hash is { } && offered.Contains(Bound))
            (Mechanism, _header, _certificateHash) = (Bound, "p=tls-server-end-point,,", hash);
        else if (binding is ChannelBinding.Require)
            throw Failure("channel binding is required, but the server does not support it");
        else if (offered.Contains(Unbound))
            // "y" lets the server detect that its offer of channel binding was removed on the way.
            (Mechanism, _header) = (Unbound, hash is null ? "n,," : "y,,");
        else
            throw Failure($"the server requests {string.Join(" or ", offered)}, which Primacy does not support");
    }

    public string Mechanism { get; }

    /// <summary>With fewer iterations, the proof would make it too cheap to guess the password.</summary>
    public int IterationsMin { get; init; } = 1;

    public string ClientFirst => _header + ClientFirstBare;

    /// <summary>PostgreSQL takes the user name from the startup message.</summary>
    string ClientFirstBare => $"n=,r={_nonce}";

    /// <summary>Returns the proof of the password.</summary>
    public async Task<string> CreateClientFinalAsync(
        string serverFirst,
        string password,
        CancellationToken cancellation
    )
    {
        var (nonce, salt, iterations) = ParseServerFirst(serverFirst);
        var channel = Convert.ToBase64String([.. Encoding.ASCII.GetBytes(_header), .. _certificateHash]);
        var withoutProof = $"c={channel},r={nonce}";
        var transcript = Encoding.UTF8.GetBytes($"{ClientFirstBare},{serverFirst},{withoutProof}");

        var salted = await SaltedPasswords.GetAsync(password, salt, iterations, cancellation);
        var (clientKey, serverKey) = DeriveKeys(salted);
        var clientSignature = HMACSHA256.HashData(SHA256.HashData(clientKey), transcript);
        var serverSignature = HMACSHA256.HashData(serverKey, transcript);
        _expectedServerFinal = Encoding.ASCII.GetBytes($"v={Convert.ToBase64String(serverSignature)}");
        byte[] proof = [.. clientKey.Zip(clientSignature, (key, signature) => (byte)(key ^ signature))];
        return $"{withoutProof},p={Convert.ToBase64String(proof)}";
    }

    /// <summary>Throws unless the server has proven that it knows the password.</summary>
    public void VerifyServerFinal(ReadOnlySpan<byte> serverFinal)
    {
        if (_expectedServerFinal is null || !CryptographicOperations.FixedTimeEquals(serverFinal, _expectedServerFinal))
            throw Failure("the server did not prove that it knows the password: check that the address is right");
    }

    /// <summary>Returns a password as PostgreSQL stores it (RFC 5803), to keep it out of terminals and logs.</summary>
    public static string CreateVerifier(string password) =>
        CreateVerifier(password, RandomNumberGenerator.GetBytes(16), 4096);

    /// <summary>Checks whether a value of <c>pg_authid.rolpassword</c> is a SCRAM verifier of the password.</summary>
    public static bool IsVerifierOf(string password, string? stored) =>
        stored?.Split('$', ':') is [Unbound, var count, var salt, _, _]
        && int.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out var iterations)
        && iterations is > 0 and <= IterationsMax
        && Base64.IsValid(salt)
        && stored == CreateVerifier(password, Convert.FromBase64String(salt), iterations);

    static string CreateVerifier(string password, byte[] salt, int iterations)
    {
        var (clientKey, serverKey) = DeriveKeys(SaltedPasswords.Derive(password, salt, iterations));
        var storedKey = Convert.ToBase64String(SHA256.HashData(clientKey));
        return $"{Unbound}${iterations}:{Convert.ToBase64String(salt)}${storedKey}:{Convert.ToBase64String(serverKey)}";
    }

    static (byte[] Client, byte[] Server) DeriveKeys(byte[] salted) =>
        (HMACSHA256.HashData(salted, "Client Key"u8), HMACSHA256.HashData(salted, "Server Key"u8));

    (string Nonce, byte[] Salt, int Iterations) ParseServerFirst(string message)
    {
        if (
            message.Split(',') is not [['r', '=', .. var nonce], ['s', '=', .. var salt], ['i', '=', .. var count]]
            || !nonce.StartsWith(_nonce, StringComparison.Ordinal)
            || !Base64.IsValid(salt)
            || !int.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out var iterations)
        )
            throw MessageFraming.ProtocolViolation($"its SCRAM message is malformed");
        return iterations >= IterationsMin && iterations <= IterationsMax
            ? (nonce, Convert.FromBase64String(salt), iterations)
            : throw Failure(
                $"scram_iterations must be between {IterationsMin} and {IterationsMax}, the password has {count}"
            );
    }

    /// <summary>
    /// Hashes a certificate with the algorithm of its signature, but at least SHA-256 (RFC 5929); null if the signature
    /// has none.
    /// </summary>
    static byte[]? HashOf(X509Certificate2 certificate) =>
        new SignedData(certificate.RawDataMemory).Hash switch
        {
            { Name: "MD5" or "SHA1" } => SHA256.HashData(certificate.RawData),
            { } hash => CryptographicOperations.HashData(hash, certificate.RawData),
            null => null,
        };

    static ConnectionFailureException Failure(string reason) => new(ProbeFailure.Authentication, reason);
}
