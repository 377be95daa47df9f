using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>The parameters besides host and port with which a member connects to its new primary in a rejoin.</summary>
internal static class RejoinLogin
{
    /// <summary>Stands for repmgr's login while its records cannot be read.</summary>
    public const string UnknownUser = "user=USER";

    /// <summary>Returns each parameter as "keyword=value".</summary>
    public static EquatableArray<string> Of(ClusterView view, InstanceId member, Instance primary)
    {
        // The pg_hba.conf of repmgr's manual admits only repmgr's own login between the members.
        var recorded =
            from report in view.Evidence.ManagerReports
            from entry in report.Members
            where entry.Login.Count > 0
            orderby view.FindMember(entry)?.Id == member descending
            select entry.Login;
        EquatableArray<string> usual =
            view.Platform is ClusterPlatform.Repmgr ? [UnknownUser, "dbname=DATABASE"] : ["user=postgres"];
        return Combine(recorded.FirstOrDefault(usual), primary.Security);
    }

    /// <summary>Takes the stricter mode, and the paths of the member, on whose host the command runs.</summary>
    static EquatableArray<string> Combine(EquatableArray<string> ofMember, EquatableArray<string> ofCluster) =>
        [
            .. ofMember
                .Concat(ofCluster)
                .GroupBy(parameter => parameter.Split('=')[0])
                .Select(same =>
                    same.Key switch
                    {
                        // The alphabet has require, verify-ca and verify-full in the order of their strength.
                        "sslmode" => same.Max(StringComparer.Ordinal)!,
                        "require_auth" => same.Last(),
                        _ => same.First(),
                    }
                ),
        ];
}
