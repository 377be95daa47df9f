using Primacy.Evidence;
using Primacy.Export.Decoding;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Exporting;

/// <summary>Reads a directory of saved WAL, together with the recordings beside it that it continues.</summary>
internal sealed class RecordingDecoder
{
    readonly string _directory;
    readonly BranchManifest _manifest;
    readonly WalServerInfo _server;
    readonly Lsn _start;

    /// <summary>The end of the WAL, if any recording has the shutdown of the server; otherwise null.</summary>
    readonly Lsn? _shutdown;

    /// <exception cref="IOException">The directory is not a recording.</exception>
    public RecordingDecoder(string directory)
    {
        _directory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory));
        _manifest =
            BranchDirectory.ReadManifest(_directory)
            ?? throw new IOException($"{Path.Combine(directory, BranchManifest.FileName)} is missing or damaged.");
        _server = new WalServerInfo
        {
            StartedAt = _manifest.ServerStartedAt,
            SegmentBytes = _manifest.SegmentBytes,
            System = _manifest.SystemIdentifier,
            Timeline = new TimelineId(_manifest.Timeline),
            // After a kill, the files have more than the manifest states. Damage before their end is not their end.
            FlushedLsn = Lsn.Max(Lsn.Parse(_manifest.HeldUpTo), FindWrittenEnd()),
        };
        string[] neighbours = [.. RecordedSegments.ListNeighbours(_directory)];
        var instance = new InstanceId(_manifest.Instance);
        var parts = neighbours
            .Select(path => (Path: path, Manifest: BranchDirectory.ReadManifest(path)))
            .Where(one => one.Manifest?.IsOfSameBranch(_manifest) is true)
            .ToList();
        var own = RecordedSegments.Find(parts.Select(one => one.Path), instance, _server, withPartial: true);
        Segments = new SavedWal(own, _server.SegmentBytes)
        {
            Earlier = RecordedSegments.FindEarlier(neighbours, instance, _server),
        }.Join();
        _shutdown = parts.Max(one =>
            one.Manifest is { State: BranchManifest.Complete } last ? Lsn.Parse(last.HeldUpTo) : (Lsn?)null
        );
        _start = Segments.Keys.Append(Lsn.Parse(_manifest.From)).Min();
    }

    /// <inheritdoc cref="RecordedServer.EarlierWal"/>
    public WalSupplier? EarlierWal { get; init; }

    /// <summary>The files by the position of their start.</summary>
    public Dictionary<Lsn, string> Segments { get; }

    /// <summary>
    /// Returns the manifest with the end and the last commit. Damaged WAL may have one at its very end.
    /// </summary>
    public BranchManifest Survey(CancellationToken cancellation)
    {
        var survey = ReadAll(cancellation);
        var end = Lsn.Max(survey.End, _server.FlushedLsn);
        var manifest =
            end >= _shutdown && _manifest.State is not BranchManifest.Complete
                ? _manifest with
                {
                    State = BranchManifest.Complete,
                    Why = BranchManifest.CompleteReason,
                }
                : _manifest;
        return manifest with
        {
            HeldUpTo = $"{end}",
            LastCommit = $"{(survey.Tail is null ? survey.LastCommit : end)}",
            IntactFrom = (survey.Tail ?? survey.Holes.LastOrDefault())?.To.ToString(),
        };
    }

    /// <summary>Compares it with the WAL of a primary that was reverted on the same timeline.</summary>
    /// <param name="bound">A position that the primary has reached without the lost commits.</param>
    /// <param name="findSaved">Returns the primary's saved WAL, which it may have removed since the revert.</param>
    public async Task<SavedComparison> CompareAsync(
        ComparedServer primary,
        Lsn bound,
        FindSavedWal findSaved,
        CancellationToken cancellation
    )
    {
        await primary.IdentifyAsync(cancellation);
        if (primary is { Error: null, Info: { } server })
            await findSaved(primary.Instance, server).AttachAsync(primary, cancellation);
        var wal = new RecordedWal(Segments, _server.SegmentBytes);
        var upToBound = _server with { FlushedLsn = Lsn.Min(_server.FlushedLsn, bound) };
        var compared = primary.Error is null
            ? await ComparedFork.FindAsync(
                new(new(_manifest.Instance), upToBound, [], wal, _start),
                primary,
                cancellation,
                isRevert: true
            )
            : default;
        if (primary is not { Error: null, Info: { } info })
            throw new IOException(primary.Error);
        // A comparison also ends at damage, as where a standby has stopped overwriting its segment.
        if ((compared.At ?? (compared.IsAhead ? info.FlushedLsn : null)) is not { } common)
            return new(null, compared.IsContained && _manifest.IntactFrom is null);
        // A common commit after the bound shows that the standby has overwritten lost WAL with that of the primary.
        return HasCommit(wal, bound, common) ? new(null) : new($"{compared.At ?? bound}");
    }

    /// <summary>Returns the source of its export, whose gaps include the end of a recording that was cut off.</summary>
    /// <param name="fork">The start of the loss, if the primary may have left its history even earlier.</param>
    public WalSource ToSource(
        (InstanceId, ConnectionSettings) primary,
        Lsn? fork,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var (instance, timeline) = (new InstanceId(_manifest.Instance), new TimelineId(_manifest.Timeline));
        var lineage =
            BranchDirectory.ReadLineage(_directory, timeline)
            ?? throw new IOException(
                $"{Path.Combine(_directory, HistoryFile.NameOf(timeline))} is missing or damaged."
            );
        // Reading starts behind the holes before the fork. The primary has that WAL, too.
        var common = fork ?? Lsn.Parse(_manifest.DecodedFor ?? _manifest.Fork);
        var holes = ReadAll(cancellation).Holes;
        var start = holes.FindLast(hole => hole.To <= common)?.To ?? _start;
        holes.RemoveAll(hole => hole.To <= start);
        // A merge refuses the postmaster that has written the WAL, but a snapshot with memory brings that one back.
        var writer = _manifest.Comparison is null ? _server : _server with { StartedAt = _manifest.BeganAt };
        var recorded = new RecordedServer(
            instance,
            writer,
            lineage.Switches,
            new(Segments, _server.SegmentBytes) { Holes = holes },
            start
        )
        {
            EarlierWal = EarlierWal,
        };
        var branch = new RecordedBranch(recorded, fork ?? Lsn.Parse(_manifest.Fork), time)
        {
            // Earlier releases have noted an unknown fork as the start.
            IsForkUnknown =
                (_manifest.ForkUnknown || _manifest.Fork == _manifest.From)
                && (fork is null || _manifest.Comparison is not { Fork: null }),
            ForkMin = fork ?? default,
            ProvenFork = _manifest.Comparison is { Fork: not null } ? fork : null,
        };
        var source = new WalSource(branch, primary) { At = _manifest.WrittenAt, Holes = [.. holes.Select(Describe)] };
        if (_manifest.State is BranchManifest.Complete)
            return source;
        var missing =
            $"If {instance} committed more after the end of its saved WAL, this copy lacks that. {_manifest.Why}";
        return source with { CutOff = new(GapKind.UnknownEnd, instance.Name, missing) };
    }

    Gap Describe(WalHole hole) =>
        new(
            GapKind.MissingWal,
            $"{_manifest.Instance}/{hole.From}",
            $"The WAL between {hole.From} and {hole.To} is damaged or was not saved."
                + (
                    hole.IsIdle
                        ? ""
                        : " Later rows may depend on it, so they are only in the .jsonl files, and are not merged."
                ),
            (long)hole.To.BytesSince(hole.From)
        );

    bool HasCommit(RecordedWal wal, Lsn after, Lsn end)
    {
        var reader = new WalReader(after.SegmentStart(_server.SegmentBytes));
        var survey = new WalSurvey(reader.Position);
        while (reader.Error is null && reader.Position < end && wal.TryReadInto(reader, end))
        {
            while (reader.Read() is WalReadResult.Record)
                survey.Add(reader.Current);
        }
        return survey.LastCommit > after;
    }

    WalSurvey ReadAll(CancellationToken cancellation) =>
        new RecordedWal(Segments, _server.SegmentBytes).Survey(_start, _server.FlushedLsn, cancellation);

    /// <summary>Returns the position after the last byte of its own files that is not zero.</summary>
    Lsn FindWrittenEnd()
    {
        var (path, start) = Directory
            .GetFiles(_directory)
            .Select(file => (file, Start: WalSegmentWriter.FindStart(file, _manifest.SegmentBytes)))
            .OrderBy(segment => segment.Start)
            .LastOrDefault();
        return start is { Value: var first }
            ? new(first + RecordedSegments.MeasureWritten(path, _manifest.SegmentBytes))
            : default;
    }
}
