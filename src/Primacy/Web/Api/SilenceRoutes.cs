using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

internal sealed class SilenceRoutes(MuteService mutes, TimeProvider time)
{
    const string Path = "/api/v1/silences";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("GET", Path, "listSilences", "List silences, newest first.")
            .Takes(ApiParameter.All("Include silences that have ended."))
            .Paged()
            .Returns((SilenceRoutes routes, ApiRequest request) => routes.List(request)),
        new ApiOperation("POST", Path, "addSilence", "Mute notifications of matching incidents.")
            .Requires(Permission.Mute)
            .Returns((SilenceRoutes routes, ApiRequest request, SilenceBody body) => routes.Add(body, request.Actor)),
        new ApiOperation("GET", $"{Path}/{{id}}", "getSilence", "Get a silence.").Returns(
            (SilenceRoutes routes, ApiRequest request) => routes.Get(request.Id)
        ),
        new ApiOperation("DELETE", $"{Path}/{{id}}", "expireSilence", "End a silence now.")
            .Requires(Permission.Mute)
            .Takes(ApiParameter.Reason)
            .Returns((SilenceRoutes routes, ApiRequest request) => routes.Expire(request)),
    ];

    /// <summary>Adds a silence, or ends the request.</summary>
    public SilenceReport Add(SilenceBody body, Actor actor)
    {
        var now = time.GetUtcNow();
        var silence = new Silence
        {
            Id = Guid.NewGuid().ToString(),
            Matchers = body.Matchers.Select(one => one.ToMatcher()).ToEquatableArray(),
            StartsAt = body.StartsAt?.ToUniversalTime() ?? now,
            EndsAt = body.EndsAt.ToUniversalTime(),
            CreatedBy = actor.Name,
            Comment = body.Comment,
            CreatedAt = now,
        };
        return Report(mutes.AddSilence(silence, actor).OrThrow());
    }

    IReadOnlyList<SilenceReport> List(ApiRequest request)
    {
        var (now, isAll) = (time.GetUtcNow(), request.Query("all") == "true");
        var all = mutes
            .Mutes.Silences.Where(one => isAll || one.EndsAt > now)
            .OrderByDescending(one => one.CreatedAt)
            .ThenBy(one => one.Id, StringComparer.Ordinal);
        return new Paging(request).PageOf(all.Select(one => SilenceReport.From(one, now)), one => one.Id);
    }

    SilenceReport Get(string id) =>
        Report(
            mutes.Mutes.Silences.FirstOrDefault(one => one.Id == id)
                ?? throw new RequestException(404, $"There is no silence '{id}'. /api/v1/silences lists them.")
        );

    SilenceReport Expire(ApiRequest request) =>
        Report(mutes.ExpireSilence(request.Id, request.Reason, request.Actor).OrThrow());

    SilenceReport Report(Silence silence) => SilenceReport.From(silence, time.GetUtcNow());
}

/// <summary>A condition on one label, as Alertmanager's API writes it.</summary>
internal sealed record MatcherReport(string Name, string Value, bool IsRegex = false, bool IsEqual = true)
{
    public static MatcherReport From(Matcher matcher) =>
        new(matcher.Name, matcher.Value, matcher.IsRegex, matcher.IsEqual);

    public Matcher ToMatcher() => new(Name, Value, IsRegex, IsEqual);
}

/// <summary>Request body that creates a silence. The creator is the authenticated user.</summary>
internal sealed record SilenceBody
{
    public required IReadOnlyList<MatcherReport> Matchers { get; init; }

    /// <summary>The start; now if omitted.</summary>
    public DateTimeOffset? StartsAt { get; init; }

    public required DateTimeOffset EndsAt { get; init; }

    public required string Comment { get; init; }
}

/// <summary>A silence as <c>/api/v1/silences</c> returns it.</summary>
internal sealed record SilenceReport
{
    public required string Id { get; init; }

    /// <summary>pending, active or expired.</summary>
    public required string State { get; init; }

    public required IReadOnlyList<MatcherReport> Matchers { get; init; }

    public required DateTimeOffset StartsAt { get; init; }

    public required DateTimeOffset EndsAt { get; init; }

    public required string CreatedBy { get; init; }

    public required string Comment { get; init; }

    public required DateTimeOffset CreatedAt { get; init; }

    public static SilenceReport From(Silence silence, DateTimeOffset now) =>
        new()
        {
            Id = silence.Id,
            State = silence.PhaseAt(now).Word,
            Matchers = [.. silence.Matchers.Select(MatcherReport.From)],
            StartsAt = silence.StartsAt,
            EndsAt = silence.EndsAt,
            CreatedBy = silence.CreatedBy,
            Comment = silence.Comment,
            CreatedAt = silence.CreatedAt,
        };
}
