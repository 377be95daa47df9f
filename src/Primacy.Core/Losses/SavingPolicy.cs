namespace Primacy.Losses;

/// <summary>What the service saves of a cluster, as its mode and the settings of 'splits' decide together.</summary>
/// <param name="HasBudget">False if 'maxMiB' is 0.</param>
/// <param name="ReadsRows">
/// True if Primacy's role has to read all tables. The export after a fence needs no budget.
/// </param>
internal sealed record SavingPolicy(bool HasBudget, bool ReadsRows, bool IsProtected, bool AllowsCatchUp)
{
    /// <summary>
    /// The time for which a recording goes on after a lag. A new one would copy the WAL since the last checkpoint
    /// again, and this is the default of checkpoint_timeout.
    /// </summary>
    public TimeSpan AfterLag { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// True in the mode observe, unless the user has asked for saving. The role then need not read rows or WAL.
    /// </summary>
    public bool IsReadOnly { get; init; }

    /// <summary>True if the rows of splits, recordings and hooks are written to the state directory.</summary>
    public bool SavesRows => HasBudget && ReadsRows;

    /// <summary>
    /// True if the rows of a split are kept as current as the load allows. An HA manager may rewind a side that is not
    /// fenced at any moment.
    /// </summary>
    public bool ExportsContinuously => SavesRows && IsProtected;

    /// <summary>True if WAL that a member lacks is recorded, for its rows or for a catch-up.</summary>
    public bool RecordsUnreplicatedWal => SavesRows || RecordsContinuously;

    /// <summary>A sudden crash loses commits that were never overdue, and a catch-up needs those.</summary>
    public bool RecordsContinuously => HasBudget && AllowsCatchUp;
}

/// <summary>Returns the policy of a cluster in the current configuration.</summary>
internal delegate SavingPolicy FindSavingPolicy(string cluster);
