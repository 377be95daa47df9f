namespace Primacy.Web.Access;

/// <summary>Authenticates requests by the current access rules.</summary>
internal sealed class Authenticator(IEnumerable<IAuthenticationMethod> ways)
{
    readonly IAuthenticationMethod[] _ways = [.. ways];
    AccessOptions _options = AccessOptions.None;

    public AccessOptions Options => Volatile.Read(ref _options);

    public void Use(AccessOptions options) => Volatile.Write(ref _options, options);

    /// <summary>Tries all methods. The first that finds credentials in the request decides.</summary>
    public AuthenticationResult Authenticate(HttpContext context)
    {
        var options = Options;
        foreach (var way in _ways)
        {
            var answer = way.Authenticate(context, options);
            if (answer is not AuthenticationResult.NotPresent)
                return answer;
        }
        return AuthenticationResult.None;
    }

    /// <summary>True if any authentication method is available.</summary>
    public bool IsConfigured(HttpContext context) =>
        Options is { Tokens.Count: > 0 } or { Proxy: not null } || context.Features.Get<ListenerIdentity>() is not null;

    /// <summary>True if browsers can ask for a name and a token.</summary>
    public bool HasTokens => Options.Tokens.Count > 0;
}

/// <summary>The result of an authentication method.</summary>
internal abstract record AuthenticationResult
{
    AuthenticationResult() { }

    public static AuthenticationResult None { get; } = new NotPresent();

    /// <summary>The request has no credentials for this method; another one may find some.</summary>
    public sealed record NotPresent : AuthenticationResult;

    public sealed record Succeeded(AuthenticatedUser User) : AuthenticationResult;

    /// <summary>The credentials are invalid; no other method is tried.</summary>
    /// <param name="Reason">A sentence that reveals no secret.</param>
    public sealed record Failed(string Reason) : AuthenticationResult;
}

/// <summary>An authenticated user.</summary>
/// <param name="Name">The name, as in the audit log.</param>
/// <param name="Method">The authentication method: "token", "basic", "certificate" or "proxy".</param>
internal sealed record AuthenticatedUser(string Name, string Method, Permission Permission)
{
    /// <inheritdoc cref="AccessToken.Cluster"/>
    public string? Cluster { get; init; }
}
