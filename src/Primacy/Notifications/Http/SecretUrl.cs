using System.Net.Http.Headers;
using System.Text;

namespace Primacy.Notifications.Http;

/// <summary>A URL that contains a secret, such as the incoming webhooks of Slack and Teams.</summary>
/// <param name="Secrets">Parts of the URL that must never appear in a log or an error.</param>
internal sealed record SecretUrl(Uri Url, IReadOnlyList<string> Secrets)
{
    const int PartLeast = 6;

    /// <summary>Reads the URL; returns null and the reason if it is unusable.</summary>
    public static SecretUrl? Read(ReceiverSecret secret, out string error)
    {
        if (!secret.TryRead(out var text, out error))
            return null;
        if (HttpUrl.Parse(text) is { } url)
            return Of(url);
        error = "cannot be notified: the file with its URL must contain one that starts with http:// or https://";
        return null;
    }

    /// <summary>
    /// Treats every part of the URL as secret except short ones, since only its issuer knows which of them is.
    /// </summary>
    public static SecretUrl Of(Uri url) =>
        new(
            url,
            [
                url.OriginalString,
                url.UserInfo,
                .. url
                    .PathAndQuery.Split('/', '?', '&', '=', ':')
                    .Concat(url.UserInfo.Split(':'))
                    .SelectMany(part => new[] { part, Uri.UnescapeDataString(part) })
                    .Where(part => part.Length >= PartLeast)
                    .Distinct(),
            ]
        );

    /// <summary>Hides the members, which a record would print.</summary>
    public override string ToString() => "***";
}

/// <summary>Parses absolute http and https URLs.</summary>
internal static class HttpUrl
{
    /// <summary>Returns the URL; null if the text is not an http or https URL.</summary>
    public static Uri? Parse(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url)
        && (url.Scheme == Uri.UriSchemeHttp || url.Scheme == Uri.UriSchemeHttps)
        && url.Host.Length > 0
            ? url
            : null;
}

/// <summary>Creates the Authorization header of HTTP's basic authentication.</summary>
internal static class BasicLogin
{
    public static AuthenticationHeaderValue Of(string userAndPassword) =>
        new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(userAndPassword)));

    /// <summary>Returns null if the URL contains no login.</summary>
    public static AuthenticationHeaderValue? Of(Uri url) =>
        url.UserInfo.Length == 0 ? null : Of(Uri.UnescapeDataString(url.UserInfo));
}
