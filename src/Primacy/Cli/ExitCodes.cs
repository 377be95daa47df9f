using Primacy.Analysis;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>The exit codes of the commands. Those of <c>check</c> are the ones of monitoring plugins.</summary>
internal static class ExitCodes
{
    public const int Success = 0;

    /// <summary>A command other than <c>check</c> failed, or its command line is invalid.</summary>
    public const int Failed = 1;

    /// <summary>The code of a shell for a program that SIGINT has ended.</summary>
    public const int Interrupted = 130;

    public const int CheckWarning = 1;

    public const int CheckCritical = 2;

    /// <summary>The state of the cluster is unknown, or the command line of <c>check</c> is invalid.</summary>
    public const int CheckUnknown = 3;

    /// <summary><c>plan</c>: there is nothing to repair, or the repair is blocked.</summary>
    public const int NoPlan = 2;

    /// <summary><c>plan</c>: the approved repair was stopped or interrupted, or its result is unknown.</summary>
    public const int NotRepaired = 3;

    /// <summary><c>divergence</c>: there are no diverged servers.</summary>
    public const int NotDiverged = 2;

    /// <summary><c>recover</c>: there is no open loss, or no merge to undo.</summary>
    public const int NothingToRecover = 2;

    /// <summary><c>divergence</c>, <c>rescue</c> and <c>recover</c>: something is missing from the result.</summary>
    public const int Incomplete = 3;

    /// <summary><c>guard</c>: the server would be a second primary.</summary>
    public const int Superseded = 2;

    /// <summary><c>guard</c>: no other member responds, and the operator has chosen not to start then.</summary>
    public const int Alone = 3;

    /// <summary><c>hooks catch-up</c>: the standby lacks WAL, and the operator has chosen to refuse it then.</summary>
    public const int PromotionRefused = 2;

    /// <summary>
    /// Returns the exit code for a cluster. "Blind" is not a state of the cluster, so it is neither a warning nor
    /// critical.
    /// </summary>
    public static int ForCheck(ClusterReport report) =>
        report switch
        {
            _ when report.Verdict == VerdictCode.Blind.Slug => CheckUnknown,
            { Severity: "critical" } => CheckCritical,
            { Severity: "none" } => Success,
            _ => CheckWarning,
        };

    /// <summary>Returns the most severe of several codes: critical, unknown, warning, success.</summary>
    public static int Worst(IEnumerable<int> codes) => codes.MaxBy(Severity);

    /// <summary>Returns the word that begins the first line of a monitoring plugin.</summary>
    public static string StatusWord(int code) =>
        code switch
        {
            Success => "OK",
            CheckWarning => "WARNING",
            CheckCritical => "CRITICAL",
            _ => "UNKNOWN",
        };

    static int Severity(int code) =>
        code switch
        {
            Success => 0,
            CheckWarning => 1,
            CheckUnknown => 2,
            _ => 3,
        };
}
