namespace Primacy.Saving.Copies;

/// <summary>Tidies the store after the start of the service, and then every hour.</summary>
internal sealed partial class StoreUpkeep(SplitStore store, TimeProvider time, ILogger<StoreUpkeep> logger)
{
    static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    /// <summary>The timestamp of the last run; null before the first.</summary>
    long? _ranAt;

    /// <summary>The first call has to precede all jobs, whose files it would take for those of a crash.</summary>
    public void RunIfDue()
    {
        if (_ranAt is not { } ranAt)
        {
            CleanUp(() => BranchDirectory.CloseInterrupted(store.Root, time.GetUtcNow()));
            CleanUp(store.DeleteUnfinished);
            CleanUp(store.FindInherited);
            CleanUp(ReportDamaged);
            _ranAt = time.GetTimestamp();
        }
        else if (time.GetElapsedTime(ranAt) >= ExpiryInterval)
        {
            _ranAt = time.GetTimestamp();
            CleanUp(store.DeleteExpired);
        }
    }

    void ReportDamaged()
    {
        foreach (var entry in store.Entries.Where(one => File.Exists(Path.Combine(one, BranchManifest.FileName))))
        {
            if (BranchDirectory.ReadManifest(entry) is null)
                LogDamaged(entry);
        }
    }

    void CleanUp(Action act)
    {
        try
        {
            act();
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or BranchStorageException)
        {
            LogNotUpdated(store.Root, fault.Message);
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Updating {Directory} failed: {Reason}")]
    partial void LogNotUpdated(string directory, string reason);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "The manifest of {Directory} is damaged, so its WAL is neither decoded nor deleted"
    )]
    partial void LogDamaged(string directory);
}
