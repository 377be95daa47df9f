using Primacy.Analysis;

namespace Primacy.Repair.Fencing;

/// <summary>Describes how clients could pass a fence by SQL that can be set, as advice in the readiness.</summary>
internal static class FenceGaps
{
    /// <param name="used">A database with tables that has to stay open; null if there is none.</param>
    /// <param name="isPassable">True if the application in that database cannot be locked out.</param>
    public static IEnumerable<RepairRequirement> Find(
        DatabaseAccess access,
        DatabaseInfo? used,
        bool isPassable,
        bool inPods
    )
    {
        var hasSuperusers =
            access is { HasFunctions: false, IsSuperuser: false }
            && access.Databases.Any(one => one.Superusers is not null);
        if (access.Unclosable.Any() || hasSuperusers)
            yield return Advice(
                "closing",
                $"To stop the writes on a second primary, Primacy makes it read-only. The role {access.Role} cannot also close all databases and "
                    + "end their sessions, so subscriptions could still write there, and so could BEGIN READ WRITE with synchronous_commit = off. "
                    + $"To prevent that, {PlatformAdvice.Grant(inPods)}, or run this as a superuser on the primary, "
                    + $"in the database {access.Login.Database}: {string.Join(' ', access.ClosingGrants)}"
            ) with
            {
                AdmitsWrites = true,
            };
        else if (access is { MaySet: true, Bypass: { } bypass })
            yield return new("closing", true, $"A fence closes the databases at once, because {bypass}.");
        if (used is not null)
            yield return Advice(
                "closing",
                $"The database {used.Quoted} contains tables, but stays open on a second primary because Primacy or an HA manager connects to it. "
                    + (access.MayLockOut ? "Superusers and other privileged roles" : "Its clients")
                    + " could still write there, by overriding the read-only setting. Unless a manager needs it, run CREATE DATABASE primacy; "
                    + $"set 'database: primacy', and {PlatformAdvice.Grant(inPods)}."
                    + (
                        isPassable && access.MayLockOut
                            ? " Or give the application and its tables an ordinary role."
                            : ""
                    )
            ) with
            {
                AdmitsWrites = isPassable,
            };
        if (!access.CanEnterFullServer)
            yield return Advice(
                "full",
                $"The role {access.Role} cannot fence a server whose clients take all connections at its start. Give it reserved "
                    + $"connections, or run on the primary: ALTER ROLE {access.Role} REPLICATION;"
            );
    }

    static RepairRequirement Advice(string name, string detail) => new(name, false, detail) { IsOptional = true };
}
