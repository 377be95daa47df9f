using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Timelines;

namespace Primacy.Web.Pages;

/// <summary>A loss from its start to its end: what is missing, what is saved, and what merges have put back.</summary>
internal sealed record LossSection(ShownLoss Shown)
{
    const int RowsMax = 12;
    const int GapsMax = 3;

    public Incident Incident => Shown.Incident;

    public Loss Loss => Incident.Loss!;

    /// <summary>True on the incident's own page, which has the state and the command above it.</summary>
    public bool IsOnIncidentPage { get; init; }

    /// <summary>The mute that holds back notifications; null if there is none.</summary>
    public string? Muted { get; init; }

    public IncidentStatus Status { get; } = Shown.Status;

    public string Primary => LossDescription.PrimaryOf(Loss);

    public bool IsOpen => Incident.Phase is not IncidentPhase.Resolved;

    /// <summary>A loss that was dismissed, or may be larger than its merge, is not shown as a success.</summary>
    public Severity Severity =>
        IsOpen ? Incident.Verdict.Severity
        : Loss.State is LossState.Merged ? Severity.None
        : Severity.Info;

    public string Label =>
        VerdictLabels.Of(Incident.Code) + (IsOpen ? "" : $", {(Loss.IsMerged ? "merged" : "closed")}");

    /// <summary>The tables with the most changed rows.</summary>
    public IEnumerable<LostTable> Tables =>
        Loss.Count.Tables.OrderByDescending(table => table.Inserted + table.Updated + table.Deleted).Take(RowsMax);

    public int OmittedTables => Math.Max(0, Loss.Count.Tables.Count - RowsMax);

    public IEnumerable<LossMerge> Merges => Loss.Merges.OrderByDescending(merge => merge.Held).Take(RowsMax);

    /// <summary>The place of the last copy. That of a closed loss may have been deleted since.</summary>
    public string Copy =>
        Status.Detail
        ?? (
            Loss.Export is { } export
                ? $"The export had {HumanReadable.Count(export.Commits, "transaction")}."
                : "No export was reported."
        );

    public IEnumerable<string> Gaps => (Loss.Export?.Gaps ?? []).Take(GapsMax);

    public int OmittedGaps => Math.Max(0, (Loss.Export?.Gaps.Count ?? 0) - GapsMax);

    /// <summary>True if the service has the rows, or can export them now.</summary>
    public bool OffersDownload =>
        IsOpen && !Loss.IsMerged && (Loss.LocalExport is not null || Loss.FindSource() is LossSource.Service);

    public string? ReportCommand => EventSummary.FindReportCommand(Shown, namesLoss: IsOnIncidentPage);

    /// <summary>True if no copy has anything to merge.</summary>
    public bool OffersDismissal =>
        IsOpen
        && !Shown.IsDisputed
        && Loss.Outcome is null
        && (Loss.IsMerged || LossDescription.StepOf(Loss) is LossStep.Dismiss);

    public IEnumerable<(string Name, RepairStepState State)> Stages =>
        [("detected", RepairStepState.Done), ("rows saved", StateOfExport), ("merged", StateOfMerge)];

    RepairStepState StateOfExport =>
        Loss switch
        {
            { Export: not null } or { Merges.Count: > 0 } => RepairStepState.Done,
            { Copies.Failure: not null } => RepairStepState.Failed,
            _ => RepairStepState.Waiting,
        };

    RepairStepState StateOfMerge =>
        Loss switch
        {
            { IsMerged: true } => RepairStepState.Done,
            { Merges.Count: > 0 } when IsOpen => RepairStepState.Begun,
            _ => RepairStepState.Waiting,
        };

    /// <summary>Returns the newest open loss, unless a critical verdict needs the operator first.</summary>
    public static LossSection? FindLeading(ClusterSnapshot? snapshot) => Of(snapshot?.LeadingLoss);

    /// <summary>Returns null if the incident is not a loss.</summary>
    public static LossSection? Of(Incident? incident) => incident?.Loss is null ? null : new(new ShownLoss(incident));
}
