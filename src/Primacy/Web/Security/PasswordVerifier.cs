using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Primacy.Web.Security;

/// <summary>
/// Verifies passwords. bcrypt is slow by design, so results are cached and only one password is verified at a time. For
/// unknown users another user's hash is verified, which takes equally long.
/// </summary>
internal sealed class PasswordVerifier : IDisposable
{
    /// <summary>The size of each cache: one for correct, one for wrong passwords.</summary>
    const int KeptMax = 100;

    const int WaitingMax = 50;

    /// <summary>
    /// The key of the cached digests. It exists only in this process, and without it they reveal nothing.
    /// </summary>
    readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    readonly RecentDigests _right = new(KeptMax);
    readonly RecentDigests _wrong = new(KeptMax);
    readonly SemaphoreSlim _one = new(1);
    int _waiting;

    /// <summary>Checks a user's password, from the caches if it was checked before.</summary>
    public async ValueTask<PasswordCheck> VerifyAsync(
        IReadOnlyList<WebUser> users,
        string name,
        string password,
        CancellationToken cancellation
    )
    {
        var user = users.FirstOrDefault(one => one.Name == name);
        // The time differs if hashes have different costs, which is the operator's choice.
        var hash = (user ?? users[0]).Hash;
        // The digest depends on whether the user exists, so that a removed user is rejected at once.
        var digest = Digest(user is null ? "unknown" : "user", name, hash, password);
        if (_right.Contains(digest))
            return PasswordCheck.Accepted;
        if (_wrong.Contains(digest))
            return PasswordCheck.Rejected;
        var check = await CompareAsync(hash, password, cancellation);
        if (check is PasswordCheck.Busy)
            return check;
        var isAccepted = check is PasswordCheck.Accepted && user is not null;
        (isAccepted ? _right : _wrong).Add(digest);
        return isAccepted ? PasswordCheck.Accepted : PasswordCheck.Rejected;
    }

    public void Dispose() => _one.Dispose();

    /// <summary>Waits for its turn, and compares the password with the hash.</summary>
    async Task<PasswordCheck> CompareAsync(string hash, string password, CancellationToken cancellation)
    {
        try
        {
            if (Interlocked.Increment(ref _waiting) > WaitingMax)
                return PasswordCheck.Busy;
            await _one.WaitAsync(cancellation);
            try
            {
                var matches = await Task.Run(() => Verify(hash, password), CancellationToken.None);
                return matches ? PasswordCheck.Accepted : PasswordCheck.Rejected;
            }
            finally
            {
                _one.Release();
            }
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }
    }

    static bool Verify(string hash, string password)
    {
        try
        {
            return BCrypt.Net.BCrypt.Verify(password, hash);
        }
        catch (Exception fault) when (fault is ArgumentException or BCrypt.Net.SaltParseException)
        {
            // A password that the library rejects cannot match.
            return false;
        }
    }

    string Digest(params ReadOnlySpan<string> parts)
    {
        using var sum = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, _key);
        Span<byte> length = stackalloc byte[sizeof(int)];
        foreach (var part in parts)
        {
            var bytes = Encoding.UTF8.GetBytes(part);
            // The length separates the parts, so that no two lists have the same digest.
            BinaryPrimitives.WriteInt32LittleEndian(length, bytes.Length);
            sum.AppendData(length);
            sum.AppendData(bytes);
        }
        return Convert.ToBase64String(sum.GetHashAndReset());
    }
}

/// <summary>The result of checking a password.</summary>
internal enum PasswordCheck
{
    Rejected,
    Accepted,

    /// <summary>It was not checked, because too many requests are waiting.</summary>
    Busy,
}

/// <summary>A set of texts that keeps only the newest ones.</summary>
internal sealed class RecentDigests(int most)
{
    readonly Lock _gate = new();
    readonly HashSet<string> _texts = [];
    readonly Queue<string> _order = [];

    public bool Contains(string text)
    {
        lock (_gate)
            return _texts.Contains(text);
    }

    public void Add(string text)
    {
        lock (_gate)
        {
            if (!_texts.Add(text))
                return;
            _order.Enqueue(text);
            if (_order.Count > most)
                _texts.Remove(_order.Dequeue());
        }
    }
}
