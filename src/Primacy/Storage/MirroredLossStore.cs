using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Primacy.Files;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// Keeps each loss and each cluster's branches in a file, besides the journal. Other incidents are detected again after
/// the journal was damaged, but no server shows a loss any more.
/// </summary>
internal sealed partial class MirroredLossStore(
    ILossStore journal,
    string stateDirectory,
    TimeProvider time,
    ILogger<MirroredLossStore> logger
) : ILossStore
{
    const string BranchesExtension = "branches";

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
        var restored = ListFiles()
            .Except(stored.Select(PathOf))
            .Select(Read)
            .OfType<Incident>()
            .Select(one => one.ResolvedAt is null ? one with { Phase = IncidentPhase.Pending, FiredAt = null } : one);
        return [.. stored.Concat(restored).OrderBy(one => one.Since)];
    }

    public void Append(LossChange change)
    {
        if (!ReferenceEquals(_written, change.Incident))
            Write(_written = change.Incident);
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

    string PathOf(string name, string extension) =>
        Path.Combine(
            _directory,
            $"{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)))[..32]}.{extension}"
        );

    string[] ListFiles()
    {
        try
        {
            return Path.Exists(_directory) ? Directory.GetFiles(_directory, "*.json") : [];
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            LogFailed(_directory, fault.Message);
            return [];
        }
    }

    void Write(Incident incident) =>
        TryWrite(
            PathOf(incident),
            file => DurableFile.Write(file, Encoding.UTF8.GetBytes(StoredIncident.Write(incident)))
        );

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

    /// <summary>Returns null for a damaged file, and deletes one that is as old as what the journal deletes.</summary>
    Incident? Read(string file)
    {
        try
        {
            var incident = StoredIncident.Read(File.ReadAllText(file));
            if (!(time.GetUtcNow() - incident.ResolvedAt > JournalRetention.History))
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
