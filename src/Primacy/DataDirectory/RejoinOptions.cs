namespace Primacy.DataDirectory;

/// <summary>The options of 'primacy rejoin', and of the rejoin that the guard starts.</summary>
internal sealed record RejoinOptions
{
    public required string DataDirectory { get; init; }

    /// <summary>Only reports what would be done.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>Copies the primary even if pg_rewind is possible.</summary>
    public bool IsNewCopy { get; init; }

    /// <summary>Keeps only the changes of the server, and no whole copy.</summary>
    public bool IsNoCopy { get; init; }

    /// <summary>The rows that a rewind may overwrite without a copy.</summary>
    public RowLoss AcceptedLoss { get; init; }

    /// <summary>Leaves the start of the standby to the caller.</summary>
    public bool IsStartSkipped { get; init; }

    /// <summary>Does not compare the free space with what is needed.</summary>
    public bool IsRoomIgnored { get; init; }

    /// <summary>The directory of PostgreSQL's programs; null to find it.</summary>
    public string? ProgramDirectory { get; init; }

    /// <summary>A configuration file outside of the data directory; null for that of the last start.</summary>
    public string? ConfigFile { get; init; }

    /// <summary>The command that starts the server; null for pg_ctl.</summary>
    public string? StartCommand { get; init; }

    /// <summary>The command that stops the server; null for pg_ctl.</summary>
    public string? StopCommand { get; init; }

    /// <summary>The commands with which repmgr stops and starts the server, which replace pg_ctl; or null.</summary>
    public (string Stop, string Start)? ManagerCommands { get; init; }

    /// <summary>The conninfo in repmgr.conf; null if there is none.</summary>
    public string? ManagerConninfo { get; init; }
}

/// <summary>The part of a server's own rows that no export has.</summary>
internal enum RowLoss
{
    None,

    /// <summary>Those of unlogged tables, whose files a rejoin keeps.</summary>
    Unlogged,
    Any,
}
