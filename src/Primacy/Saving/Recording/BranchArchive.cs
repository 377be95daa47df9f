using System.IO.Enumeration;
using System.Text;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Recording;

/// <summary>Writes the files of a recorded branch: WAL segments, the history file and the manifest.</summary>
internal sealed class BranchArchive : IDisposable
{
    readonly TimeProvider _time;
    readonly Lock _gate = new();
    BranchManifest _manifest;
    WalSegmentWriter _files;
    Task _compression = Task.CompletedTask;
    bool _hasEnded;

    /// <param name="root">The directory in which that of the branch is created.</param>
    /// <exception cref="BranchStorageException">The files cannot be written.</exception>
    public BranchArchive(
        string root,
        BranchSource source,
        Lsn fork,
        Lsn from,
        DateTimeOffset? afterRevert,
        TimeProvider time
    )
    {
        var loser = source.Target;
        Directory = BranchStorageException.Wrap(root, () => BranchDirectory.Create(root, loser, fork));
        _time = time;
        _manifest = new BranchManifest
        {
            Cluster = loser.Cluster,
            Instance = loser.Instance.Name,
            SystemIdentifier = loser.System.ToString(),
            ServerStartedAt = loser.StartedAt,
            Timeline = loser.Timeline.Value,
            Fork = fork.ToString(),
            From = from.ToString(),
            HeldUpTo = from.ToString(),
            SegmentBytes = source.Server.SegmentBytes,
            BeganAt = time.GetUtcNow(),
            AfterRevert = afterRevert,
            WrittenAt = time.GetUtcNow(),
            State = BranchManifest.Recording,
            Why = BranchManifest.RecordingReason,
        };
        _files = CreateWriter(from);
        var historyFile = Path.Combine(Directory, HistoryFile.NameOf(loser.Timeline));
        if (source.History is { } history)
            Run(() => DurableFile.Write(historyFile, Encoding.UTF8.GetBytes(history)));
        Run(() => BranchDirectory.WriteManifest(Directory, _manifest));
    }

    public string Directory { get; }

    /// <summary>The position up to which WAL is durable.</summary>
    public Lsn FlushedLsn => _files.FlushedLsn;

    public void Append(TimelineId timeline, Lsn at, ReadOnlyMemory<byte> data) =>
        Run(() => _files.Append(timeline, at, data.Span));

    public void Sync() => Run(_files.Sync);

    /// <summary>Writes the start of the recording and its purpose to the manifest, if they have changed.</summary>
    public void Describe(Lsn from, RecordingNeed need)
    {
        lock (_gate)
        {
            var manifest = _manifest with
            {
                From = from.ToString(),
                Fork = need.IsSplit ? need.From.ToString() : _manifest.Fork,
                ForkUnknown = !need.IsFork,
                Precaution = !need.IsSplit,
            };
            if (manifest != _manifest)
                Run(() => BranchDirectory.WriteManifest(Directory, manifest));
            _manifest = manifest;
        }
    }

    /// <summary>Returns a writer whose finished segments are compressed.</summary>
    public WalSegmentWriter CreateWriter(Lsn start) =>
        new(Directory, _manifest.SegmentBytes, start) { Closed = CompressLater };

    /// <summary>Continues with a later segment.</summary>
    public void SkipTo(Lsn start)
    {
        Run(_files.Close);
        _files = CreateWriter(start);
    }

    public void WaitForCompression() => _compression.Wait();

    /// <summary>Returns the segments, oldest first.</summary>
    /// <param name="onlyFinished">True to leave out those that are still written or compressed.</param>
    public List<StoredSegment> ListSegments(bool onlyFinished = false) =>
        [
            .. from file in ListFiles()
            where file.Start is not null
            where !onlyFinished || (SegmentFile.IsCompressed(file.Path) && !SegmentFile.IsPartial(file.Path))
            orderby file.Start
            select new StoredSegment(file.Start.GetValueOrDefault(), file.Bytes),
        ];

    /// <summary>Deletes a segment if it is here.</summary>
    public void DeleteSegment(Lsn start)
    {
        foreach (var file in ListFiles().Where(one => one.Start == start))
            Run(() => File.Delete(file.Path));
    }

    /// <summary>Writes the final state to the manifest.</summary>
    public void End(string state, string why)
    {
        Run(_files.Close);
        WaitForCompression();
        lock (_gate)
        {
            SetState(state, why, FlushedLsn);
            _hasEnded = true;
        }
    }

    /// <summary>
    /// Writes the state to the manifest while WAL is still appended on another thread: after a crash, the manifest is
    /// all that is known about the recording.
    /// </summary>
    /// <param name="why">The reason, as a sentence.</param>
    /// <param name="flushed">A position up to which WAL is durable.</param>
    public void SetState(string state, string why, Lsn flushed)
    {
        lock (_gate)
        {
            if (_hasEnded)
                return;
            var (heldUpTo, now) = (flushed.ToString(), _time.GetUtcNow());
            _manifest = _manifest with { HeldUpTo = heldUpTo, WrittenAt = now, State = state, Why = why };
            Run(() => BranchDirectory.WriteManifest(Directory, _manifest));
        }
    }

    /// <summary>Deletes the directory of a recording that failed before any WAL was durable.</summary>
    public void Delete()
    {
        Dispose();
        Run(() => System.IO.Directory.Delete(Directory, recursive: true));
    }

    public void Dispose()
    {
        _files.Dispose();
        WaitForCompression();
    }

    /// <summary>Compresses one file at a time, beside the stream.</summary>
    void CompressLater(string path)
    {
        lock (_gate)
            _compression = _compression.ContinueWith(
                _ => Compress(path),
                CancellationToken.None,
                TaskContinuationOptions.LongRunning,
                TaskScheduler.Default
            );
    }

    void Compress(string path)
    {
        try
        {
            // After a kill, only the manifest shows that a last segment is missing or damaged.
            lock (_gate)
                BranchDirectory.WriteManifest(Directory, _manifest = _manifest with { HeldUpTo = $"{FlushedLsn}" });
            SegmentFile.Compress(path);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // The plain file is as good, and the next segment reports a full disk.
        }
    }

    List<(string Path, Lsn? Start, long Bytes)> ListFiles() =>
        BranchStorageException.Wrap(
            Directory,
            () => new FileSystemEnumerable<(string, Lsn?, long)>(Directory, DescribeFile).ToList()
        );

    (string, Lsn?, long) DescribeFile(ref FileSystemEntry file) =>
        (file.ToFullPath(), WalSegmentWriter.FindStart(file.ToFullPath(), _manifest.SegmentBytes), file.Length);

    void Run(Action act) =>
        BranchStorageException.Wrap(
            Directory,
            () =>
            {
                act();
                return true;
            }
        );
}
