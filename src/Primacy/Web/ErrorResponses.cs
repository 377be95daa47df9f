using System.Text.Json.Serialization;
using Microsoft.AspNetCore.WebUtilities;
using Primacy.Monitoring;
using Primacy.Web.Api;
using Primacy.Web.Pages;

namespace Primacy.Web;

/// <summary>Writes error responses.</summary>
internal static class ErrorResponses
{
    /// <summary>Middleware that responds to rejected requests and to failures of the journal.</summary>
    public static async Task CatchAsync(HttpContext context, RequestDelegate next)
    {
        try
        {
            await next(context);
            if (context.Response is { HasStarted: false, StatusCode: 404 } && context.WantsPage())
                throw new RequestException(404, "There is no such page.");
        }
        catch (RequestException exception) when (!context.Response.HasStarted)
        {
            await RespondAsync(context, exception);
        }
        catch (JournalException exception) when (!context.Response.HasStarted)
        {
            var isRead = HttpMethods.IsGet(context.Request.Method);
            await RespondAsync(
                context,
                new(503, isRead ? exception.Message : $"{NothingChanged}: {exception.Message}")
            );
        }
    }

    static Task RespondAsync(HttpContext context, RequestException error) =>
        context.WantsPage()
            ? ((IResult)Templates.Of(error)).ExecuteAsync(context)
            : context.Error(error.Status, error.Errors);

    /// <summary>The start of the error for a change that cannot be journaled.</summary>
    public const string NothingChanged = "Nothing was changed, because the journal cannot be written";

    /// <summary>Writes an error response with one or more reasons.</summary>
    public static Task Error(this HttpContext context, int status, params IReadOnlyList<string> errors)
    {
        var report = new ErrorReport(ReasonPhrases.GetReasonPhrase(status), status, string.Join(' ', errors), errors);
        return TypedResults
            .Json(report, ApiJson.Compact.ErrorReport, ErrorReport.ContentType, status)
            .ExecuteAsync(context);
    }
}

/// <summary>Ends a request with an error response.</summary>
internal sealed class RequestException(int status, params IReadOnlyList<string> errors)
    : Exception(string.Join(' ', errors))
{
    public int Status => status;

    /// <summary>The reasons, one sentence each.</summary>
    public IReadOnlyList<string> Errors { get; } = errors;

    /// <summary>The page on which a rejected form can be filled in again; null for other errors.</summary>
    public string? FormPage { get; init; }
}

/// <summary>An error response. See https://www.rfc-editor.org/rfc/rfc9457.</summary>
/// <param name="Title">The meaning of the status.</param>
/// <param name="Detail">All reasons in one text.</param>
/// <param name="Errors">The reasons, one sentence each.</param>
internal sealed record ErrorReport(string Title, int Status, string Detail, IReadOnlyList<string> Errors)
{
    public const string ContentType = "application/problem+json";

    /// <summary>Without a specific type, the title describes the kind of error.</summary>
    [JsonPropertyOrder(-1)]
    public string Type { get; init; } = "about:blank";
}
