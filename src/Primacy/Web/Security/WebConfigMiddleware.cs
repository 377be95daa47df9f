using System.Threading.RateLimiting;
using Primacy.Web.Access;

namespace Primacy.Web.Security;

/// <summary>
/// Applies the web configuration file to requests: extra headers, rate limit and passwords. There are no exceptions,
/// not even for <c>/healthz</c>: it contains cluster names, and in other exporters this file protects every path.
/// </summary>
internal sealed class WebConfigMiddleware(WebConfigFile rules, PasswordVerifier passwords) : IDisposable
{
    /// <summary>As in other exporters, changes of the rate limit need a restart.</summary>
    readonly TokenBucketRateLimiter? _limit = rules.GetOptions().Rate is { } rate ? CreateLimiter(rate) : null;

    public async Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        SecurityHeaders.Write(context);
        var options = rules.GetOptions();
        if (options.Headers.Count > 0)
            context.Response.OnStarting(() => AddHeaders(context.Response, options.Headers));
        using var lease = _limit?.AttemptAcquire();
        if (lease is { IsAcquired: false })
        {
            await context.Error(
                StatusCodes.Status429TooManyRequests,
                "Too many requests: the limit is set by rate_limit."
            );
            return;
        }
        switch (await CheckLoginAsync(context, options))
        {
            case PasswordCheck.Accepted:
                await next(context);
                break;
            case PasswordCheck.Rejected:
                context.Response.Headers.WWWAuthenticate = "Basic realm=\"Primacy\", charset=\"UTF-8\"";
                await context.Error(StatusCodes.Status401Unauthorized, "A user name and password are required.");
                break;
            default:
                await context.Error(
                    StatusCodes.Status503ServiceUnavailable,
                    "Too many logins are in progress; try again."
                );
                break;
        }
    }

    public void Dispose() => _limit?.Dispose();

    async ValueTask<PasswordCheck> CheckLoginAsync(HttpContext context, WebOptions options)
    {
        if (options.Users.Count == 0)
        {
            context.Features.Set(new ListenerAdmission(() => rules.GetOptions().Users.Count == 0));
            return PasswordCheck.Accepted;
        }
        var header = context.Request.Headers.Authorization.ToString();
        if (BasicTokenAuthentication.Credentials(header) is not var (name, password))
            return BearerTokenAuthentication.IsAuthenticated(context) ? PasswordCheck.Accepted : PasswordCheck.Rejected;
        var check = await passwords.VerifyAsync(options.Users, name, password, context.RequestAborted);
        if (check is PasswordCheck.Accepted)
        {
            var user = options.Users.First(one => one.Name == name);
            context.Features.Set(new ListenerIdentity(name, "basic"));
            context.Features.Set(new ListenerAdmission(() => rules.GetOptions().Users.Contains(user)));
        }
        return check;
    }

    /// <summary>Runs after the endpoint has set its own headers, so that the configuration takes precedence.</summary>
    static Task AddHeaders(HttpResponse response, EquatableArray<WebHeader> headers)
    {
        foreach (var header in headers)
            response.Headers[header.Name] = header.Value;
        return Task.CompletedTask;
    }

    static TokenBucketRateLimiter CreateLimiter(RateLimit rate) =>
        new(
            new TokenBucketRateLimiterOptions
            {
                TokenLimit = rate.Burst,
                TokensPerPeriod = 1,
                ReplenishmentPeriod = rate.Interval,
                QueueLimit = 0,
            }
        );
}
