using System.Collections.Concurrent;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>
/// Reads the merges of a loss on the primary. A reading that cannot cover all databases returns what it has, and the
/// next one begins with those that have waited longest. Thread-safe.
/// </summary>
internal sealed class MergeReader(TimeProvider time)
{
    /// <summary>The databases without known changes that a reading asks, unless a person waits for it.</summary>
    const int OthersMax = 10;

    /// <summary>After this time, a reading begins no further login.</summary>
    static readonly TimeSpan ReadingTime = TimeSpan.FromSeconds(10);

    readonly ConcurrentDictionary<(string Cluster, Lsn Fork, string Database), long> _askedAt = new();

    /// <summary>The merges that "primacy recover" has reported, and that were not read since.</summary>
    readonly ConcurrentDictionary<(string Fork, string Database), bool> _reported = new();

    /// <summary>Lets the next reading of the loss with this fork begin with a database.</summary>
    public void Expect(string fork, string database) => _reported[(fork, database)] = true;

    /// <param name="isRequested">True if a person waits for the result.</param>
    /// <remarks>It throws the errors of <see cref="ConnectionErrors"/> if no database has answered.</remarks>
    public async Task<IReadOnlyList<MergeLog>> ReadAsync(
        string cluster,
        Loss loss,
        ConnectionSettings primary,
        bool isRequested,
        CancellationToken cancellation
    )
    {
        var (fork, started) = (loss.Fork.GetValueOrDefault(), time.GetTimestamp());
        var reported = _reported.Keys.Where(one => one.Fork == $"{fork}").Select(one => one.Database);
        List<string> databases = [.. reported.Union(MergeSearch.ListTouched(loss).OrderBy(AskedAt))];
        if (MergeSearch.NeedsOthers(loss))
        {
            var others = (await MergeHistory.ListDatabasesAsync(primary, cancellation)).Except(databases);
            databases.AddRange([.. others.OrderBy(AskedAt).Take(isRequested ? int.MaxValue : OthersMax)]);
        }
        List<MergeLog> logs = [];
        foreach (var database in databases)
        {
            // A database that hangs goes to the end, too.
            _askedAt[(cluster, fork, database)] = time.GetTimestamp();
            _reported.TryRemove(($"{fork}", database), out _);
            try
            {
                if (await MergeHistory.ReadAsync(primary, database, fork, loss.Timeline, cancellation) is { } log)
                    logs.Add(log);
            }
            catch (Exception fault) when (logs is not [] && ConnectionErrors.IsExpected(fault))
            {
                break;
            }
            if (time.GetElapsedTime(started) > ReadingTime)
                break;
        }
        return logs;

        long AskedAt(string database) => _askedAt.GetValueOrDefault((cluster, fork, database), long.MinValue);
    }
}
