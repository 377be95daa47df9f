namespace Primacy.Repair.Fencing;

/// <summary>Describes how clients could pass a fence by SQL that can be set, as advice in the readiness.</summary>
internal static class FenceGaps
{
    /// <param name="used">A database with tables that has to stay open; null if there is none.</param>
    public static IEnumerable<RepairRequirement> Find(DatabaseAccess access, DatabaseInfo? used)
    {
        var hasSuperusers =
            access is { HasFunctions: false, IsSuperuser: false }
            && access.Databases.Any(one => one.Superusers is not null);
        if (access.Unclosable.Any() || hasSuperusers)
            yield return Advice(
                "closing",
                $"The role {access.Role} cannot close all databases and end their sessions. Subscriptions pass the fence, and so does "
                    + "BEGIN READ WRITE with synchronous_commit = off. Run 'primacy init' again, or run this as a superuser on the primary, "
                    + $"in the database {access.Login.Database}: {string.Join(' ', access.ClosingGrants)}"
            );
        else if (access is { MaySet: true, Bypass: { } bypass })
            yield return new("closing", true, $"A fence closes the databases at once, because {bypass}.");
        if (used is not null)
            yield return Advice(
                "closing",
                $"The database {used.Quoted} contains tables, but stays open because Primacy or an HA manager connects to it. "
                    + (access.MayLockOut ? "Superusers and other privileged roles" : "Its clients")
                    + " can pass the fence. Unless a manager needs it, run CREATE DATABASE primacy; "
                    + "set 'database: primacy', and run 'primacy init' again."
            );
        if (!access.CanEnterFullServer)
            yield return Advice(
                "full",
                $"The role {access.Role} cannot fence a server whose clients take all connections at its start. Give it reserved "
                    + $"connections, or run on the primary: ALTER ROLE {access.Role} REPLICATION;"
            );
    }

    static RepairRequirement Advice(string name, string detail) => new(name, false, detail) { IsOptional = true };
}
