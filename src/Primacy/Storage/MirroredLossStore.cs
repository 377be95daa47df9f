using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Primacy.Files;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// Keeps each loss in a file of its own, besides the journal. Other incidents are detected again after the journal was
/// damaged, but no server shows a loss any more.
/// </summary>
internal sealed partial class MirroredLossStore(
    ILossStore journal,
    string stateDirectory,
    TimeProvider time,
    ILogger<MirroredLossStore> logger
) : ILossStore
{
    readonly string _directory = Path.Combine(stateDirectory, "losses");

    /// <summary>The last write, which is repeated as long as the journal refuses it.</summary>
    Incident? _written;

    /// <summary>Restores what the journal lacks. Its deliveries are gone too, so an open loss fires again.</summary>
    public IReadOnlyList<Incident> LoadLosses()
    {
        var stored = journal.LoadLosses();
        foreach (var incident in stored.Where(one => !File.Exists(PathOf(one))))
            Write(incident);
        var files = Directory.Exists(_directory) ? Directory.GetFiles(_directory, "*.json") : [];
        var restored = files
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

    public void SaveBranches(string cluster, BranchTracker branches) => journal.SaveBranches(cluster, branches);

    string PathOf(Incident incident) =>
        Path.Combine(
            _directory,
            $"{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(incident.Key)))[..32]}.json"
        );

    void Write(Incident incident)
    {
        try
        {
            PrivateDirectory.Create(_directory);
            DurableFile.Write(PathOf(incident), Encoding.UTF8.GetBytes(StoredIncident.Write(incident)));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            LogFailed(PathOf(incident), fault.Message);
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

    [LoggerMessage(Level = LogLevel.Warning, Message = "The copy of a loss in {File} cannot be used: {Reason}")]
    partial void LogFailed(string file, string reason);
}
