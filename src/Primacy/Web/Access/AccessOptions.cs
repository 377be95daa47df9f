using System.Net;
using System.Security.Cryptography;
using System.Text;

namespace Primacy.Web.Access;

/// <summary>Access rules of the configuration.</summary>
internal sealed record AccessOptions
{
    public static AccessOptions None { get; } = new();

    /// <summary>True if reading requires a login, too.</summary>
    public bool IsLoginRequiredToRead { get; init; }

    public EquatableArray<AccessToken> Tokens { get; init; }

    /// <summary>The host name of the external URL; null if none is configured.</summary>
    public string? ExternalHost { get; init; }

    /// <summary>The proxy that authenticates users; null if there is none.</summary>
    public ProxyOptions? Proxy { get; init; }

    /// <summary>The users, authenticated by the listener or a proxy, who may mute; empty for all of them.</summary>
    public EquatableArray<string> Actors { get; init; }

    /// <summary>Those of them who may approve repairs; null for <see cref="Actors"/>.</summary>
    public EquatableArray<string>? Approvers { get; init; }

    /// <summary>Compares every token, so that the response time reveals nothing.</summary>
    public AccessToken? FindToken(string secret)
    {
        var digest = AccessToken.DigestOf(secret);
        return Tokens.Aggregate((AccessToken?)null, (known, token) => token.Matches(digest) ? token : known);
    }

    /// <summary>True if anyone may approve repairs.</summary>
    public bool HasApprover =>
        (Approvers ?? Actors).Count > 0 || Tokens.Any(token => token.Permission is Permission.Approve);

    /// <summary>
    /// Returns the permission of a user whom the listener or a proxy has authenticated. Only users that the
    /// configuration names may approve, because the listener also knows programs such as Prometheus.
    /// </summary>
    public Permission PermissionOf(string name) =>
        (Approvers ?? Actors).Contains(name) ? Permission.Approve
        : Actors.Count == 0 || Actors.Contains(name) ? Permission.Mute
        : Permission.Read;
}

/// <summary>The permissions of a user. Each includes those before it.</summary>
internal enum Permission
{
    /// <summary>Read everything, also the audit log.</summary>
    Read,

    /// <summary>Report the result of a rescue.</summary>
    Report,

    /// <summary>Silence, acknowledge and schedule maintenance.</summary>
    Mute,

    /// <summary>Approve repairs and reload the configuration.</summary>
    Approve,
}

/// <summary>
/// An access token. Only its digest is kept. Since tokens are long and random, a fast hash is sufficient.
/// </summary>
/// <param name="Name">The owner.</param>
/// <param name="Digest">The SHA-256 in hexadecimal digits.</param>
internal sealed record AccessToken(string Name, string Digest, Permission Permission)
{
    public const int LengthMin = 20;

    /// <summary>The only cluster for which reports are accepted; null for all.</summary>
    public string? Cluster { get; init; }

    public AuthenticatedUser ToUser(string method) => new(Name, method, Permission) { Cluster = Cluster };

    public static string DigestOf(string token) => Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(token)));

    /// <summary>Compares in constant time.</summary>
    public bool Matches(string digest) =>
        CryptographicOperations.FixedTimeEquals(Encoding.ASCII.GetBytes(Digest), Encoding.ASCII.GetBytes(digest));

    /// <summary>Never prints the digest.</summary>
    public override string ToString() => Name;
}

/// <summary>A proxy that authenticates users and sends their name in a header.</summary>
internal sealed record ProxyOptions
{
    public const string UserHeaderDefault = "X-Forwarded-User";

    /// <summary>The addresses of the proxy. From other addresses the header is ignored.</summary>
    public required EquatableArray<IPNetwork> From { get; init; }

    public string UserHeader { get; init; } = UserHeaderDefault;

    public bool Trusts(IPAddress? address)
    {
        if (address is null)
            return false;
        var plain = address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
        return From.Any(network => network.Contains(plain));
    }
}
