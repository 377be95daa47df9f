using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>Reports of HA managers compared with the observed state of each server.</summary>
internal sealed record ManagerReportTable(IReadOnlyList<ManagerReportGroup> Groups)
{
    const int GroupsMax = 6;
    const int RowsMax = 12;
    const int WordsMax = 60;

    public static ManagerReportTable Of(ClusterView view) =>
        new([.. view.Evidence.ManagerReports.Take(GroupsMax).Select(report => GroupOf(view, report))]);

    static ManagerReportGroup GroupOf(ClusterView view, ManagerReport report) =>
        new(
            PageText.Name(report.DisplayName),
            StandingOf(view, report),
            [.. report.Members.Take(RowsMax).Select(claimed => RowOf(view, report, claimed))]
        );

    static string StandingOf(ClusterView view, ManagerReport report) =>
        report switch
        {
            { Error: { } fault } => $"no report: it {PageText.Sentence(fault)}",
            _ when !report.IsFresh(view.At) => "outdated report",
            { HasQuorum: true } => "backed by a quorum",
            { IsPaused: true } => "automatic failover is paused",
            _ => "not backed by a quorum",
        };

    static ManagerReportRow RowOf(ClusterView view, ManagerReport report, ReportedMember claimed)
    {
        var member = view.FindMember(claimed);
        var real = member switch
        {
            null => "not a member of this cluster",
            { State: { } state } => state.Role.Word,
            _ => member.NoAnswerReason,
        };
        var tone = (claimed.Role, member?.State?.Role) switch
        {
            _ when !report.IsFresh(view.At) => "unknown",
            ({ } reported, { } actual) => reported == actual ? "agrees" : "contradicts",
            _ => "unknown",
        };
        return new ManagerReportRow(
            PageText.Name(
                member is null || member.Id.Name == claimed.Name ? claimed.Name : $"{claimed.Name} ({member.Id})"
            ),
            PageText.Cut(claimed.State.Length > 0 ? claimed.State : claimed.Role?.Word ?? "nothing", WordsMax),
            PageText.Cut(real, WordsMax),
            tone
        );
    }
}

/// <summary>The reports of one HA manager.</summary>
/// <param name="Manager">The manager and the queried endpoint.</param>
/// <param name="Reliability">The reliability of the report, or why there is none.</param>
internal sealed record ManagerReportGroup(string Manager, string Reliability, IReadOnlyList<ManagerReportRow> Rows);

/// <summary>A server's state as the HA manager reports it, beside the observed state.</summary>
/// <param name="Server">The manager's name for the server.</param>
/// <param name="Tone">agrees, contradicts or unknown.</param>
internal sealed record ManagerReportRow(string Server, string Reported, string Observed, string Tone)
{
    public string Comparison =>
        Tone switch
        {
            "agrees" => "✓ agrees",
            "contradicts" => "✖ differs",
            _ => "? unknown",
        };
}
