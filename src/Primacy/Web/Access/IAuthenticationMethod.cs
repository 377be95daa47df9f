using System.Text;

namespace Primacy.Web.Access;

/// <summary>
/// An authentication method. Returns no result if it is not configured or the request has no such credentials.
/// </summary>
internal interface IAuthenticationMethod
{
    AuthenticationResult Authenticate(HttpContext context, AccessOptions options);
}

/// <summary>
/// HTTP basic authentication with a token as the password. See https://www.rfc-editor.org/rfc/rfc7617.
/// </summary>
internal sealed class BasicTokenAuthentication : IAuthenticationMethod
{
    const string Scheme = "Basic ";

    public AuthenticationResult Authenticate(HttpContext context, AccessOptions options)
    {
        var header = context.Request.Headers.Authorization.ToString();
        if (options.Tokens.Count == 0 || !header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
            return AuthenticationResult.None;
        var (name, password) = Credentials(header) ?? ("", "");
        return options.FindToken(password) is { } found && found.Name == name
            ? new AuthenticationResult.Succeeded(found.ToUser("basic"))
            : new AuthenticationResult.Failed("Unknown name or wrong token.");
    }

    /// <summary>Returns the credentials in an Authorization header; null if it has none of this scheme.</summary>
    public static (string Name, string Password)? Credentials(string header)
    {
        var bytes = new byte[header.Length];
        if (
            !header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase)
            || !Convert.TryFromBase64String(header[Scheme.Length..].Trim(), bytes, out var length)
        )
            return null;
        return Encoding.UTF8.GetString(bytes, 0, length).Split(':', 2) is [var name, var password]
            ? (name, password)
            : null;
    }
}

/// <summary>
/// Bearer tokens in the Authorization header, for programs. See https://www.rfc-editor.org/rfc/rfc6750.
/// </summary>
internal sealed class BearerTokenAuthentication : IAuthenticationMethod
{
    const string Scheme = "Bearer ";

    /// <summary>Returns whether a valid token admits the request where the listener requires a password.</summary>
    public static bool IsAuthenticated(HttpContext context) =>
        context.RequestServices.GetService<Authenticator>() is { } rules
        && context
            .RequestServices.GetServices<IAuthenticationMethod>()
            .Where(method => method is BearerTokenAuthentication or LocalToken)
            .Any(method => method.Authenticate(context, rules.Options) is AuthenticationResult.Succeeded);

    /// <summary>Returns the bearer token of a request; null if it has none.</summary>
    public static string? TokenOf(HttpContext context)
    {
        var header = context.Request.Headers.Authorization.ToString();
        return header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? header[Scheme.Length..].Trim() : null;
    }

    public AuthenticationResult Authenticate(HttpContext context, AccessOptions options)
    {
        if (options.Tokens.Count == 0 || TokenOf(context) is not { } secret)
            return AuthenticationResult.None;
        return options.FindToken(secret) is { } found
            ? new AuthenticationResult.Succeeded(found.ToUser("token"))
            : new AuthenticationResult.Failed("Unknown token.");
    }
}

/// <summary>Users that the listener has already authenticated.</summary>
internal sealed class ListenerAuthentication : IAuthenticationMethod
{
    public AuthenticationResult Authenticate(HttpContext context, AccessOptions options) =>
        context.Features.Get<ListenerIdentity>() is var (name, how)
            ? new AuthenticationResult.Succeeded(new AuthenticatedUser(name, how, options.PermissionOf(name)))
            : AuthenticationResult.None;
}

/// <summary>
/// A user that the listener has authenticated by a password or certificate, stored as a feature of the request.
/// </summary>
/// <param name="Method">The method: "basic" or "certificate".</param>
internal sealed record ListenerIdentity(string Name, string Method);

/// <param name="IsStillValid">Returns false once the listener would no longer admit the request.</param>
internal sealed record ListenerAdmission(Func<bool> IsStillValid);

/// <summary>The user name that a trusted proxy sends in a header.</summary>
internal sealed class ProxyAuthentication : IAuthenticationMethod
{
    const int NameMax = 200;

    public AuthenticationResult Authenticate(HttpContext context, AccessOptions options)
    {
        if (options.Proxy is not { } proxy || !proxy.Trusts(context.Connection.RemoteIpAddress))
            return AuthenticationResult.None;
        var names = context.Request.Headers[proxy.UserHeader];
        return names.Count switch
        {
            0 => AuthenticationResult.None,
            1 when IsName(names[0]) => new AuthenticationResult.Succeeded(
                new AuthenticatedUser(names[0]!, "proxy", options.PermissionOf(names[0]!))
            ),
            // With two headers, one may have been sent by the client.
            _ => new AuthenticationResult.Failed($"The header {proxy.UserHeader} must contain exactly one user name."),
        };
    }

    /// <summary>A comma means that an intermediary has joined two headers.</summary>
    static bool IsName(string? text) =>
        text is { Length: > 0 and <= NameMax } && !text.Any(c => c == ',' || char.IsControl(c));
}
