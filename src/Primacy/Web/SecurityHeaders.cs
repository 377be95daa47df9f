namespace Primacy.Web;

/// <summary>
/// Security headers of every response. Nothing may be loaded from elsewhere, framed or run inline, so that a malicious
/// name would be harmless even if it were not encoded.
/// </summary>
internal static class SecurityHeaders
{
    const string Policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        + "base-uri 'none'; form-action 'self'; frame-ancestors 'none'";

    public static void Write(HttpContext context)
    {
        var headers = context.Response.Headers;
        headers.ContentSecurityPolicy = Policy;
        headers.XContentTypeOptions = "nosniff";
        // Without a referrer on our own pages, browsers would not reveal the origin of our own forms either.
        headers["Referrer-Policy"] = "same-origin";
        headers.CacheControl = "no-store";
    }
}
