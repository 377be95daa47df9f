using Primacy.Repair.Automation;
using Primacy.Web.Access;
using Primacy.Web.Api;
using RazorSlices;

namespace Primacy.Web.Pages;

/// <summary>The forms for vetoes, re-arming and standing orders. They work without JavaScript.</summary>
internal sealed class RepairControlPages(Forms forms, Authorization authorization, RepairControls controls) : IEndpoints
{
    public void Map(IEndpointRouteBuilder app)
    {
        foreach (var control in RepairControl.All)
        {
            var path = $"/repair/{control.Name}";
            var rule = new AccessRule(RepairControlRoutes.PermissionFor(control), IsLeaderOnly: true);
            app.MapRead(path, context => Show(Read(control, context, "", authorization.Require(context, rule)), []));
            forms.MapPost(app, path, rule, form => ApplyAsync(control, form));
        }
    }

    public static string LinkTo(RepairControl control, string cluster, string? instance) =>
        $"/repair/{control.Name}?cluster={Uri.EscapeDataString(cluster)}"
        + (instance is null ? "" : $"&instance={Uri.EscapeDataString(instance)}");

    static RepairControlRequest Read(RepairControl control, HttpContext context, string reason, Actor actor) =>
        new(control, context.Query("cluster") ?? "", context.Request.Query["instance"], reason, actor);

    async Task<IResult> ApplyAsync(RepairControl control, PostedForm form)
    {
        var request = Read(control, form.Context, form.Fields["reason"].ToString(), form.Actor);
        var errors = await Forms.TryAsync(
            async () => (await controls.ApplyAsync(request)).OrThrow(),
            "The journal cannot be written"
        );
        return errors.Count == 0 ? Forms.SeeOther(Links.ToCluster(request.Cluster)) : Show(request, errors);
    }

    RazorSlice Show(RepairControlRequest request, IReadOnlyList<string> errors)
    {
        var warning =
            request.Control == RepairControl.Reopen
                ? controls.FindReopenWarning(request.Cluster, request.Instance)
                : null;
        var page = new RepairControlPage(forms.For(request.Actor), request, errors) { Warning = warning };
        return Templates.Of(page).WithStatusOf(errors);
    }
}

/// <summary>The page that asks for the reason of an instruction.</summary>
internal sealed record RepairControlPage(ActionForm Form, RepairControlRequest Request, IReadOnlyList<string> Errors)
{
    /// <summary>The commits that the instruction would abandon; null if there are none.</summary>
    public string? Warning { get; init; }
}

/// <summary>Automation, the standing order and the readiness for repairs on a cluster's page.</summary>
internal sealed record RepairControlSection(string Cluster, IReadOnlyList<RepairControlLine> Lines);

/// <summary>A fact about future repairs, with the instruction that an operator can give about it.</summary>
internal sealed record RepairControlLine(
    string Title,
    string Text,
    string Tone,
    RepairControl? Control = null,
    string? Instance = null
);
