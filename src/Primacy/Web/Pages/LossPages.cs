using System.Globalization;
using Primacy.Losses;
using Primacy.Notifications.Muting;
using Primacy.Saving;
using Primacy.Web.Access;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The forms that download the rows of a loss, and that dismiss it. They work without JavaScript.</summary>
internal sealed class LossPages(
    Forms forms,
    Authorization authorization,
    IncidentLookup incidents,
    ShownIncidents current
) : IEndpoints
{
    static readonly AccessRule Download = new(Permission.Approve);
    static readonly AccessRule Dismiss = new(Permission.Mute);

    public void Map(IEndpointRouteBuilder app)
    {
        app.MapRead("/download", context => Templates.Download(Ask(context, Download)));
        forms.MapPost(app, "/download", Download, DownloadAsync);
        app.MapRead("/dismiss", context => Templates.Dismiss(Ask(context, Dismiss)));
        forms.MapPost(app, "/dismiss", Dismiss, DismissAsync);
    }

    LossForm Ask(HttpContext context, AccessRule rule) =>
        new(forms.For(authorization.Require(context, rule)), Find(context.Query("incident") ?? ""), "", []);

    Task<IResult> DownloadAsync(PostedForm form) =>
        form
            .Context.RequestServices.GetRequiredService<ExportRoutes>()
            .DownloadAsync(form.Context, Find(form["incident"]).Incident.Cluster, form.Actor);

    async Task<IResult> DismissAsync(PostedForm form)
    {
        var (loss, why) = (Find(form["incident"]), form["why"]);
        var losses = form.Context.RequestServices.GetRequiredService<LossRoutes>();
        var shown = long.TryParse(form["transactions"], CultureInfo.InvariantCulture, out var count) ? count : 0;
        var errors = await Forms.TryAsync(() => losses.Dismiss(new(loss.Incident.Key, why, shown), form.Actor));
        return errors is []
            ? Forms.SeeOther(Links.ToCluster(loss.Incident.Cluster))
            : Templates.Dismiss(new(forms.For(form.Actor), loss, why, errors));
    }

    LossSection Find(string key) =>
        incidents(key) is { Loss: not null } loss
            ? new(current.OfLoss(loss))
            : throw new RequestException(404, $"There is no loss '{key}'.");
}

/// <summary>A form about a loss, with what the operator has entered so far.</summary>
internal sealed record LossForm(ActionForm Form, LossSection Section, string Reason, IReadOnlyList<string> Errors)
{
    public string Cluster => Section.Incident.Cluster;

    /// <summary>The missing transactions that the form shows, and that its dismissal accepts.</summary>
    public long Transactions => Section.Loss.FindCountToConfirm() ?? 0;
}
