using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;

namespace Primacy.Web.Access;

/// <summary>
/// Creates tokens for forms that other sites cannot guess. A token is valid for one user and until the process ends, so
/// that nothing has to be stored. Each is unique, which tells a form that is sent twice from one that is opened twice.
/// </summary>
internal sealed class AntiforgeryTokens
{
    /// <summary>The name of the form field.</summary>
    public const string Field = "seal";

    readonly byte[] _key = RandomNumberGenerator.GetBytes(32);

    public string Create(Actor actor) => Signed(actor, RandomNumberGenerator.GetHexString(32));

    public bool IsValid(Actor actor, string seal) =>
        CryptographicOperations.FixedTimeEquals(
            Encoding.UTF8.GetBytes(Signed(actor, seal.Split('.')[0])),
            Encoding.UTF8.GetBytes(seal)
        );

    string Signed(Actor actor, string id)
    {
        var text = Encoding.UTF8.GetBytes($"{id}.{actor.AuthenticatedBy}\n{actor.Name}");
        return $"{id}.{Base64Url.EncodeToString(HMACSHA256.HashData(_key, text))}";
    }
}

/// <summary>
/// Detects requests that another site's page sent through the user's browser. Browsers report it in the Sec-Fetch-Site
/// header over TLS and on localhost, and in Origin otherwise. See
/// https://developer.mozilla.org/docs/Web/HTTP/Reference/Headers/Sec-Fetch-Site.
/// </summary>
internal static class CrossSiteCheck
{
    /// <summary>
    /// Returns the reason to reject the request; null if it is allowed or did not come from a browser.
    /// </summary>
    public static string? FindProblem(HttpRequest request)
    {
        var site = request.Headers["Sec-Fetch-Site"].ToString();
        var origin = request.Headers.Origin.ToString();
        return site switch
        {
            "same-origin" or "none" => null,
            "" when origin.Length == 0 || IsOwn(origin, request.Host) => null,
            _ => $"Rejected a cross-site request from {(origin.Length > 0 ? origin : "another site")}.",
        };
    }

    /// <summary>The scheme is ignored, because a proxy that terminates TLS changes it.</summary>
    static bool IsOwn(string origin, HostString host) =>
        Uri.TryCreate(origin, UriKind.Absolute, out var uri)
        && string.Equals(uri.Authority, host.Value, StringComparison.OrdinalIgnoreCase);
}
