using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Files;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>Fetches the primary's files into the workspace. The server's own files are only read.</summary>
internal sealed partial class NewFiles(
    LocalServer local,
    KeptPrimary primary,
    RejoinWorkspace work,
    Action<string> report,
    TimeProvider time
)
{
    /// <summary>Returns the room that a rejoin needs in each directory, without a whole copy.</summary>
    public async Task<List<(string Directory, long Bytes)>> EstimateAsync(
        RejoinMethod method,
        ControlData control,
        CancellationToken cancellation
    )
    {
        var own = DataFiles
            .List(local.DataDirectory)
            .GroupBy(entry => Area().Match(entry.Path).Value)
            .ToDictionary(area => area.Key, area => area.Sum(entry => entry.Bytes ?? 0));
        var theirs = await primary.ReadSizesAsync(cancellation) ?? own;
        var needed = new List<(string, long)>();
        foreach (var (area, bytes) in theirs)
        {
            var isTables = area is "base" or "global" || area.StartsWith("pg_tblspc/", StringComparison.Ordinal);
            var directory = own.ContainsKey(area) && (isTables || area is DataFiles.Wal) ? area : "base";
            var room = method.Kind switch
            {
                RejoinKind.Copy when area is DataFiles.Wal => (long)control.SegmentBytes,
                // What a table has grown by is fetched, and then appended to its file.
                RejoinKind.Rewind when isTables => 2 * Math.Max(0, bytes - own.GetValueOrDefault(area)),
                _ => bytes,
            };
            needed.Add((Path.Combine(local.DataDirectory, directory), room));
        }
        // Each changed block is in the WAL, and is stored in both versions.
        if (method.Kind is RejoinKind.Rewind)
            needed.Add((work.Root, 2 * Math.Min((long)control.Checkpoint.BytesSince(method.Fork), own["base"])));
        return needed;
    }

    /// <summary>
    /// Runs pg_rewind on empty files with the sizes of the server's tables. It writes into them exactly the blocks that
    /// differ, and lists those.
    /// </summary>
    /// <returns>The plan of the exchange; null if pg_rewind cannot rewind this server.</returns>
    public async Task<RejoinJournal?> RewindAsync(ControlData control, Lsn fork, CancellationToken cancellation)
    {
        work.CreateTree(work.New);
        var relations = DataFiles.ListRelations(local.DataDirectory).ToArray();
        foreach (var (path, bytes, _) in relations)
        {
            using var file = PrivateFile.Create(Path.Combine(work.New, path));
            file.SetLength(bytes);
        }
        // Before version 14, pg_rewind does not fetch the PG_VERSION of a database.
        foreach (var (path, _) in DataFiles.List(local.DataDirectory))
        {
            if (path is DataFiles.Control || Path.GetFileName(path) is "PG_VERSION")
                File.Copy(Path.Combine(local.DataDirectory, path), Path.Combine(work.New, path));
        }
        await ProvideWalAsync(control, fork, cancellation);
        var (plan, progress) = (new RewindPlan(), new CopyProgress(report, time));
        report("Running pg_rewind.");
        // As the server does, it gives restore_command a relative path.
        var target = Path.GetRelativePath(local.DataDirectory, work.New);
        string[] flags = ["--no-ensure-shutdown", "--no-sync", "--restore-target-wal", "--progress", "--debug"];
        var result = await local.Programs.RunAsync(
            "pg_rewind",
            ["-D", target, $"--source-server={primary.Conninfo}", .. flags],
            cancellation,
            primary.Login.Password,
            line =>
            {
                plan.Read(line);
                progress.Read(line);
            }
        );
        if (plan.IsEmpty)
        {
            report($"pg_rewind is not possible: {result.FindCause()}.");
            return null;
        }
        if (!result.IsSuccess || !plan.IsComplete)
            throw new RejoinException(
                $"pg_rewind failed: {(result.IsSuccess ? "its list of changed blocks was not understood" : result.FindCause())}. "
                    + "Add --new-copy to copy the primary instead"
            );
        var kept = new Dictionary<string, FilePatch?>();
        foreach (var (path, bytes, isUnlogged) in relations)
        {
            var file = new FileInfo(Path.Combine(work.New, path));
            if (!isUnlogged && file.Exists)
                kept[path] = plan.FindPatch(path, bytes, file.Length, control.BlockBytes);
            // Unchanged files need no flush. A standby deletes the rows of unlogged tables, so they are not kept.
            if (file.Exists && kept.GetValueOrDefault(path) is null)
                file.Delete();
        }
        var start = CompleteWal(control.SegmentBytes, fork);
        (await local.Programs.RunAsync("initdb", ["--sync-only", "-D", work.New], cancellation)).Check();
        return new() { Kept = kept, KeptWal = start.Value };
    }

    /// <summary>Returns the position at which a standby with new files begins to replay.</summary>
    public static Lsn ReadStart(string directory) =>
        Lsn.Parse(File.ReadLines(Path.Combine(directory, "backup_label")).First().Split(' ')[3]);

    /// <summary>Runs pg_basebackup.</summary>
    public async Task CopyAsync(CancellationToken cancellation)
    {
        var own = DataFiles.ListTablespaces(local.DataDirectory).ToDictionary();
        List<string> places = work.FindWalVolume() is { } wal ? [$"--waldir={work.PartIn(wal, work.New)}"] : [];
        var theirs = await primary.ReadTablespacesAsync(cancellation);
        foreach (var (path, target) in theirs ?? own.Select(one => (one.Key, one.Value)))
        {
            // The primary's path may hold other data on this host.
            var isTaken = Directory.Exists(target) && Directory.GetDirectories(target, "PG_*") is not [];
            var location =
                own.GetValueOrDefault(path) ?? (isTaken ? RejoinDirectories.NameBeside(target, work.Suffix) : target);
            var part = work.PartIn(location, work.New);
            if (Directory.Exists(part))
                Directory.Delete(part, recursive: true);
            places.Add($"--tablespace-mapping={Escape(target)}={Escape(part)}");
        }
        report("Running pg_basebackup.");
        var result = await local.Programs.RunAsync(
            "pg_basebackup",
            // The cluster has lost a standby, and a spread checkpoint would take minutes.
            ["-D", work.New, "-d", primary.Conninfo, "-w", "-X", "stream", "-c", "fast", "-P", .. places],
            cancellation,
            primary.Login.Password,
            new CopyProgress(report, time).Read
        );
        result.Check();

        static string Escape(string path) => path.Replace("=", @"\=", StringComparison.Ordinal);
    }

    /// <summary>
    /// Gives pg_rewind the server's WAL. It overwrites files that the primary has too, so only the others are links,
    /// and the rest is copied when it is needed.
    /// </summary>
    async Task ProvideWalAsync(ControlData control, Lsn fork, CancellationToken cancellation)
    {
        var theirs = (await primary.ListFormerWalAsync(cancellation)).ToHashSet();
        foreach (var file in new DirectoryInfo(local.WalDirectory).GetFiles())
        {
            var path = Path.Combine(work.New, DataFiles.Wal, file.Name);
            if (file.Extension is ".history")
                file.CopyTo(path);
            else if (
                WalSegmentWriter.ParseFileName(file.Name, control.SegmentBytes) > fork
                && !file.Name.StartsWith($"{primary.Timeline.Value:X8}", StringComparison.Ordinal)
                && !theirs.Contains(file.Name)
            )
                File.CreateSymbolicLink(path, file.FullName);
        }
        var command = await local.ReadRestoreCommandAsync(cancellation) is [_, ..] own ? own : "exit 1";
        await File.WriteAllTextAsync(
            Path.Combine(work.New, "postgresql.conf"),
            StandbyConfiguration.Line("restore_command", $"test -f pg_wal/%f && exec cp pg_wal/%f %p; {command}"),
            cancellation
        );
    }

    /// <summary>
    /// Removes the WAL of the abandoned branch, and adds common WAL that only the server has. Returns the position at
    /// which the standby begins to replay.
    /// </summary>
    Lsn CompleteWal(ulong segmentBytes, Lsn fork)
    {
        var start = ReadStart(work.New);
        var wal = Path.Combine(work.New, DataFiles.Wal);
        foreach (var file in new DirectoryInfo(wal).GetFiles())
        {
            if (
                file.LinkTarget is not null
                || (WalSegmentWriter.ParseFileName(file.Name, segmentBytes) is { } at && file.Name != NameAt(at))
            )
                file.Delete();
        }
        for (var at = start.Value / segmentBytes * segmentBytes; at + segmentBytes <= fork.Value; at += segmentBytes)
        {
            var (own, needed) = (Path.Combine(local.WalDirectory, NameAt(new(at))), Path.Combine(wal, NameAt(new(at))));
            if (File.Exists(own) && !File.Exists(needed))
                DataFiles.CopyDurably(own, needed);
        }
        return start;

        string NameAt(Lsn at) => WalSegmentWriter.GetFileName(primary.TimelineAt(at, segmentBytes), at, segmentBytes);
    }

    [GeneratedRegex(@"\Apg_tblspc/\d+|\A[^/]+")]
    private static partial Regex Area();
}

/// <summary>Reads the files and blocks that <c>pg_rewind --debug</c> lists before it changes them.</summary>
internal sealed partial class RewindPlan
{
    readonly Dictionary<string, (string Action, List<int> Blocks)> _files = [];
    List<int> _blocks = [];
    bool _isDone;

    public bool IsEmpty => _files.Count == 0;

    /// <summary>Whether all was understood: a file without an action is listed only because of its blocks.</summary>
    public bool IsComplete => _isDone && !_files.Values.Any(file => file is ("NONE", []));

    public void Read(string line)
    {
        var groups = Entry().Match(line).Groups;
        if (groups["block"].Success)
            _blocks.Add(int.Parse(groups["block"].ValueSpan, CultureInfo.InvariantCulture));
        else if (groups["path"].Success)
            _files[groups["path"].Value] = (groups["action"].Value, _blocks = []);
        _isDone |= line is "pg_rewind: Done!";
    }

    /// <summary>Returns the parts of a file that have changed; null for none.</summary>
    public FilePatch? FindPatch(string path, long before, long after, int blockBytes)
    {
        var (action, blocks) = _files.GetValueOrDefault(path, ("NONE", []));
        var common = action is "COPY" ? 0 : Math.Min(before, after);
        return blocks is [] && common == before && common == after
            ? null
            : new(common, blocks.FindAll(block => (block + 1L) * blockBytes <= common));
    }

    [GeneratedRegex(@"\Apg_rewind: (?:debug: )?(?:block (?<block>\d+)|(?<path>.+) \((?<action>[A-Z_]+)\))\z")]
    private static partial Regex Entry();
}
