using System.Net;
using System.Numerics;

namespace Primacy.Web.Access;

/// <summary>Checks the permission of a request's user, and explains what is missing.</summary>
internal sealed class Authorization(
    Authenticator authenticator,
    LocalToken local,
    DeniedRequestLog denied,
    LeadershipState leadership
)
{
    /// <summary>A path of this service; commands print it with the service's address.</summary>
    const string HowTo = "See /docs/guides/access.";

    /// <summary>One header each, since browsers read only one challenge per header.</summary>
    static readonly string[] s_challenges = ["Basic realm=\"Primacy\", charset=\"UTF-8\"", "Bearer realm=\"Primacy\""];

    /// <summary>Supervisors cannot authenticate, and the sign-in page comes before a login.</summary>
    static readonly string[] Open = ["/healthz", "/readyz", "/sign-in", "/assets/page.css", "/assets/icon.svg"];

    /// <summary>True if browsers can ask for a name and a token.</summary>
    public bool OffersSignIn => authenticator.HasTokens;

    /// <summary>Checks read access: open to all, unless the configuration requires a login.</summary>
    public Task CheckReaderAsync(HttpContext context, RequestDelegate next)
    {
        // Also for paths that do not exist.
        SecurityHeaders.Write(context);
        var options = authenticator.Options;
        if (HostCheck.FindProblem(context, options) is { } problem)
            throw new RequestException(421, problem);
        if (!options.IsLoginRequiredToRead || Open.Contains(context.Request.Path.Value))
            return next(context);
        return authenticator.Authenticate(context) switch
        {
            AuthenticationResult.Succeeded => next(context),
            AuthenticationResult.Failed wrong => throw Challenge(context, wrong.Reason),
            _ => throw Challenge(context, "Reading requires a login: send a token."),
        };
    }

    /// <summary>Returns true if the request may read the pages.</summary>
    public bool MayRead(HttpContext context) =>
        !authenticator.Options.IsLoginRequiredToRead || FindUser(context) is not null;

    /// <summary>Returns a check of whether a lasting request still has the access with which it began.</summary>
    public Func<bool> WatchAccess(HttpContext context)
    {
        var user = FindUser(context);
        return () =>
            FindUser(context) == user
            && MayRead(context)
            && context.Features.Get<ListenerAdmission>()?.IsStillValid() is not false;
    }

    /// <summary>Returns the user of a request that the rule allows, or ends the request.</summary>
    public Actor Require(HttpContext context, AccessRule rule)
    {
        // GET changes nothing, so links from other sites are allowed.
        if (!HttpMethods.IsGet(context.Request.Method) && CrossSiteCheck.FindProblem(context.Request) is { } foreign)
            throw new RequestException(403, foreign);
        var user = RequireUser(context, rule.Needed);
        if (user.Permission < rule.Needed)
            throw new RequestException(403, $"{user.Name} {DescribeMissing(rule.Needed)} {HowTo}");
        if (rule.IsLeaderOnly && leadership() is { Role: "following" } following)
            throw new RequestException(
                409,
                "This replica is not the leader. Only the leader runs repairs: "
                    + $"send the request to {following.Leader ?? "the next leader"}."
            );
        return ActorOf(context, user);
    }

    /// <summary>Ends the request if its token is limited to another cluster.</summary>
    public void RequireCluster(HttpContext context, string cluster)
    {
        if (FindUser(context) is { Cluster: { } allowed } user && allowed != cluster)
            throw new RequestException(
                403,
                $"{user.Name} may report for the cluster '{allowed}' only, not for '{cluster}'. {HowTo}"
            );
    }

    /// <summary>Returns the user of the request if they may mute; else null.</summary>
    public Actor? FindActor(HttpContext context) =>
        FindUser(context) is { Permission: >= Permission.Mute } user ? ActorOf(context, user) : null;

    /// <summary>Returns true if the request has a login, and no other website has caused it.</summary>
    public bool IsFromUser(HttpContext context) =>
        FindUser(context) is not null && CrossSiteCheck.FindProblem(context.Request) is null;

    /// <summary>Returns the user of the request, or the address of an unknown one.</summary>
    public string DescribeReader(HttpContext context) =>
        FindUser(context) is { } user ? $"{user.Method} {user.Name}" : $"{context.Connection.RemoteIpAddress}";

    public AuthenticatedUser? FindUser(HttpContext context) =>
        (authenticator.Authenticate(context) as AuthenticationResult.Succeeded)?.User;

    static string DescribeMissing(Permission needed) =>
        needed switch
        {
            Permission.Approve => "may not approve repairs or reload the configuration. Add 'may: approve' to the "
                + "token or the name to 'approvers'.",
            Permission.Report => "may read but not report. Add 'may: report' to the token.",
            _ => "may read but not act. Add 'may: mute' to the token or the name to 'actors'.",
        };

    string LocalHint =>
        local.FilePath is { } path ? $"On the service's host, commands work with --token-file {path}. " : "";

    AuthenticatedUser RequireUser(HttpContext context, Permission needed) =>
        authenticator.Authenticate(context) switch
        {
            AuthenticationResult.Succeeded known => known.User,
            AuthenticationResult.Failed wrong => throw Challenge(context, wrong.Reason),
            _ when !authenticator.IsConfigured(context) => throw new RequestException(
                403,
                (needed is Permission.Read ? "The audit log is only for users, and" : "Changes are disabled, because")
                    + " the configuration defines no users: add 'tokens' to 'web', or the 'proxy' that authenticates "
                    + $"them. {LocalHint}{HowTo}"
            ),
            _ => throw Challenge(context, "This action requires a login: send a token."),
        };

    /// <summary>Asks for credentials, and returns the error with status 401.</summary>
    public RequestException Challenge(HttpContext context, string why)
    {
        // A browser would cover the sign-in page with its own dialog for basic authentication.
        var isBrowser = context.WantsPage() || context.Request.Headers.XRequestedWith == "XMLHttpRequest";
        if (authenticator.HasTokens)
            context.Response.Headers.WWWAuthenticate = isBrowser ? s_challenges[1..] : s_challenges;
        denied.Add(context.Connection.RemoteIpAddress, context.Request.Path, why);
        return new RequestException(401, $"{why} {HowTo}");
    }

    Actor ActorOf(HttpContext context, AuthenticatedUser user)
    {
        var address = context.Connection.RemoteIpAddress?.ToString() ?? "a socket";
        var forwarded = context.Request.Headers["X-Forwarded-For"].ToString();
        // The proxy itself appended the last address; clients can forge those before it.
        if (user.Method == "proxy" && authenticator.Options.Proxy is not null && forwarded.Length > 0)
            address = $"{forwarded.Split(',')[^1].Trim()} by {address}";
        return new Actor(user.Name, user.Method, address);
    }
}

/// <summary>The permission that an endpoint requires, and whether a replica must be the leader to serve it.</summary>
internal sealed record AccessRule(Permission Needed, bool IsLeaderOnly = false);

/// <summary>Logs denied requests at exponentially growing intervals, so that an attacker cannot fill the log.</summary>
internal sealed partial class DeniedRequestLog(ILogger<DeniedRequestLog> logger)
{
    int _count;

    public void Add(IPAddress? from, PathString path, string why)
    {
        var count = (uint)Interlocked.Increment(ref _count);
        if (BitOperations.IsPow2(count))
            LogRefused(from, path.ToUriComponent(), why, count);
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Denied request from {From} to {Path}: {Why} ({Count} since the start)"
    )]
    partial void LogRefused(IPAddress? from, string path, string why, uint count);
}
