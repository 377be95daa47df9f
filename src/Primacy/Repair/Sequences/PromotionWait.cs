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
    RepairOptions options,
    Func<Lsn, Task<bool>> isFailover,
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
        var move = new SequenceMove(standby.Instance, objection, inPods: false);
        var (preparations, previous) = (0, default(Lsn?));
        for (var poll = 0; poll % PollsBetweenObjections != 0 || objection() is null; poll++)
        {
            var row = await watch.QueryRowAsync("SELECT pg_is_in_recovery(), pg_last_wal_replay_lsn()");
            var (isPromoted, position) = (row[0] is "f", Lsn.Parse(row[1]));
            var isSettled = position == previous && preparations < PreparationsMax;
            if (position != _preparedAt && (isPromoted || isSettled))
            {
                preparations++;
                await PrepareAsync(watch, move, position, cancellation);
                // The promotion may have come in the meantime.
                if (!isPromoted)
                    continue;
            }
            if (isPromoted)
            {
                await DrawAsync();
                break;
            }
            previous = position;
            await Task.Delay(Interval, time, cancellation);
        }
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var session in _sessions.Values)
            await session.DisposeAsync();
    }

    async Task PrepareAsync(PostgresConnection watch, SequenceMove move, Lsn position, CancellationToken cancellation)
    {
        _preparedAt = position;
        _gaps.Clear();
        if (!await isFailover(position))
            return;
        var databases = (await watch.QueryAsync(SequenceMover.DatabasesSql)).Rows.Where(row => row[1] is "t");
        foreach (var name in databases.Select(row => row[0]!).Take(SequenceMover.TriedDatabasesMax))
        {
            var gap = new DatabaseGap(name, move, options, new());
            if (_gaps.Count < SequenceMover.SessionsMax && await TryPrepareAsync(gap, cancellation))
                _gaps.Add(gap);
            else if (_sessions.Remove(name, out var idle))
                await idle.DisposeAsync();
        }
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

    Task DrawAsync()
    {
        if (_gaps.Count > 0)
            Progress = new([], _gaps.SelectMany(gap => gap.Ends).ToImmutableDictionary());
        return Task.WhenAll(_gaps.Select(gap => gap.RunAsync(_sessions[gap.Database], GapRound.Busiest)));
    }
}
