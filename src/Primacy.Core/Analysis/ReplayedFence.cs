using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>
/// A fence on a standby. Closing a database is replicated, and a standby of the loser never gets the WAL that opens it.
/// </summary>
internal static class ReplayedFence
{
    public static bool IsOn(Member? member) =>
        member?.State is { Role: ServerRole.Standby, ClosedDatabases: not null, HasMarkedDatabases: true };

    /// <summary>Returns the members that have one, as a list for people; null if there are none.</summary>
    public static string? FindNames(IEnumerable<Member> members) =>
        members.Where(IsOn).Select(one => one.Id).ToArray() is [_, ..] names ? HumanReadable.List(names) : null;

    /// <summary>
    /// Returns the command that rebuilds a standby under an operator which leaves it in service; null elsewhere.
    /// </summary>
    public static string? FindRebuildCommand(ClusterView view, InstanceId standby) =>
        view.Evidence.ManagerReports.FirstOrDefault(report => report.RebuildCommand is not null) is { } found
            ? $"{found.RebuildCommand}{standby}"
            : null;

    /// <summary>Describes the first of some standbys that has one, in sentences with a leading space.</summary>
    public static string Describe(ClusterView view, Member[] standbys)
    {
        if (Array.Find(standbys, IsOn) is not { } first)
            return "";
        var command = FindRebuildCommand(view, first.Id) is { } found ? $": {found}" : ".";
        return $" A fence was replayed on {FindNames(standbys)}: connections to {first.State!.ClosedDatabases} are "
            + $"refused there. When 'primacy recover {view.Cluster}' has no rows left to merge, rebuild {first.Id}{command}";
    }
}
