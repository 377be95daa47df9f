using Primacy.Evidence;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Export;

/// <summary>
/// Determines which rows several diverged servers have changed since their fork. WAL shows which rows, the servers know
/// their names and keys. It changes nothing, uses no replication slot, and reads rows by position and not by scans.
/// </summary>
/// <param name="timeout">Time limit for connecting and for each query.</param>
/// <param name="sizeMax">The number of changed rows that may be kept in memory for each side.</param>
internal sealed class DivergenceReader(
    TimeProvider time,
    TimeSpan timeout,
    int sizeMax = DivergenceReader.SizeMaxDefault
)
{
    /// <summary>A row takes about 10 bytes, and up to 150 if it is the only one in its block.</summary>
    public const int SizeMaxDefault = 2_000_000;

    /// <summary>Returns the saved WAL of a server; null to read all WAL from the servers.</summary>
    public FindSavedWal? FindRecording { get; init; }

    /// <summary>Sessions in databases that a fence has closed; null if there are none.</summary>
    public ReservedSessions? Reserved { get; init; }

    /// <summary>Compares each pair of servers. Errors of the servers are part of the result.</summary>
    /// <param name="directory">Gets the changed rows; null to count them only.</param>
    /// <param name="cancellation">Ends reading with an exception.</param>
    public async Task<DataDivergence> ReadAsync(
        IReadOnlyList<(InstanceId Instance, ConnectionSettings Settings)> servers,
        ExportDirectory? directory,
        CancellationToken cancellation
    ) =>
        DataDivergence.Combine([
            .. (await ReadPairsAsync(servers, directory, cancellation)).Select(pair => pair.Result),
        ]);

    /// <summary>Returns the result of each pair, with its directory. Only two servers use the given one.</summary>
    public async Task<List<(ExportDirectory? Directory, DataDivergence Result)>> ReadPairsAsync(
        IReadOnlyList<(InstanceId Instance, ConnectionSettings Settings)> servers,
        ExportDirectory? directory,
        CancellationToken cancellation
    )
    {
        List<(ExportDirectory?, DataDivergence)> pairs = [];
        foreach (var (number, one) in servers.Index())
        foreach (var other in servers.Skip(number + 1))
        {
            await using var first = new ComparedServer(one.Instance, one.Settings, timeout, time);
            await using var second = new ComparedServer(other.Instance, other.Settings, timeout, time);
            var target = servers.Count > 2 ? directory?.Enter($"{one.Instance}-{other.Instance}") : directory;
            var result = await ReadFromForkAsync(
                first,
                second,
                fork => BuildAsync([first, second], null, fork, target, cancellation),
                cancellation
            );
            pairs.Add((target, result));
        }
        return pairs;
    }

    /// <summary>
    /// Exports what only one server has, which may be a standby. The kept primary shows the fork, and supplies values
    /// of the fork where it can. Errors of the servers are part of the result, which has the loser as its only side.
    /// </summary>
    public async Task<DataDivergence> ExportAsync(
        (InstanceId Instance, ConnectionSettings Settings) loser,
        (InstanceId Instance, ConnectionSettings Settings) kept,
        ExportDirectory directory,
        CancellationToken cancellation
    )
    {
        await using var own = new ComparedServer(loser.Instance, loser.Settings, timeout, time);
        await using var other = new ComparedServer(kept.Instance, kept.Settings, timeout, time);
        return await ReadFromForkAsync(
            other,
            own,
            fork => BuildAsync([own], other, fork, directory, cancellation),
            cancellation
        );
    }

    /// <summary>Exports what a server has committed after a position, without any other server.</summary>
    public async Task<DataDivergence> ExportAsync(
        (InstanceId Instance, ConnectionSettings Settings) loser,
        Lsn fork,
        ExportDirectory directory,
        CancellationToken cancellation
    )
    {
        await using var own = new ComparedServer(loser.Instance, loser.Settings, timeout, time);
        try
        {
            await own.IdentifyAsync(cancellation);
            if (own.Error is { } error)
                return Unknown(own.Instance.Name, $"{error}.");
            await AttachSavedWalAsync(own, cancellation);
            return await BuildAsync([own], null, new FoundFork(fork, null, null), directory, cancellation);
        }
        catch (Exception e) when (IsServerError(e, cancellation))
        {
            return Unknown(own.Instance.Name, $"{own.Instance} could not be read: {ConnectionErrors.Describe(e)}.");
        }
    }

    /// <summary>Returns whether the WAL that two servers both have is identical; false if it cannot be read.</summary>
    public async Task<bool> HaveSameWalAsync(
        (InstanceId Instance, ConnectionSettings Settings) one,
        (InstanceId Instance, ConnectionSettings Settings) other,
        CancellationToken cancellation
    )
    {
        await using var first = new ComparedServer(one.Instance, one.Settings, timeout, time);
        await using var second = new ComparedServer(other.Instance, other.Settings, timeout, time);
        try
        {
            await Task.WhenAll(first.IdentifyAsync(cancellation), second.IdentifyAsync(cancellation));
            return (first.Error ?? second.Error) is null
                && await new WalPairReader(first, second).StartAsync(null, cancellation)
                    is { ProvenRelation: WalRelation.Same, One.Error: null, Other.Error: null }
                && (first.Error ?? second.Error) is null;
        }
        catch (Exception e) when (IsServerError(e, cancellation))
        {
            return false;
        }
    }

    /// <summary>Returns whether an error becomes a gap in the result, instead of ending the comparison.</summary>
    internal static bool IsServerError(Exception error, CancellationToken cancellation) =>
        !cancellation.IsCancellationRequested && error is not ExportException && ReplicationErrors.IsExpected(error);

    Task AttachSavedWalAsync(ComparedServer server, CancellationToken cancellation) =>
        FindRecording?.Invoke(server.Instance, server.Info!).AttachAsync(server, cancellation) ?? Task.CompletedTask;

    /// <param name="kept">The primary that may supply values of the fork to a single side; null if none does.</param>
    async Task<DataDivergence> BuildAsync(
        ComparedServer[] servers,
        ComparedServer? kept,
        FoundFork fork,
        ExportDirectory? directory,
        CancellationToken cancellation
    )
    {
        await (kept?.StopStreamAsync() ?? Task.CompletedTask);
        var sides = Array.ConvertAll(
            servers,
            server => new BranchReader(server, sizeMax, directory is { }) { Witness = FindWitness(server) }
        );
        await Task.WhenAll(
            sides.Select(side =>
                Task.Run(() => side.ReadAsync(fork.Position, fork.Available, cancellation), cancellation)
            )
        );
        var builder = new DivergenceBuilder(sides, new DatabaseReader(timeout, time, Reserved), time, directory)
        {
            Fork = fork,
            Kept = kept is null
                ? null
                : (
                    new BranchReader(kept, sizeMax, logsTransactions: true),
                    new DatabaseReader(timeout, time, Reserved)
                ),
        };
        return WithGap(await builder.BuildAsync(cancellation), fork.Error);

        ForkWitness? FindWitness(ComparedServer side) =>
            fork is { IsKnown: true, HasDiverged: true }
            && (kept ?? Array.Find(servers, one => one != side)) is { } other
                ? new(other.Instance, other.Settings, fork.Position, timeout, time)
                : null;
    }

    async Task<DataDivergence> ReadFromForkAsync(
        ComparedServer one,
        ComparedServer other,
        Func<FoundFork, Task<DataDivergence>> read,
        CancellationToken cancellation
    )
    {
        var reader = new WalPairReader(one, other);
        try
        {
            if (await reader.IdentifyAsync(cancellation) is { } obstacle)
                return Unknown(one, other, obstacle);
            await Task.WhenAll(AttachSavedWalAsync(one, cancellation), AttachSavedWalAsync(other, cancellation));
            var (fork, error) = await FindForkAsync(reader, cancellation);
            return fork is null ? Unknown(one, other, error ?? "the fork is unknown") : await read(fork);
        }
        catch (Exception e) when (IsServerError(e, cancellation))
        {
            return Unknown(one, other, ConnectionErrors.Describe(e));
        }
    }

    /// <summary>
    /// Finds the last common position by comparing WAL, since equal timeline numbers and histories prove nothing.
    /// If that WAL is removed, the fork of the histories counts, unless the remaining WAL differs before it.
    /// </summary>
    static async Task<(FoundFork? Fork, string? Error)> FindForkAsync(
        WalPairReader reader,
        CancellationToken cancellation
    )
    {
        var (one, other) = (reader.One, reader.Other);
        var presumed = TimelineHistories
            .FindFork(await one.ReadHistoryAsync(cancellation), await other.ReadHistoryAsync(cancellation))
            ?.At;
        var comparer = await reader.StartAsync(presumed, cancellation);
        // Twins have equal histories. If they were promoted at the start of a segment, it has no common record.
        if (comparer is { Relation: WalRelation.Apart, One.Start: var start } && IsPromotionOfBoth(start))
            presumed ??= start;
        var error = reader.Error ?? reader.FindFailure(comparer);
        var position = comparer switch
        {
            // One side has removed all WAL that the other one has, which still shows its own changes.
            null when presumed is { } at && HasReached(one, at) && HasReached(other, at) => at,
            // Records after the fork of the histories are only equal by chance.
            { To: { } end } when presumed is { } at && end > at => at,
            { Relation: WalRelation.Same or WalRelation.Forked } => comparer.To,
            { Relation: WalRelation.Apart } => presumed ?? comparer.From,
            _ => null,
        };
        if (position is not { } fork)
            return (null, error);
        var differsEarlier = comparer is { Relation: WalRelation.Apart } && comparer.From < fork;
        var doubt = fork == presumed && !differsEarlier ? null : error;
        var hasDiverged = fork == presumed || comparer is { HasForked: true };
        return (new(fork, comparer?.One.Start, doubt) { HasDiverged = hasDiverged }, doubt);

        bool IsPromotionOfBoth(Lsn lsn) => one.Promotions.Contains(lsn) && other.Promotions.Contains(lsn);

        static bool HasReached(ComparedServer server, Lsn fork) =>
            server.Error is null && server.Info!.FlushedLsn >= fork;
    }

    DataDivergence Unknown(ComparedServer one, ComparedServer other, string error) =>
        Unknown($"{one.Instance},{other.Instance}", $"{one.Instance} and {other.Instance} were not compared: {error}.");

    DataDivergence Unknown(string servers, string reason) =>
        new()
        {
            At = time.GetUtcNow(),
            Sides = [],
            Gaps = [new(GapKind.UnreadServer, servers, reason)],
        };

    static DataDivergence WithGap(DataDivergence result, string? error) =>
        error is null
            ? result
            : result with
            {
                Gaps =
                [
                    new(GapKind.UnprovenFork, "", $"{char.ToUpperInvariant(error[0])}{error[1..]}."),
                    .. result.Gaps,
                ],
            };
}

/// <summary>The last common position of two servers.</summary>
/// <param name="Available">The start of a segment that both had a moment ago; null if there is none.</param>
/// <param name="Error">The reason why neither their WAL nor their timeline histories show it; otherwise null.</param>
internal sealed record FoundFork(Lsn Position, Lsn? Available, string? Error)
{
    public bool IsKnown => Error is null;

    /// <summary>False if one server may only be behind the other, and then commits the same transactions.</summary>
    public bool HasDiverged { get; init; }
}
