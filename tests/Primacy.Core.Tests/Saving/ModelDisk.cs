using Primacy.Ledger;
using Primacy.Losses;

namespace Primacy.Saving;

/// <summary>
/// The store of a <see cref="SavingHistory"/>. The WAL of each recording takes one unit of the budget.
/// </summary>
sealed class ModelDisk(SavingHistory history)
{
    public const int Budget = 4;

    int _directories;

    public bool IsFull { get; set; }

    public List<ModelEntry> Entries { get; } = [];

    public int Used => Entries.Count(one => one.HasWal);

    public List<SavedCopy> Copies => [.. Entries.SelectMany(one => one.Copies)];

    /// <summary>Returns null if there is no space.</summary>
    public ModelEntry? Create(StoredRecording recording, SpacePriority priority)
    {
        if (IsFull)
            return null;
        var policy = new BudgetPolicy(history.Service.Ledger.Losses, history.Service.Now);
        while (!BudgetPolicy.Fits(Used + 1, Budget, priority))
        {
            var stored = Entries.Select(one => new StoredEntry(
                one.Path,
                [.. one.Copies],
                one.HasWal ? one.Recording.State : null
            ));
            if (policy.FindDispensable(stored, priority) is not var (dispensable, _))
                return null;
            history.Log.Add("deletion for space");
            var entry = Entries.Single(one => one.Path == dispensable.Path);
            history.CheckRelease(entry);
            entry.HasWal = false;
        }
        Entries.Add(new(recording with { Wal = recording.Wal with { Path = $"wal{++_directories}" } }));
        return Entries[^1];
    }
}

/// <summary>A recording, and the export that was decoded from it.</summary>
sealed class ModelEntry(StoredRecording recording)
{
    public StoredRecording Recording { get; set; } = recording;

    public string Path => Wal.Path;

    public SavedCopy Wal
    {
        get => Recording.Wal;
        set => Recording = Recording with { Wal = value };
    }

    public bool HasWal { get; set; } = true;

    /// <summary>The WAL of its server from the very beginning.</summary>
    public ModelRecord[] Records { get; set; } = [];

    public SavedCopy? Export { get; set; }

    public ModelRecord[] Rows { get; set; } = [];

    public IEnumerable<SavedCopy> Copies => new[] { HasWal ? Wal : null, Export }.OfType<SavedCopy>();

    public void Close() =>
        Recording = Recording with
        {
            State = RecordingState.Ended,
            Wal = Wal with { To = ModelServer.EndOf(Records.Length) },
        };
}
