using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;
using Primacy.Rows.Reading;
using Primacy.Topology;

namespace Primacy.Rows;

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

    /// <summary>Returns the recorded WAL of a server; null to read all WAL from the servers.</summary>
    public Func<InstanceId, WalServerInfo, RecordedWal>? FindRecording { get; init; }

    /// <summary>Sessions in databases that a fence has closed; null if there are none.</summary>
    public ReservedSessions? Reserved { get; init; }

    /// <summary>The columns that merge scripts merge by their difference, as TABLE.COLUMN.</summary>
    public IReadOnlyList<string> Added { get; init; } = [];

    /// <summary>Compares each pair of servers. Errors of the servers are part of the result.</summary>
    /// <param name="directory">Gets the changed rows; null to count them only.</param>
    /// <param name="cancellation">Ends reading with an exception.</param>
    public async Task<DataDivergence> ReadAsync(
        IReadOnlyList<(InstanceId Instance, ConnectionSettings Settings)> servers,
        ExportDirectory? directory,
        CancellationToken cancellation
    )
    {
        var pairs = new List<DataDivergence>();
        foreach (var (number, one) in servers.Index())
        foreach (var other in servers.Skip(number + 1))
        {
            await using var first = new ComparedServer(one.Instance, one.Settings, timeout, time);
            await using var second = new ComparedServer(other.Instance, other.Settings, timeout, time);
            var target = servers.Count > 2 ? directory?.Enter($"{one.Instance}-{other.Instance}") : directory;
            pairs.Add(await ReadAsync(first, second, target, cancellation));
        }
        return DataDivergence.Combine(pairs);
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

    async Task<DataDivergence> ReadAsync(
        ComparedServer one,
        ComparedServer other,
        ExportDirectory? directory,
        CancellationToken cancellation
    )
    {
        var reader = new WalPairReader(one, other);
        try
        {
            if (await reader.IdentifyAsync(cancellation) is { } obstacle)
                return Unknown(one, other, obstacle);
            one.Recording = FindRecording?.Invoke(one.Instance, one.Info!);
            other.Recording = FindRecording?.Invoke(other.Instance, other.Info!);
            var fork = await FindForkAsync(reader, cancellation);
            if (fork.Position is not { } position)
                return Unknown(one, other, fork.Error ?? "the fork is unknown");
            var ones = new BranchReader(one, sizeMax, directory is { });
            var others = new BranchReader(other, sizeMax, directory is { });
            await Task.WhenAll(
                Task.Run(() => ones.ReadAsync(position, fork.Available, cancellation), cancellation),
                Task.Run(() => others.ReadAsync(position, fork.Available, cancellation), cancellation)
            );
            var result = await new DivergenceBuilder(ones, others, timeout, time, directory)
            {
                Reserved = Reserved,
                Added = Added,
                IsForkCertain = fork.Error is null,
            }.BuildAsync(cancellation);
            return fork.Error is null ? result : result with { Gaps = [Sentence(fork.Error), .. result.Gaps] };
        }
        catch (Exception e) when (IsServerError(e, cancellation))
        {
            return Unknown(one, other, ConnectionErrors.Describe(e));
        }
    }

    /// <summary>
    /// Finds the last common position by comparing WAL, since equal timeline numbers and histories prove nothing.
    /// </summary>
    static async Task<(Lsn? Position, Lsn? Available, string? Error)> FindForkAsync(
        WalPairReader reader,
        CancellationToken cancellation
    )
    {
        var (one, other) = (reader.One, reader.Other);
        var presumed = TimelineHistories.FindFork(
            await ReadHistoryAsync(one, cancellation),
            await ReadHistoryAsync(other, cancellation)
        );
        var comparer = await reader.StartAsync(presumed?.At, cancellation);
        var error = reader.Error ?? reader.FindFailure(comparer);
        return comparer switch
        {
            // One side has removed all WAL that the other one has, which still shows its own changes.
            null when presumed is { At: var at } && HasPassed(one, at) && HasPassed(other, at) => (at, null, error),
            null => (null, default, error),
            // Records after the fork of the histories are only equal by chance.
            { To: { } end } when presumed is { At: var at } && end > at => (at, comparer.One.Start, error),
            { Relation: WalRelation.Same or WalRelation.Forked } => (comparer.To, comparer.One.Start, error),
            { Relation: WalRelation.Apart } => (presumed?.At ?? comparer.From, comparer.One.Start, error),
            _ => (null, default, error),
        };

        static bool HasPassed(ComparedServer server, Lsn fork) =>
            server.Error is null && server.Info!.FlushedLsn > fork;
    }

    static async Task<TimelineHistory> ReadHistoryAsync(ComparedServer server, CancellationToken cancellation) =>
        new()
        {
            Instance = server.Instance,
            At = default,
            StartedAt = server.Info!.StartedAt,
            Timeline = server.Info.Timeline,
            Switches = await server.ReadSwitchesAsync(cancellation),
        };

    DataDivergence Unknown(ComparedServer one, ComparedServer other, string error) =>
        new()
        {
            At = time.GetUtcNow(),
            Sides = [],
            Gaps = [$"{one.Instance} and {other.Instance} were not compared: {error}."],
        };

    static string Sentence(string text) => $"{char.ToUpperInvariant(text[0])}{text[1..]}.";
}
