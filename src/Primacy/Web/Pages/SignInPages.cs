using Primacy.Web.Access;

namespace Primacy.Web.Pages;

/// <summary>Signs browsers in and out. The form is the page of every response with status 401.</summary>
internal sealed class SignInPages(
    Authorization authorization,
    Authenticator authenticator,
    SessionAuthentication sessions
) : IEndpoints
{
    public void Map(IEndpointRouteBuilder app)
    {
        app.MapRead(
            "/sign-in",
            context =>
            {
                authorization.Require(context, new AccessRule(Permission.Read));
                return Return(context);
            }
        );
        app.MapPost("/sign-in", async context => await (await SubmitAsync(context)).ExecuteAsync(context));
    }

    /// <summary>A form without a token signs out.</summary>
    async Task<IResult> SubmitAsync(HttpContext context)
    {
        var (request, cookies) = (context.Request, context.Response.Cookies);
        if ((request.HasFormContentType ? CrossSiteCheck.FindProblem(request) : "Send a form.") is { } problem)
            throw new RequestException(403, problem);
        var typed = (await Forms.ReadFieldsAsync(context))["token"].ToString().Trim();
        var isSecure =
            request.IsHttps || request.Headers.Origin.ToString().StartsWith("https:", StringComparison.Ordinal);
        var options = new CookieOptions
        {
            HttpOnly = true,
            SameSite = SameSiteMode.Lax,
            Secure = isSecure,
        };
        if (typed.Length == 0)
            cookies.Delete(SessionAuthentication.Cookie, options);
        else if (authenticator.Options.FindToken(typed) is { } token)
            cookies.Append(SessionAuthentication.Cookie, sessions.Create(token), options);
        else
            throw authorization.Challenge(context, "Unknown token.");
        // Also after a sign-in, because the browser could never sign out of the session that it has replaced.
        sessions.End(context, authenticator.Options);
        return Return(context);
    }

    /// <summary>Only paths of this service are allowed; an open redirect would abuse the users' trust.</summary>
    static FormOutcome Return(HttpContext context) =>
        Forms.SeeOther(
            context.Query("to") is ['/', not ('/' or '\\'), ..] to && to.All(c => c is > ' ' and <= '~') ? to : "/"
        );
}
