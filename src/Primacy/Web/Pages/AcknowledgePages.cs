using Primacy.Incidents;
using Primacy.Notifications.Muting;
using Primacy.Web.Access;
using RazorSlices;

namespace Primacy.Web.Pages;

/// <summary>The form that acknowledges an incident. It works without JavaScript.</summary>
internal sealed class AcknowledgePages(
    Forms forms,
    Authorization authorization,
    MuteService mutes,
    IncidentLookup incidents,
    TimeProvider time
) : IEndpoints
{
    public void Map(IEndpointRouteBuilder app)
    {
        var rule = new AccessRule(Permission.Mute);
        forms.MapPost(app, "/acknowledge", rule, AcknowledgeAsync);
        app.MapRead("/acknowledge", context => Ask(context, authorization.Require(context, rule)));
    }

    RazorSlice Ask(HttpContext context, Actor actor)
    {
        var key = context.Query("incident") ?? "";
        var incident = incidents(key) ?? throw new RequestException(404, $"There is no incident '{key}'.");
        return Templates.Of(new AcknowledgePage(forms.For(actor), incident, "", ActionForm.HoursDefault, []));
    }

    async Task<IResult> AcknowledgeAsync(PostedForm form)
    {
        var (key, why, until) = (form["incident"], form["why"], time.GetUtcNow().AddHours(form.Hours));
        var errors = await Forms.TryAsync(() => mutes.Acknowledge(key, until, why, form.Actor).OrThrow());
        if (errors.Count == 0)
            return Forms.SeeOther(incidents(key) is { } known ? Links.ToCluster(known.Cluster) : "/");
        var incident = incidents(key) ?? throw new RequestException(404, errors);
        return Templates.Of(new AcknowledgePage(forms.For(form.Actor), incident, why, form.Hours, errors));
    }
}

/// <summary>The page that acknowledges an incident, with what the operator has entered so far.</summary>
internal sealed record AcknowledgePage(
    ActionForm Form,
    Incident Incident,
    string Reason,
    int Hours,
    IReadOnlyList<string> Errors
)
{
    public string Label => VerdictLabels.Of(Incident.Code);

    public string Summary => IncidentStatus.Of(Incident).Headline;
}
