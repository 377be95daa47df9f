using System.Collections.Immutable;
using Primacy.Postgres;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair.Sequences;

/// <summary>
/// Sessions that wait on a standby, and move its busiest sequences as soon as it is promoted. They log in and read the
/// catalogs in advance. Between two queries they hold neither a snapshot nor a lock, which could delay the replay, and
/// they leave a smart shutdown like all <see cref="ServerSessions"/>.
/// </summary>
/// <param name="isFailover">Checks that a promotion at a position is not that of a clean switchover.</param>
internal sealed class PromotionWait(
    ConnectionSettings login,
    SequenceMove move,
    RepairOptions options,
    Func<Lsn, Task<bool>> isFailover,
    Func<Lsn, GapEndsWriter>? createWriter,
    ObjectionCheck objection,
    TimeProvider time
) : IAsyncDisposable
{
    /// <summary>A standby that goes on replaying is not read again and again.</summary>
    const int PreparationsMax = 3;

    const int PollsBetweenObjections = 10;

    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(10);

    /// <summary>The replay may have to wait for a statement, so a larger catalog is read after the promotion.</summary>
    static readonly TimeSpan StatementTimeout = TimeSpan.FromSeconds(2);

    readonly Dictionary<string, PostgresConnection> _sessions = [];
    readonly List<DatabaseGap> _gaps = [];

    /// <summary>The databases that are still to be read at <see cref="_preparedAt"/>.</summary>
    Queue<string> _unprepared = new();

    /// <summary>The position for which the gaps are planned; null before the first preparation.</summary>
    Lsn? _preparedAt;

    /// <summary>The gap that has begun, even if a draw has failed; null until then.</summary>
    public GapProgress? Progress { get; private set; }

    /// <summary>Returns after the promotion or an objection. It is false if another postmaster responds.</summary>
    public async Task<bool> RunAsync(RepairTarget standby, CancellationToken cancellation)
    {
        await using var watch = await FencingSession.OpenAsync(login, StatementTimeout, cancellation);
        if (await ServerIdentityCheck.FindRestartAsync(watch, standby) is not null)
            return false;
        var (preparations, previous) = (0, default(Lsn?));
        for (var poll = 0; poll % PollsBetweenObjections != 0 || objection() is null; poll++)
        {
            var row = await watch.QueryRowAsync("SELECT pg_is_in_recovery(), pg_last_wal_replay_lsn()");
            var (isPromoted, position) = (row[0] is "f", Lsn.Parse(row[1]));
            var isSettled = position == previous && preparations < PreparationsMax;
            previous = position;
            if (position != _preparedAt && (isPromoted || isSettled))
            {
                preparations++;
                await ListDatabasesAsync(watch, position);
            }
            if (isPromoted)
            {
                await DrawAsync(cancellation);
                break;
            }
            // One database at a time, so that the others cannot delay the draws of those that are prepared.
            if (position == _preparedAt && _unprepared.Count > 0)
                await PrepareNextAsync(cancellation);
            else
                await Task.Delay(Interval, time, cancellation);
        }
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var session in _sessions.Values)
            await session.DisposeAsync();
    }

    async Task ListDatabasesAsync(PostgresConnection watch, Lsn position)
    {
        _preparedAt = position;
        _gaps.Clear();
        _unprepared.Clear();
        if (!await isFailover(position))
            return;
        var databases = (await watch.QueryAsync(SequenceMover.DatabasesSql)).Rows.Where(row => row[1] is "t");
        // Those with a session have had used sequences.
        var names = databases.Select(row => row[0]!).OrderByDescending(_sessions.ContainsKey);
        _unprepared = new(names.Take(SequenceMover.TriedDatabasesMax));
    }

    /// <summary>Returns the gap of the next database; null if that has no used sequences.</summary>
    async Task<DatabaseGap?> PrepareNextAsync(CancellationToken cancellation)
    {
        var name = _unprepared.Dequeue();
        var gap = new DatabaseGap(name, move, options, new(), createWriter?.Invoke(_preparedAt!.Value));
        if (!await TryPrepareAsync(gap, cancellation))
        {
            if (_sessions.Remove(name, out var idle))
                await idle.DisposeAsync();
            return null;
        }
        _gaps.Add(gap);
        if (_gaps.Count == SequenceMover.SessionsMax)
            _unprepared.Clear();
        return gap;
    }

    /// <summary>Returns whether the database has used sequences. The rest of the gap reports its errors.</summary>
    async Task<bool> TryPrepareAsync(DatabaseGap gap, CancellationToken cancellation)
    {
        try
        {
            var own = login with { Database = gap.Database };
            if (!_sessions.TryGetValue(gap.Database, out var session))
                _sessions[gap.Database] = session = await FencingSession.OpenAsync(own, StatementTimeout, cancellation);
            await gap.PrepareAsync(session);
            return gap.HasWorkIn(GapRound.Busiest);
        }
        catch (ServerErrorException)
        {
            return false;
        }
    }

    /// <summary>Tries only a few more databases, because the rest of the gap begins when this has ended.</summary>
    async Task DrawAsync(CancellationToken cancellation)
    {
        await DrawAsync([.. _gaps]);
        for (var tried = 0; tried < SequenceMover.SessionsMax && _unprepared.Count > 0; tried++)
        {
            if (await PrepareNextAsync(cancellation) is { } gap)
                await DrawAsync([gap]);
        }
    }

    Task DrawAsync(DatabaseGap[] gaps)
    {
        if (_gaps.Count > 0)
            Progress = new([], _gaps.SelectMany(gap => gap.Ends).ToImmutableDictionary());
        return Task.WhenAll(gaps.Select(gap => gap.RunAsync(_sessions[gap.Database], GapRound.Busiest)));
    }
}
