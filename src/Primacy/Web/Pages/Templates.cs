using AspNetCoreGeneratedDocument;
using Primacy.Web.Docs;
using RazorSlices;

namespace Primacy.Web.Pages;

/// <summary>The compiled Razor templates. They HTML-encode every value.</summary>
internal static class Templates
{
    public static RazorSlice Head(string title) => Safe(new Web_Pages_Head { Model = title });

    public static RazorSlice Navigation() => Safe(new Web_Pages_Navigation());

    public static RazorSlice Errors(IReadOnlyList<string> errors) => Safe(new Web_Pages_Errors { Model = errors });

    /// <summary>Sentences whose commands can be copied.</summary>
    public static RazorSlice Advice(string text) => Safe(new Web_Pages_Advice { Model = text });

    public static RazorSlice Of(RequestException error) =>
        Safe(new Web_Pages_ErrorPage { Model = error, StatusCode = error.Status });

    public static RazorSlice Of(Fold fold) => Safe(new Web_Pages_Fold { Model = fold });

    public static RazorSlice Of(StateSection state) => Safe(new Web_Pages_StateSection { Model = state });

    public static RazorSlice Of(LossSection loss) => Safe(new Web_Pages_LossSection { Model = loss });

    public static RazorSlice Download(LossForm form) => Safe(new Web_Pages_DownloadPage { Model = form });

    public static RazorSlice Dismiss(LossForm form) => Safe(new Web_Pages_DismissPage { Model = form });

    public static RazorSlice Of(OverviewPage page) => Safe(new Web_Pages_OverviewPage { Model = page });

    public static RazorSlice Of(HealthCount count) => Safe(new Web_Pages_HealthCount { Model = count });

    public static RazorSlice Of(ClusterCard card) => Safe(new Web_Pages_ClusterCard { Model = card });

    public static RazorSlice Of(OverviewNotes notes) => Safe(new Web_Pages_OverviewNotes { Model = notes });

    public static RazorSlice Of(HealthyClusterPager pager) => Safe(new Web_Pages_HealthyClusterPager { Model = pager });

    public static RazorSlice Of(ClusterTile tile) => Safe(new Web_Pages_ClusterTile { Model = tile });

    public static RazorSlice Of(ClusterPage page) => Safe(new Web_Pages_ClusterPage { Model = page });

    public static RazorSlice Of(VerdictSection verdict) => Safe(new Web_Pages_VerdictSection { Model = verdict });

    public static RazorSlice Of(FailoverSection section) => Safe(new Web_Pages_FailoverSection { Model = section });

    public static RazorSlice Of(ForkDiagram fork) => Safe(new Web_Pages_ForkDiagram { Model = fork });

    public static RazorSlice Of(TopologyDiagram topology) => Safe(new Web_Pages_TopologyDiagram { Model = topology });

    public static RazorSlice Of(RoleTimeline timeline) => Safe(new Web_Pages_RoleTimeline { Model = timeline });

    public static RazorSlice Of(InstanceTable table) => Safe(new Web_Pages_InstanceTable { Model = table });

    public static RazorSlice Of(AddressTable table) => Safe(new Web_Pages_AddressTable { Model = table });

    public static RazorSlice Of(ManagerReportTable table) => Safe(new Web_Pages_ManagerReportTable { Model = table });

    public static RazorSlice Of(OpenIncidents incidents) => Safe(new Web_Pages_OpenIncidents { Model = incidents });

    public static RazorSlice Of(EvidenceSection evidence) => Safe(new Web_Pages_EvidenceSection { Model = evidence });

    public static RazorSlice Of(EvidenceNode node) => Safe(new Web_Pages_EvidenceNode { Model = node });

    public static RazorSlice Of(AcknowledgePage page) => Safe(new Web_Pages_AcknowledgePage { Model = page });

    public static RazorSlice Of(SilencesPage page) => Safe(new Web_Pages_SilencesPage { Model = page });

    public static RazorSlice Of(PlanSection plan) => Safe(new Web_Pages_PlanSection { Model = plan });

    public static RazorSlice Details(PlanSection plan) => Safe(new Web_Pages_PlanDetails { Model = plan });

    public static RazorSlice Of(RepairControlSection section) =>
        Safe(new Web_Pages_RepairControlSection { Model = section });

    public static RazorSlice Of(RepairControlPage page) => Safe(new Web_Pages_RepairControlPage { Model = page });

    public static RazorSlice Of(ApprovePlanPage page) => Safe(new Web_Pages_ApprovePlanPage { Model = page });

    public static RazorSlice Of(IncidentListPage page) => Safe(new Web_Pages_IncidentListPage { Model = page });

    public static RazorSlice Of(IncidentPage page) => Safe(new Web_Pages_IncidentPage { Model = page });

    public static RazorSlice Of(ManualPage page) => Safe(new Web_Docs_ManualPage { Model = page });

    public static RazorSlice Of(HistoricalClusterPage page) =>
        Safe(new Web_Pages_HistoricalClusterPage { Model = page });

    /// <summary>Sets the status of a form's page: 422 if it shows errors.</summary>
    public static RazorSlice WithStatusOf(this RazorSlice page, IReadOnlyList<string> errors)
    {
        page.StatusCode = errors.Count > 0 ? 422 : 200;
        return page;
    }

    /// <summary>Sets the encoder that makes invisible and bidirectional control characters visible.</summary>
    static RazorSlice Safe(RazorSlice slice)
    {
        slice.HtmlEncoder = VisibleHtmlEncoder.Encoder;
        return slice;
    }
}
