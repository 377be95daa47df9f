using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Web.Access;

namespace Primacy.Web.Pages;

/// <summary>Maps pages with forms, and checks the user and the antiforgery token of their requests.</summary>
internal sealed class Forms(Authorization authorization, AntiforgeryTokens tokens)
{
    public ActionForm For(Actor actor) => new(actor.Name, tokens.Create(actor));

    public void MapPost(
        IEndpointRouteBuilder app,
        string path,
        AccessRule rule,
        Func<PostedForm, Task<IResult>> handler
    ) =>
        app.MapPost(
            path,
            async context =>
            {
                var result = await handler(await ReadAsync(context, authorization.Require(context, rule)));
                await result.ExecuteAsync(context);
            }
        );

    async Task<PostedForm> ReadAsync(HttpContext context, Actor actor)
    {
        if (!context.Request.HasFormContentType)
            throw new RequestException(415, "This address accepts forms only. For the API, see /openapi.json.");
        var fields = await ReadFieldsAsync(context);
        if (!tokens.IsValid(actor, fields[AntiforgeryTokens.Field].ToString()))
            throw new RequestException(
                403,
                "This form has expired, because Primacy was restarted, or it came from another site. Reload the page."
            );
        return new PostedForm(context, actor, fields);
    }

    public static async Task<IFormCollection> ReadFieldsAsync(HttpContext context)
    {
        try
        {
            return await context.Request.ReadFormAsync(context.RequestAborted);
        }
        catch (Exception wrong) when (wrong is IOException or InvalidDataException or InvalidOperationException)
        {
            var status = (wrong as BadHttpRequestException)?.StatusCode ?? 400;
            throw new RequestException(status, $"The form cannot be read: {wrong.Message}");
        }
    }

    /// <summary>Performs the action of a form, and returns its errors, which the page shows beside the form.</summary>
    public static async Task<IReadOnlyList<string>> TryAsync(
        Func<Task> act,
        string journalError = ErrorResponses.NothingChanged
    )
    {
        try
        {
            await act();
            return [];
        }
        catch (RequestException exception)
        {
            return exception.Errors;
        }
        catch (JournalException exception)
        {
            return [$"{journalError}: {exception.Message}"];
        }
    }

    public static Task<IReadOnlyList<string>> TryAsync(Action act) =>
        TryAsync(() =>
        {
            act();
            return Task.CompletedTask;
        });

    /// <summary>Redirects after a successful action, so that reloading the page does not repeat it.</summary>
    public static IResult SeeOther(HttpContext context, string path)
    {
        context.Response.Headers.Location = path;
        return TypedResults.StatusCode(StatusCodes.Status303SeeOther);
    }
}

/// <summary>A form that an authorized user has sent.</summary>
internal sealed record PostedForm(HttpContext Context, Actor Actor, IFormCollection Fields)
{
    /// <summary>Returns a field without surrounding white space; empty if it is missing.</summary>
    public string this[string name] => Fields[name].ToString().Trim();

    /// <summary>Returns a field; null if it is empty.</summary>
    public string? Optional(string name) => this[name] is { Length: > 0 } value ? value : null;

    /// <summary>The chosen duration; the default unless it is one of those offered.</summary>
    public int Hours =>
        ActionForm.Hours.FirstOrDefault(
            hours => hours == HttpContextExtensions.ParseNumber(this["hours"]),
            ActionForm.HoursDefault
        );
}
