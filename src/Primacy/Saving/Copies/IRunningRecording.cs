namespace Primacy.Saving.Copies;

/// <summary>A recording whose files are being written, so that the store must not change them itself.</summary>
internal interface IRunningRecording
{
    string Cluster { get; }

    /// <summary>Null while nothing is recorded.</summary>
    string? Directory { get; }

    /// <summary>True while all members keep up with its server.</summary>
    bool IsReplicated { get; }

    /// <summary>Why it has stopped for space, or lacks WAL that no other member has; null if neither applies.</summary>
    string? Shortage { get; }

    /// <summary>Returns the size of the segments that <see cref="GiveWay"/> can delete.</summary>
    long MeasureYielding();

    /// <summary>Deletes the segment that is needed least. The store calls it under its lock.</summary>
    void GiveWay();
}
