using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;

namespace Primacy.Postgres;

/// <summary>
/// Derives the keys of SCRAM, which takes more processor time than the rest of a login. All members of a cluster have
/// the same salt, so results are kept, as RFC 5802 permits.
/// </summary>
internal static class SaltedPasswords
{
    const int CountMax = 20_000;

    /// <summary>Ten times PostgreSQL's default.</summary>
    const int CheapIterationsMax = 40_960;

    static readonly ConcurrentDictionary<string, Lazy<byte[]>> s_derived = [];

    /// <summary>Servers that demand expensive keys, with a new salt each time, get one thread between them.</summary>
    static readonly SemaphoreSlim s_expensive = new(1);

    public static async Task<byte[]> GetAsync(
        string password,
        byte[] salt,
        int iterations,
        CancellationToken cancellation
    )
    {
        if (s_derived.Count >= CountMax)
            s_derived.Clear();
        var secret = Encoding.UTF8.GetBytes(password);
        // A hash, because the server chooses the length of the salt.
        var key = $"{iterations} {Convert.ToHexString([.. SHA256.HashData(salt), .. SHA256.HashData(secret)])}";
        var derived = s_derived.GetOrAdd(key, _ => new(() => Derive(password, salt, iterations)));
        if (iterations <= CheapIterationsMax || derived.IsValueCreated)
            return derived.Value;
        await s_expensive.WaitAsync(cancellation);
        try
        {
            return derived.Value;
        }
        finally
        {
            s_expensive.Release();
        }
    }

    public static byte[] Derive(string password, byte[] salt, int iterations) =>
        Rfc2898DeriveBytes.Pbkdf2(Encoding.UTF8.GetBytes(password), salt, iterations, HashAlgorithmName.SHA256, 32);
}
