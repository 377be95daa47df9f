using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Recording;

/// <summary>
/// Records the WAL of a primary that is going to be fenced, from the segment that contains the fork until the server
/// ends its stream. It uses no replication slot: creating one would write to a server that must not change any more, an
/// abandoned slot fills the server's disk, and a slot cannot bring back WAL that has been removed.
/// </summary>
/// <param name="findConnection">Returns the connection settings of a server; null if there are none.</param>
/// <param name="root">The directory of all branches.</param>
internal sealed class BranchRecorder(
    Func<RepairTarget, ConnectionSettings?> findConnection,
    string root,
    TimeProvider time,
    ILogger logger
) : IBranchRecorder
{
    const string NoSettings = "Primacy has no connection settings for this server.";

    const string Retry = "Check the server and its log, then request a new plan.";

    /// <summary>The recordings of the service that a plan continues; null if there are none.</summary>
    public PlanTakeovers? Takeovers { get; init; }

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        Lsn fork,
        CancellationToken cancellation
    )
    {
        if (findConnection(loser) is not { } settings)
            return new ActionAvailability.Impossible(NoSettings, "Add the instance to the configuration.");
        using var deadline = new Deadline(BranchSource.Timeout, time, cancellation);
        try
        {
            var source = new BranchSource(loser, settings, deadline.Token);
            await using var connection = await source.OpenAsync();
            if (FindDiskShortage(source, fork) is { } shortage)
                return new ActionAvailability.Impossible(
                    shortage,
                    $"Free space in {root}, or configure another state directory."
                )
                {
                    LacksSpace = true,
                };
            var saved = await FindSavedAsync(source, deadline.Token);
            var start = source.GetSegmentStart(fork);
            while (saved.ContainsKey(start))
                start = new(start.Value + source.Server.SegmentBytes);
            await TestStreamingAsync(source, connection, start);
            return new ActionAvailability.Possible(
                $"Saves the WAL of {loser.Instance} from {source.GetSegmentStart(fork)} on in {root}.",
                $"The WAL of {loser.Instance} from {source.GetSegmentStart(fork)} on is on that server, or is saved."
            );
        }
        catch (ServerErrorException fault) when (ReplicationErrors.IsWalRemoved(fault))
        {
            return new ActionAvailability.Impossible(
                DescribeError(loser, fork, fault),
                "Back up its data directory, which has the only copy of those commits. Then rejoin it by hand."
            )
            {
                IsWalRemoved = true,
            };
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ReplicationErrors.IsExpected(fault))
        {
            var remedy = ReplicationErrors.FindMissingReplicationPrivilege(fault, settings) is { } right
                ? $"Required: {right.Grant}."
                : Retry;
            return new ActionAvailability.Impossible(DescribeError(loser, fork, fault), remedy);
        }
    }

    public async ValueTask<ActionAvailability> CheckReadinessAsync(RepairTarget member, CancellationToken cancellation)
    {
        if (findConnection(member) is not { } settings)
            return ActionAvailability.NotApplicable;
        try
        {
            await using var connection = await PostgresConnection.OpenForReplicationAsync(
                settings,
                BranchSource.Timeout,
                cancellation
            );
            var server = await WalServerInfo.IdentifyAsync(connection);
            return FindDiskShortage(server, 0) is { } shortage
                ? new ActionAvailability.Impossible(shortage, $"Free space in {root}.")
                : new ActionAvailability.Possible(
                    $"Primacy can read the server's WAL, and has {FormatSize(FreeBytes)} free to save it.",
                    ""
                );
        }
        catch (Exception fault) when (ReplicationErrors.FindMissingReplicationPrivilege(fault, settings) is { } right)
        {
            return new ActionAvailability.Impossible(
                $"The WAL of {member.Instance} cannot be read.",
                $"Required: {right.Grant}."
            );
        }
    }

    public async Task<RecordingStart> StartAsync(RepairTarget loser, Lsn fork, CancellationToken cancellation)
    {
        if (findConnection(loser) is not { } settings)
            return new RecordingStart.Refused(NoSettings);
        var stop = new CancellationTokenSource();
        BranchRecording? recording = null;
        try
        {
            using var deadline = new CancellationTokenSource(BranchSource.Timeout, time);
            await using var timedOut = deadline.Token.Register(stop.Cancel);
            await using var cancelled = cancellation.Register(stop.Cancel);
            recording = await StartRecordingAsync(loser, settings, fork, stop);
            await recording.Started;
            return new RecordingStart.Started(recording);
        }
        catch (Exception fault)
        {
            if (recording is not null)
                await recording.AbandonAsync();
            else
                stop.Dispose();
            if (fault is not BranchStorageException && !ReplicationErrors.IsExpected(fault))
                throw;
            cancellation.ThrowIfCancellationRequested();
            return new RecordingStart.Refused(DescribeError(loser, fork, fault));
        }
    }

    public void CloseInterrupted() => BranchDirectory.CloseInterrupted(root, time.GetUtcNow());

    /// <summary>Requests a segment, since a server reports missing WAL only when streaming starts.</summary>
    static async Task TestStreamingAsync(BranchSource source, PostgresConnection connection, Lsn start)
    {
        var range = source.GetRange(start);
        if (range.From >= source.Server.FlushedLsn)
            return;
        var stream = new WalStream(connection);
        await stream.StartAsync(range);
        while (await stream.ReadNextAsync() is WalStreamMessage.Keepalive or WalStreamMessage.ReplyRequest)
            await stream.ReportWrittenAsync(range.From);
    }

    async Task<BranchRecording> StartRecordingAsync(
        RepairTarget loser,
        ConnectionSettings settings,
        Lsn fork,
        CancellationTokenSource stop
    )
    {
        var source = new BranchSource(loser, settings, stop.Token);
        await using (await source.OpenAsync())
        {
            if (FindDiskShortage(source, fork) is { } shortage)
                throw new BranchStorageException(shortage);
        }
        var wal = new WalRecording(loser, new(fork) { IsSplit = true, IsFork = true }, root, time)
        {
            AfterRevert = Takeovers?.Store.FindRevert(loser.StartedAt),
        };
        var recorded = await FindSavedAsync(source, stop.Token);
        return Takeovers is null ? Start() : Takeovers.Add(wal, Start);

        BranchRecording Start() => new(wal, source, recorded, logger, stop);
    }

    /// <summary>Returns the complete segments of the server that the service has already.</summary>
    async Task<Dictionary<Lsn, string>> FindSavedAsync(BranchSource source, CancellationToken cancellation)
    {
        var instance = source.Target.Instance;
        var saved = Takeovers?.Store.Find(instance, source.Server);
        if (saved is not { Earlier.Count: > 0 })
            return saved?.Own ?? [];
        await using var server = new ComparedServer(instance, source.Settings, BranchSource.Timeout, time);
        await server.IdentifyAsync(cancellation);
        var segments = server.Error is null ? await saved.AttachAsync(server, cancellation) : null;
        // A failed connection must not look like WAL that is gone for good.
        return server.Error is null && segments is not null ? segments : throw new IOException(server.Error);
    }

    /// <summary>Returns why the disk is too small for the branch and the journal; null if it is large enough.</summary>
    string? FindDiskShortage(BranchSource source, Lsn fork) =>
        FindDiskShortage(source.Server, source.Server.FlushedLsn.BytesSince(source.GetSegmentStart(fork)));

    ulong FreeBytes => (ulong)new DriveInfo(FindExistingParent(root)).AvailableFreeSpace;

    string? FindDiskShortage(WalServerInfo server, ulong branchBytes)
    {
        var (needed, free) = (branchBytes + 2 * server.SegmentBytes + WalSegmentWriter.ReserveBytes, FreeBytes);
        return free >= needed
            ? null
            : $"The disk of {root} has {FormatSize(free)} free, but the branch needs {FormatSize(needed)}.";
    }

    static string FindExistingParent(string path)
    {
        while (!Directory.Exists(path) && Path.GetDirectoryName(path) is { } parent)
            path = parent;
        return path;
    }

    static string FormatSize(ulong bytes) => $"{Math.Ceiling(bytes / 1048576.0):0} MiB";

    static string DescribeError(RepairTarget loser, Lsn fork, Exception fault) =>
        fault is BranchStorageException ? fault.Message
        : ReplicationErrors.IsWalRemoved(fault)
            ? $"{loser.Instance} has already removed WAL that is needed to save its commits from {fork} on."
        : $"The WAL of {loser.Instance} cannot be saved: {ConnectionErrors.Describe(fault)}.";
}

/// <summary>The server whose branch is recorded, after checking that it is the one in the plan.</summary>
internal sealed class BranchSource(RepairTarget target, ConnectionSettings settings, CancellationToken cancellation)
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);
    static readonly Lsn Never = new(ulong.MaxValue);

    EquatableArray<TimelineSwitch> _switches = [];

    public RepairTarget Target => target;

    public ConnectionSettings Settings => settings;

    public WalServerInfo Server { get; private set; } = null!;

    /// <summary>The history file of the server's timeline; null on timeline 1, which has none.</summary>
    public string? History { get; private set; }

    /// <summary>The position of its promotion; zero on timeline 1.</summary>
    public Lsn TimelineStart => _switches is [.., var last] ? last.At : default;

    /// <summary>Connects, and checks that the server is the one in the plan.</summary>
    /// <exception cref="InvalidDataException">Another server has answered.</exception>
    public async Task<PostgresConnection> OpenAsync()
    {
        var connection = await PostgresConnection.OpenForReplicationAsync(settings, Timeout, cancellation);
        try
        {
            Server = await WalServerInfo.IdentifyAsync(connection);
            if (Difference(target) is { } difference)
                throw new InvalidDataException(difference);
            if (target.Timeline.Value > 1)
            {
                var row = await connection.QueryRowAsync($"TIMELINE_HISTORY {target.Timeline}");
                History = row[1] ?? "";
                _switches =
                    HistoryFile.Read(History)
                    ?? throw new InvalidDataException($"the history file of timeline {target.Timeline} is malformed");
            }
            return connection;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    /// <summary>Returns the start of the segment that contains a position.</summary>
    public Lsn GetSegmentStart(Lsn position) => position.SegmentStart(Server.SegmentBytes);

    /// <summary>Returns the range of WAL to request next.</summary>
    public WalRange GetRange(Lsn position) =>
        WalRange.First(Server.Timeline!.Value, _switches, Server.SegmentBytes, position, Never);

    string? Difference(RepairTarget loser) =>
        Server.System != loser.System.ToString()
            ? $"it has the system identifier {Server.System}, expected {loser.System}"
        : Server.Timeline != loser.Timeline ? $"it is on timeline {Server.Timeline}, expected {loser.Timeline}"
        : Server.StartedAt != loser.StartedAt ? $"it was started at {Server.StartedAt:O}, expected {loser.StartedAt:O}"
        : null;
}
