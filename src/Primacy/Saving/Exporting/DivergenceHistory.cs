using System.Collections.Concurrent;
using Primacy.Export.RowComparison;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Saving.Copies;

namespace Primacy.Saving.Exporting;

/// <summary>
/// Keeps the divergence reports of incidents. What a server wrote cannot be counted again after it has failed or was
/// rewound, so an incident can have several reports: INCIDENT, INCIDENT/2 and so on.
/// </summary>
internal sealed partial class DivergenceHistory(IDivergenceStore store, ILogger<DivergenceHistory> logger)
{
    /// <summary>Further reports of an incident replace its last one.</summary>
    const int ReportsPerIncidentMax = 4;

    const int ListedMax = 8;

    /// <summary>The latest report of each cluster, with its incident. It is available if the journal is not.</summary>
    readonly ConcurrentDictionary<string, (string Incident, RowComparisonReport? Report)> _latest = new();

    /// <summary>Returns the latest report of an incident; null if it has none.</summary>
    public RowComparisonReport? GetLatest(string cluster, string incident)
    {
        if (_latest.TryGetValue(cluster, out var latest) && latest.Incident == incident)
            return latest.Report;
        var stored = Read(cluster, () => KeysOf(incident).Select(store.Find).MaxBy(report => report?.At));
        // A report that was saved meanwhile is newer.
        return _latest
            .AddOrUpdate(
                cluster,
                (incident, stored),
                (_, saved) => saved.Incident == incident ? saved : (incident, stored)
            )
            .Report;
    }

    /// <summary>Returns the keys of the cluster's other stored reports, the newest first.</summary>
    public IReadOnlyList<string>? FindOthers(RowComparisonReport report) =>
        Read(report.Cluster, () => store.FindKeys(report.Cluster, exceptAt: report.At, ListedMax));

    /// <summary>Keeps a report, if it belongs to an incident and has compared servers.</summary>
    public void Save(RowComparisonReport report)
    {
        if (report is not { Incident: { } incident, Sides.Count: > 0 })
            return;
        // A fence closes databases, so that keys cannot be compared any more although nothing has changed.
        if (GetLatest(report.Cluster, incident) is { } former && AddsOnlyGaps(report, former))
            report = former;
        _latest[report.Cluster] = (incident, report);
        try
        {
            Store(report, KeysOf(incident));
        }
        catch (JournalException error)
        {
            LogNotSaved(report.Cluster, error.Message);
        }
    }

    /// <summary>
    /// A report takes the place of the first one whose commits it has. If that one knew more, it moves to a later key.
    /// </summary>
    void Store(RowComparisonReport report, string[] keys)
    {
        if (keys.Length > 1 && store.Find(keys[0]) is { } stored)
        {
            if (AddsOnlyGaps(report, stored))
                return;
            if (!HasCommitsOf(report, stored))
            {
                Store(report, keys[1..]);
                return;
            }
            if (HasNewGaps(report, stored))
                Store(stored, keys[1..]);
        }
        store.Save(keys[0], report);
    }

    static string[] KeysOf(string incident) =>
        [incident, .. Enumerable.Range(2, ReportsPerIncidentMax - 1).Select(number => $"{incident}/{number}")];

    static bool AddsOnlyGaps(RowComparisonReport report, RowComparisonReport former) =>
        HasNewGaps(report, former)
        && !HasNewGaps(former, report)
        && HasCommitsOf(report, former)
        && HasCommitsOf(former, report);

    static bool HasNewGaps(RowComparisonReport report, RowComparisonReport other) =>
        !Gap.AreWithin(report.Gaps, other.Gaps);

    static bool HasCommitsOf(RowComparisonReport report, RowComparisonReport other) =>
        other.Sides.All(side => report.Sides.Any(own => own.Instance == side.Instance && own.Commits >= side.Commits));

    T? Read<T>(string cluster, Func<T?> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (JournalException error)
        {
            LogNotRead(cluster, error.Message);
            return null;
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: the divergence report was not saved: {Reason}")]
    partial void LogNotSaved(string cluster, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: the divergence report was not read: {Reason}")]
    partial void LogNotRead(string cluster, string reason);
}

internal interface IDivergenceStore
{
    /// <exception cref="JournalException">The journal cannot be written.</exception>
    void Save(string key, RowComparisonReport report);

    /// <summary>Returns a report; null if none is stored with this key.</summary>
    /// <exception cref="JournalException">The journal cannot be read.</exception>
    RowComparisonReport? Find(string key);

    /// <summary>Returns the keys of a cluster's newest reports, except the one read at the given time.</summary>
    /// <exception cref="JournalException">The journal cannot be read.</exception>
    IReadOnlyList<string> FindKeys(string cluster, DateTimeOffset exceptAt, int limit);
}
