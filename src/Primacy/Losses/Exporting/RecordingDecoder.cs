using Primacy.Evidence;
using Primacy.Losses.Copies;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Decoding;
using Primacy.Rows.Reading;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Losses.Exporting;

/// <summary>Reads a directory of saved WAL, together with the recordings beside it that it continues.</summary>
internal sealed class RecordingDecoder
{
    readonly string _directory;
    readonly BranchManifest _manifest;
    readonly WalServerInfo _server;
    readonly Lsn _start;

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
        var beside = SplitStore.List(Path.GetDirectoryName(_directory) ?? _directory);
        Segments = SplitStore.FindSegments(beside, new(_manifest.Instance), _server, withPartial: true);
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
        return _manifest with
        {
            HeldUpTo = $"{end}",
            LastCommit = $"{(survey.Tail is null ? survey.LastCommit : end)}",
            IntactFrom = (survey.Tail ?? survey.Holes.LastOrDefault())?.To.ToString(),
        };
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
        var recorded = new RecordedServer(
            instance,
            _server,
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
            IsForkUnknown = _manifest.ForkUnknown || _manifest.Fork == _manifest.From,
            ForkMin = fork ?? default,
        };
        var source = new WalSource(branch, primary) { At = _manifest.WrittenAt, Holes = [.. holes.Select(Describe)] };
        if (_manifest.State is BranchManifest.Complete)
            return source;
        var missing = $"What {instance} committed after the end of its recording is missing. {_manifest.Why}";
        return source with
        {
            CutOff = new(GapKind.UnknownEnd, instance.Name, missing),
            Warning = ExportSource.WarnOfEnd("is from a recording that was cut off", $"{_server.FlushedLsn}"),
        };
    }

    Gap Describe(WalHole hole) =>
        new(
            GapKind.MissingWal,
            $"{_manifest.Instance}/{hole.From}",
            $"The WAL between {hole.From} and {hole.To} is damaged or was not recorded."
                + (
                    hole.IsIdle
                        ? ""
                        : " Later rows may depend on it, so they are only in the .jsonl files, not in the script."
                ),
            (long)hole.To.BytesSince(hole.From)
        );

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
        if (start is not { Value: var first })
            return default;
        using var last = SegmentFile.Open(path);
        var piece = new byte[64 << 10];
        for (var offset = (long)_manifest.SegmentBytes - piece.Length; offset >= 0; offset -= piece.Length)
        {
            last.Position = offset;
            var written = piece.AsSpan(0, last.Read(piece)).LastIndexOfAnyExcept((byte)0) + 1;
            if (written > 0)
                return new(first + (ulong)(offset + written));
        }
        return new(first);
    }
}
