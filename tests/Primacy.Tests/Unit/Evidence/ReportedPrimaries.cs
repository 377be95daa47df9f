using Primacy.Topology;

namespace Primacy.Tests.Evidence;

static class ReportedPrimaries
{
    /// <summary>Returns the members that a report calls primaries.</summary>
    public static IEnumerable<ReportedMember> Primaries(this ManagerReport report) =>
        report.Members.Where(member => member.Role is ServerRole.Primary);
}
