using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Web.Access;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>Forms that silence and schedule maintenance. They work without JavaScript.</summary>
internal sealed class MutePages(
    Forms forms,
    Authorization authorization,
    MuteService mutes,
    SilenceRoutes silences,
    MaintenanceRoutes maintenance,
    ReceiverRoutes receivers,
    ClusterLookup clusters,
    TimeProvider time
) : IEndpoints
{
    const string Path = "/silences";

    public void Map(IEndpointRouteBuilder app)
    {
        var rule = new AccessRule(Permission.Mute);
        app.MapRead(Path, context => Templates.Of(Silences(context)));
        forms.MapPost(app, Path, rule, SilenceAsync);
        forms.MapPost(app, "/maintenance", rule, ScheduleAsync, Path);
        forms.MapPost(app, "/silences/end", rule, EndAsync, Path);
        forms.MapPost(app, "/receivers/test", rule, TestReceiversAsync, Path);
    }

    Task<IResult> SilenceAsync(PostedForm form)
    {
        var (cluster, verdict, comment, hours) = (form["cluster"], form["verdict"], form["comment"], form.Hours);
        return SubmitAsync(
            form,
            Add,
            page => page with { Cluster = cluster, Verdict = verdict, Comment = comment, Hours = hours }
        );

        void Add()
        {
            // A misspelled name would create a silence that matches nothing.
            if (cluster.Length > 0 && !clusters.Names.Contains(cluster))
                throw new RequestException(422, $"There is no cluster '{cluster}'.");
            MatcherReport[] matchers = [new(IncidentLabels.Cluster, cluster), new(IncidentLabels.Verdict, verdict)];
            var now = time.GetUtcNow();
            var body = new SilenceBody
            {
                Matchers = [.. matchers.Where(matcher => matcher.Value.Length > 0)],
                StartsAt = now,
                EndsAt = now.AddHours(hours),
                Comment = comment,
            };
            silences.Add(body, form.Actor);
        }
    }

    Task<IResult> ScheduleAsync(PostedForm form)
    {
        var typed = new MaintenanceForm(form["cluster"], form["from"], form.Hours, form["reason"]);
        return SubmitAsync(form, Add, page => page with { Maintenance = typed });

        void Add()
        {
            var now = time.GetUtcNow();
            if (typed.Begins(now) is not { } from)
                throw new RequestException(
                    422,
                    $"Invalid start time '{typed.From}'. Enter a UTC time such as {now:yyyy-MM-dd'T'HH:mm}."
                );
            var body = new MaintenanceBody
            {
                Cluster = typed.Cluster,
                From = from,
                Until = from.AddHours(typed.Hours),
                Reason = typed.Reason,
            };
            maintenance.Add(body, form.Actor);
        }
    }

    Task<IResult> EndAsync(PostedForm form)
    {
        var (id, why, actor) = (form["id"], form["why"], form.Actor);
        Action end = form["kind"] switch
        {
            "silence" => () => mutes.ExpireSilence(id, why, actor).OrThrow(),
            "acknowledgement" => () => mutes.Unacknowledge(id, why, actor).OrThrow(),
            "maintenance" => () => mutes.EndMaintenance(id, why, actor).OrThrow(),
            var other => throw new RequestException(
                400,
                $"'kind' must be silence, acknowledgement or maintenance, got '{other}'."
            ),
        };
        return SubmitAsync(form, end, page => page);
    }

    /// <summary>Shows the responses at once instead of redirecting, because they are not stored.</summary>
    async Task<IResult> TestReceiversAsync(PostedForm form)
    {
        IReadOnlyList<ReceiverTestReport> results = [];
        var errors = await Forms.TryAsync(async () =>
            results = await receivers.TestAsync(form.Optional("receiver"), form.Actor)
        );
        return errors.Count == 0
            ? new FormOutcome(context => Templates.Of(Silences(context) with { TestResults = results }))
            : Templates.Of(Silences(form.Context) with { Errors = errors });
    }

    /// <summary>Performs an action; if it fails, shows the page with the errors and what the user has typed.</summary>
    async Task<IResult> SubmitAsync(PostedForm form, Action act, Func<SilencesPage, SilencesPage> withInput)
    {
        var errors = await Forms.TryAsync(act);
        return errors.Count == 0
            ? Forms.SeeOther(Path)
            : Templates.Of(withInput(Silences(form.Context)) with { Errors = errors });
    }

    SilencesPage Silences(HttpContext context) =>
        new()
        {
            AllLines = MuteRow.Of(mutes.Mutes, time.GetUtcNow()),
            AllClusters = [.. clusters.Names],
            Form = authorization.FindActor(context) is { } actor ? forms.For(actor) : null,
            MaySignIn = authorization.OffersSignIn,
            Receivers = receivers.Names,
            Cluster = context.Query("cluster") ?? "",
            Maintenance = new MaintenanceForm(context.Query("cluster") ?? ""),
        };
}
