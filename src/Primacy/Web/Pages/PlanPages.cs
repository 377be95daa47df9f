using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Saving.Exporting;
using Primacy.Web.Access;

namespace Primacy.Web.Pages;

/// <summary>The form that approves a repair plan. It works without JavaScript.</summary>
internal sealed class PlanPages(
    Forms forms,
    Authorization authorization,
    RepairCoordinator repairs,
    RepairWorkers automation,
    DivergenceMonitor divergences,
    ClusterLookup clusters
) : IEndpoints
{
    public void Map(IEndpointRouteBuilder app)
    {
        var rule = new AccessRule(Permission.Approve, IsLeaderOnly: true);
        app.MapRead("/plan", context => AskAsync(context, authorization.Require(context, rule)));
        forms.MapPost(app, "/plan", rule, ApproveAsync);
    }

    Task<IResult> AskAsync(HttpContext context, Actor actor) =>
        ShowAsync(context, new PlanApproval(context.Query("cluster") ?? "", "", context.Query("keep"), "", actor), []);

    async Task<IResult> ApproveAsync(PostedForm form)
    {
        var approval = new PlanApproval(
            form["cluster"],
            form["hash"],
            form.Optional("keep"),
            form["reason"],
            form.Actor
        );
        var errors = await Forms.TryAsync(
            async () => (await repairs.ApproveAsync(approval, CancellationToken.None)).OrThrow(),
            "The plan was not started, because the journal cannot be written"
        );
        return errors.Count == 0
            ? Forms.SeeOther(Links.ToCluster(approval.Cluster))
            : await ShowAsync(form.Context, approval, errors);
    }

    async Task<IResult> ShowAsync(HttpContext context, PlanApproval typed, IReadOnlyList<string> errors)
    {
        var cluster = typed.Cluster;
        var rows = await divergences.ReadForPlanAsync(cluster, isTrusted: true, context.RequestAborted);
        RepairStatus status;
        try
        {
            status =
                await repairs.GetStatusAsync(cluster, typed.Keep, context.RequestAborted)
                ?? throw clusters.NotFound(cluster);
        }
        catch (JournalException fault)
        {
            throw new RequestException(503, [.. errors, fault.Message]);
        }
        var plan = new PlanSection(cluster, null, automation.WithSuspension(status), rows);
        var model = new ApprovePlanPage(forms.For(typed.Actor), plan, typed, errors);
        return Templates.Of(model).WithStatusOf(errors);
    }
}

/// <summary>The page that approves a repair plan, with what the operator has entered so far.</summary>
internal sealed record ApprovePlanPage(
    ActionForm Form,
    PlanSection Plan,
    PlanApproval Typed,
    IReadOnlyList<string> Errors
);
