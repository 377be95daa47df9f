using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Primacy.Files;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Saving.Copies;

namespace Primacy.Storage;

/// <summary>
/// Keeps each loss and each cluster's branches in a file, besides the journal. Other incidents are detected again after
/// the journal was damaged, but no server shows a loss any more. A loss also has a file in each of its saved copies, so
/// that a copy is never without it, and a closed loss stays closed for as long as one exists.
/// </summary>
internal sealed partial class MirroredLossStore(
    ILossStore journal,
    string stateDirectory,
    TimeProvider time,
    ILogger<MirroredLossStore> logger
) : ILossStore
{
    const string BranchesExtension = "branches";
    const string InCopyExtension = "loss";

    readonly SplitStore _copies = new(stateDirectory, new(), time);

    /// <summary>The parts of each loss that its copies have. Other changes are not worth a listing of those.</summary>
    readonly Dictionary<string, (LossOutcome?, EquatableArray<LossMerge>, string?, string?)> _inCopies = [];

    readonly string _directory = Path.Combine(stateDirectory, "losses");

    /// <summary>The files whose last write has failed.</summary>
    readonly ConcurrentDictionary<string, bool> _unwritten = new();

    /// <summary>The last write, which is repeated as long as the journal refuses it.</summary>
    Incident? _written;

    /// <summary>Restores what the journal lacks. Its deliveries are gone too, so an open loss fires again.</summary>
    public IReadOnlyList<Incident> LoadLosses()
    {
        var stored = journal.LoadLosses();
        foreach (var incident in stored.Where(one => !File.Exists(PathOf(one))))
            Write(incident);
        foreach (var cluster in stored.GroupBy(one => one.Cluster))
            TryWriteToCopies(cluster.Key, cluster);
        var restored = ListFiles(
                _directory,
                () => Path.Exists(_directory) ? Directory.GetFiles(_directory, "*.json") : []
            )
            .Except(stored.Select(PathOf))
            .Select(file => Read(file, mayExpire: true))
            .Concat(ListFiles(stateDirectory, ListFilesInCopies).Select(file => Read(file, mayExpire: false)))
            .OfType<Incident>()
            .Select(one => one.ResolvedAt is null ? one with { Phase = IncidentPhase.Pending, FiredAt = null } : one);
        return [.. stored.Concat(restored).DistinctBy(one => one.Key).OrderBy(one => one.Since)];
    }

    public void Append(LossChange change)
    {
        if (!ReferenceEquals(_written, change.Incident))
            Write(_written = change.Incident);
        if (change.Incident is { Loss: { } loss } incident)
        {
            var parts = (loss.Outcome, loss.Merges, loss.LocalExport?.Path, loss.Copies.Recording?.Path);
            var isKnown = _inCopies.TryGetValue(incident.Key, out var known) && known == parts;
            if (!isKnown && TryWriteToCopies(incident.Cluster, [incident]))
                _inCopies[incident.Key] = parts;
        }
        journal.Append(change);
    }

    public BranchTracker? LoadBranches(string cluster) => journal.LoadBranches(cluster);

    public BranchTracker? RestoreBranches(string cluster)
    {
        var file = PathOf(cluster, BranchesExtension);
        try
        {
            return File.Exists(file)
                ? JsonSerializer
                    .Deserialize(File.ReadAllBytes(file), StorageJson.Default.StoredBranchTracker)
                    ?.ToTracker()
                : null;
        }
        catch (Exception fault)
            when (fault is IOException or UnauthorizedAccessException or JsonException or FormatException)
        {
            LogFailed(file, fault.Message);
            return null;
        }
    }

    public void SaveBranches(string cluster, BranchTracker branches)
    {
        TryWrite(PathOf(cluster, BranchesExtension), Replace);
        journal.SaveBranches(cluster, branches);

        // It is not flushed, since the first alert of a split waits for it.
        void Replace(string file)
        {
            using (var stream = PrivateFile.Create($"{file}.new", FileMode.Create))
                JsonSerializer.Serialize(stream, branches.ToStored(), StorageJson.Default.StoredBranchTracker);
            File.Move($"{file}.new", file, overwrite: true);
        }
    }

    string PathOf(Incident incident) => PathOf(incident.Key, "json");

    string PathOf(string name, string extension) => Path.Combine(_directory, NameOf(name, extension));

    static string NameOf(string name, string extension) =>
        $"{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)))[..32]}.{extension}";

    T[] ListFiles<T>(string directory, Func<IEnumerable<T>> list)
    {
        try
        {
            return [.. list()];
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            LogFailed(directory, fault.Message);
            return [];
        }
    }

    /// <summary>The rows of a recording are in a subdirectory, which outlasts its WAL.</summary>
    IEnumerable<string> ListFilesInCopies() =>
        from entry in _copies.AllEntries
        from directory in SplitStore.List(entry).Prepend(entry)
        from file in Directory.GetFiles(directory, $"*.{InCopyExtension}")
        orderby File.GetLastWriteTimeUtc(file) descending
        select file;

    /// <summary>
    /// A write that has failed, as on a full disk, is repeated with the next change and at each start.
    /// </summary>
    bool TryWriteToCopies(string cluster, IEnumerable<Incident> incidents)
    {
        var copies = ListFiles(
            stateDirectory,
            () => _copies.FindEntries(cluster).SelectMany(entry => CopyCatalog.ReadEntry(entry.Path))
        );
        var files =
            from incident in incidents
            from copy in copies
            where incident.Loss is { } loss && copy.IsOf(loss) && (copy.Commits > 0 || copy.LastCommit > loss.Fork)
            select (Path.Combine(copy.Path, NameOf(incident.Key, InCopyExtension)), incident);
        var isWritten = true;
        foreach (var (file, incident) in files)
        {
            Write(incident, file);
            isWritten &= !_unwritten.ContainsKey(file);
        }
        return isWritten;
    }

    void Write(Incident incident) => Write(incident, PathOf(incident));

    void Write(Incident incident, string path) =>
        TryWrite(path, file => DurableFile.Write(file, Encoding.UTF8.GetBytes(StoredIncident.Write(incident))));

    /// <summary>On a full disk, every check of a cluster tries again, so only the first failure is logged.</summary>
    void TryWrite(string file, Action<string> write)
    {
        try
        {
            PrivateDirectory.Create(_directory);
            write(file);
            _unwritten.TryRemove(file, out _);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            if (_unwritten.TryAdd(file, true))
                LogFailed(file, fault.Message);
        }
    }

    /// <summary>Returns null for a damaged file.</summary>
    /// <param name="mayExpire">True to delete a file that is as old as what the journal deletes.</param>
    Incident? Read(string file, bool mayExpire)
    {
        try
        {
            var incident = StoredIncident.Read(File.ReadAllText(file));
            if (!mayExpire || (time.GetUtcNow() - incident.ResolvedAt).MayBeAtMost(JournalRetention.History))
                return incident;
            File.Delete(file);
        }
        catch (Exception fault)
            when (fault is IOException or UnauthorizedAccessException or JsonException or FormatException)
        {
            LogFailed(file, fault.Message);
        }
        return null;
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The copy of the ledger in {File} cannot be used: {Reason}")]
    partial void LogFailed(string file, string reason);
}
