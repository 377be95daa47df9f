using Primacy.Incidents;
using Primacy.Notifications.Muting;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Stores repair runs. A run and its entry in the audit log are durable when the call returns; if it throws <see
/// cref="Primacy.Monitoring.JournalException"/>, the action must not be carried out.
/// </summary>
internal interface IRepairStore
{
    /// <summary>The reserve of disk space for decisions, as of the last write that failed.</summary>
    ReserveState Reserve { get; }

    /// <summary>Adds or updates a run.</summary>
    void Save(RepairRun run, AuditEntry entry);

    /// <summary>Returns the newest run of a cluster; null if there is none.</summary>
    RepairRun? GetLatest(string cluster);

    /// <summary>Returns the last automatic runs of a cluster, the newest first.</summary>
    IReadOnlyList<RepairRun> GetLatestAutomatic(string cluster, int count);

    /// <summary>Checks whether the cluster has had another split since this one, with or without a run.</summary>
    bool HasLaterSplit(Incident split);

    /// <summary>Adds an entry to the audit log, together with the instructions that it changes, if any.</summary>
    /// <param name="vetoed">Stored with its veto: a full disk may have kept it out, and its key would be lost.</param>
    void Save(AuditEntry entry, RepairInstructions? instructions, Incident? vetoed = null);

    /// <summary>Returns the instructions for all clusters that have any.</summary>
    IReadOnlyList<RepairInstructions> GetInstructions();

    /// <summary>Adds to the plan of a gap, and deletes the member's plan for another origin.</summary>
    /// <param name="ends">The entries of <see cref="GapProgress.Ends"/> in one database, by OID.</param>
    void AddGapEnds(string cluster, GapOrigin origin, string database, IReadOnlyDictionary<long, long> ends);

    /// <summary>Returns the last gap that was planned for a member.</summary>
    GapProgress GetGap(string cluster, InstanceId member);

    /// <summary>Returns the runs that have not ended, as last saved.</summary>
    IReadOnlyList<RepairRun> GetUnfinished();
}

internal enum ReserveState
{
    /// <summary>No write has failed, or not for lack of space.</summary>
    Unused,

    /// <summary>The disk is full, but decisions can be written.</summary>
    InUse,

    /// <summary>The disk is full, and the reserve is used up or could never be made.</summary>
    Spent,
}
