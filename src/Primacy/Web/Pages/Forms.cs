using System.Security.Cryptography;
using System.Text;
using Primacy.Monitoring;
using Primacy.Web.Access;

namespace Primacy.Web.Pages;

/// <summary>
/// Maps pages with forms, and checks the user and the antiforgery token of their requests. A form that is sent twice,
/// as by a double tap, acts once.
/// </summary>
internal sealed class Forms(Authorization authorization, AntiforgeryTokens tokens, TimeProvider time)
{
    /// <summary>The fields that select the subject of a form. Its page has them as parameters.</summary>
    static readonly string[] s_subjects = ["cluster", "incident", "keep"];

    readonly Submissions _submissions = new(time);

    public ActionForm For(Actor actor) => new(actor.Name, tokens.Create(actor));

    /// <param name="handler">Returns a <see cref="FormOutcome"/> if it has acted and must not act again.</param>
    /// <param name="page">The page with the form, if its path is another one.</param>
    public void MapPost(
        IEndpointRouteBuilder app,
        string path,
        AccessRule rule,
        Func<PostedForm, Task<IResult>> handler,
        string? page = null
    ) =>
        app.MapPost(
            path,
            async context =>
            {
                var form = await ReadAsync(context, authorization.Require(context, rule), page ?? path);
                await (await _submissions.HandleAsync(form, handler)).ExecuteAsync(context);
            }
        );

    async Task<PostedForm> ReadAsync(HttpContext context, Actor actor, string page)
    {
        if (!context.Request.HasFormContentType)
            throw new RequestException(415, "This address accepts forms only. For the API, see /openapi.json.");
        var fields = await ReadFieldsAsync(context);
        if (tokens.IsValid(actor, fields[AntiforgeryTokens.Field].ToString()))
            return new PostedForm(context, actor, fields);
        var subject = fields.Where(field => s_subjects.Contains(field.Key) && field.Value != "");
        // Reloading would send the same token again.
        throw new RequestException(
            403,
            "This form has expired, because Primacy was restarted, or it came from another site. Nothing was changed."
        )
        {
            FormPage = $"{page}{context.Request.QueryString.Add(QueryString.Create(subject))}",
        };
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
    public static FormOutcome SeeOther(string path) =>
        new(context =>
        {
            context.Response.Headers.Location = path;
            return TypedResults.StatusCode(StatusCodes.Status303SeeOther);
        });
}

/// <summary>The response to a form that has acted. A repetition of that form gets it, too.</summary>
internal sealed class FormOutcome(Func<HttpContext, IResult> respond) : IResult
{
    public Task ExecuteAsync(HttpContext httpContext) => respond(httpContext).ExecuteAsync(httpContext);
}

/// <summary>The outcomes of the newest forms, by their address and fields, which include the unique token.</summary>
internal sealed class Submissions(TimeProvider time)
{
    const int CountMax = 1000;

    /// <summary>A later repetition is meant, as when a receiver is tested again after its repair.</summary>
    static readonly TimeSpan RepetitionTime = TimeSpan.FromSeconds(30);

    readonly Lock _gate = new();
    readonly OrderedDictionary<string, (long SentAt, Task<FormOutcome?> Outcome)> _outcomes = [];

    /// <summary>Calls the handler, unless an earlier submission of the same form has acted.</summary>
    public async Task<IResult> HandleAsync(PostedForm form, Func<PostedForm, Task<IResult>> handler)
    {
        var own = new TaskCompletionSource<FormOutcome?>(TaskCreationOptions.RunContinuationsAsynchronously);
        IResult? result = null;
        try
        {
            return result = await Exchange(KeyOf(form), own.Task) ?? await handler(form);
        }
        finally
        {
            own.SetResult(result as FormOutcome);
        }
    }

    Task<FormOutcome?> Exchange(string key, Task<FormOutcome?> outcome)
    {
        lock (_gate)
        {
            var isRepetition =
                _outcomes.Remove(key, out var earlier)
                && (!earlier.Outcome.IsCompleted || time.GetElapsedTime(earlier.SentAt) < RepetitionTime);
            _outcomes.Add(key, (time.GetTimestamp(), outcome));
            if (_outcomes.Count > CountMax)
                _outcomes.RemoveAt(0);
            return isRepetition ? earlier.Outcome : Task.FromResult<FormOutcome?>(null);
        }
    }

    static string KeyOf(PostedForm form)
    {
        var request = form.Context.Request;
        var text = $"{request.Path}{request.QueryString} {QueryString.Create(form.Fields)}";
        return Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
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
