using Primacy.Analysis;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>Prints the result of <c>check --ready</c> as a monitoring plugin, with the worst cluster first.</summary>
internal static class FailoverReadinessOutput
{
    public static int ExitCodeOf(ClusterReport report) =>
        report.Failover.Status switch
        {
            "ready" => ExitCodes.Success,
            "at-risk" => ExitCodes.CheckWarning,
            "not-ready" => ExitCodes.CheckCritical,
            _ => ExitCodes.CheckUnknown,
        };

    public static void Write(ConsoleOutput screen, IReadOnlyList<ClusterReport> reports)
    {
        var worst = ExitCodes.Worst(reports.Select(ExitCodeOf));
        foreach (var report in reports.OrderByDescending(report => ExitCodeOf(report) == worst))
        {
            var readiness = report.Failover;
            var codes = string.Join(", ", readiness.Obstacles.Select(obstacle => obstacle.Code).Distinct());
            var data =
                reports.Count == 1 && readiness.Candidates is [var best, ..] ? $" | loss={best.LossBytes}B;;;0" : "";
            screen.Headline(
                ExitCodes.StatusWord(ExitCodeOf(report)),
                $" - {report.Cluster}: {readiness.Status}{(codes.Length > 0 ? $" ({codes})" : "")}: "
                    + CheckOutput.WithoutBars(readiness.Summary)
                    + data
            );
            foreach (var obstacle in readiness.Obstacles)
                screen.Line(CheckOutput.WithoutBars($"{obstacle.Problem} Fix: {obstacle.Fix}"));
            if (readiness.Candidates.Count > 0)
                screen.Table(["STANDBY", "SYNCHRONOUS", "LOSS", "LOGICAL SLOTS"], readiness.Candidates.Select(Row));
        }
    }

    static string[] Row(FailoverCandidateReport candidate) =>
        [
            candidate.Instance,
            candidate.Synchronous ? "yes" : "no",
            HumanReadable.Bytes(candidate.LossBytes),
            string.Join(", ", candidate.Slots.Select(slot => slot.Describe()).DefaultIfEmpty("-")),
        ];
}
