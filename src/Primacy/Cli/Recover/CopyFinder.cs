using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Files;
using Primacy.Merge;
using Primacy.Saving.Copies;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>
/// Finds the fullest copy of the lost side among exports and saved WAL. A shorter one precedes it if that can apply
/// more.
/// </summary>
internal sealed class CopyFinder(
    CommandCall call,
    RecoveryDialog dialog,
    PrimaryLogin primary,
    MergeRunner runner,
    ScratchDirectory scratch
)
{
    const string ArchiveName = "the archive";

    /// <summary>That of --restore-command; null without one.</summary>
    WalArchive? _archive;

    /// <summary>The newest timeline among those that the primary's restore has left; null if there is none.</summary>
    ExportedCopy? _restored;

    /// <summary>True if a timeline that the primary has left gives no export.</summary>
    bool _hasUndecodedBranch;

    /// <inheritdoc cref="RecoveryReport.RestoreTargets"/>
    public List<RestoreTarget>? RestoreTargets { get; private set; }

    /// <inheritdoc cref="RecoveryReport.HasUnusedWal"/>
    public bool HasUnusedWal { get; private set; }

    public async Task<ExportedCopy[]> FetchAsync(RecoveryService service, LossReport loss)
    {
        var directory = await dialog.WaitAsync(
            "Fetching the saved copy",
            () => service.DownloadAsync(loss, scratch.Create())
        );
        return await SelectAsync([directory], "the saved copy");
    }

    /// <summary>Returns none if a dry run has only found targets for a restore.</summary>
    public async Task<ExportedCopy[]> FindAsync()
    {
        var paths = call.GetValue(RecoverOptions.From) ?? [];
        if (Array.Find(paths, path => !Path.Exists(path)) is { } missing)
            throw new RecoveryException(
                $"--from: '{missing}' does not exist on this host. If it is a remote archive: "
                    + WalDirectory.FetchAdvice
            );
        string[] names = [.. paths.Select(path => $"'{path}'")];
        if (call.GetValue(RecoverOptions.RestoreCommand) is { } command)
        {
            _archive = await FetchWalAsync(command);
            (paths, names) = ([_archive.Files, .. paths], [ArchiveName, .. names]);
        }
        return await SelectAsync(paths, string.Join(" with ", names));
    }

    async Task<WalArchive> FetchWalAsync(string command)
    {
        var archive = new WalArchive(command, scratch.Create()) { Side = call.GetValue(RecoverOptions.Side) };
        var isDryRun = call.GetValue(RecoverOptions.DryRun);
        var newest = RecoverOptions.ReadWalFiles(call);
        await dialog.WaitAsync(
            () => $"Fetching WAL, {HumanReadable.Count(archive.Fetched, "file")} so far",
            async () =>
            {
                await archive.FetchAsync(primary.Settings, newest, isDryRun, call.Time, call.Cancellation);
                return true;
            }
        );
        if (isDryRun && archive.MayHaveOlderFiles)
            call.Report($"the newest {newest} WAL files are searched for mistakes. For more, add --wal-files N.");
        if (archive.OtherSystem is { } other)
            dialog.Warn($"the archive also has the WAL of another cluster, which is not used. {other}");
        foreach (var side in archive.Unfetched.Select(ExportedCopy.NameBranch))
            dialog.Warn(
                "the archive also has WAL from the time of an earlier promotion, which may have lost commits. "
                    + $"To check that, repeat this with --dry-run --side {side}"
            );
        return archive;
    }

    /// <summary>The directory of the fetched files is temporary, and so means nothing to the user.</summary>
    string NameOf(WalDirectory directory) =>
        string.Join(" and ", directory.Files.Directories.Select(path => path == _archive?.Files ? ArchiveName : path));

    async Task<ExportedCopy[]> SelectAsync(string[] paths, string name)
    {
        _restored = null;
        var all = await ListCopiesAsync(paths, name);
        if (all is [])
            return [];
        var best = ExportedCopy.SelectBest(all);
        var copies = call.GetValue(RecoverOptions.Side) is { } side
            ? best.FindAll(one => IsOf(one, side, all))
            : [.. best];
        if (copies.Exists(copy => copy.Staleness is null))
            copies.RemoveAll(copy => copy.Staleness is not null);
        if (copies.Count > 1)
            copies = await PreferRestoredAsync(copies);
        if (copies.Count > 1)
            copies = await ExceptOwnBranchAsync(copies);
        if (copies is [var only])
            return only.FindAbler(all) is { } abler ? [abler, only] : [only.WithEndOf(all)];
        var choices = best.Select(Describe);
        throw new RecoveryException(
            $"choose the member whose transactions {primary.Name} lacks: {string.Join(", or ", choices)}"
        );
    }

    /// <summary>A copy of pg_wal does not name its member, but a shorter copy beside it may.</summary>
    static bool IsOf(ExportedCopy copy, string side, List<ExportedCopy> all) =>
        copy.Side == side || copy.Branch == side || all.Exists(other => other.Side == side && copy.Covers(other));

    /// <summary>The WAL around a restore can also have the branches of failovers and of earlier attempts.</summary>
    async Task<List<ExportedCopy>> PreferRestoredAsync(List<ExportedCopy> copies)
    {
        if (_restored is null || copies.Find(one => one.Covers(_restored)) is not { } chosen)
            return copies;
        // Once that branch is merged, the operator may just as well mean that of a later failover.
        if (copies.Exists(one => one.Saved.From > chosen.Saved.From) && await HasMergeAsync(chosen))
            return copies;
        foreach (var other in copies.Where(one => one != chosen))
            dialog.Warn($"a branch that the restore has not left is not used. To merge it too, use {Describe(other)}");
        return [chosen];
    }

    async Task<bool> HasMergeAsync(ExportedCopy copy) =>
        (await runner.ListMergesAsync(call.GetValue(RecoverOptions.Database))).Any(merges =>
            merges[0].Branch.Fork == $"{copy.Saved.From}"
        );

    /// <summary>Lists the transactions that a restore may be meant to remove, if the primary has this WAL.</summary>
    async Task ListTargetsAsync(WalDirectory directory)
    {
        try
        {
            if (await directory.FindOwnAsync(primary.Settings, call.Time, call.Cancellation) is not { } own)
                return;
            var found = await dialog.WaitAsync(
                "Searching for destructive transactions",
                () =>
                    RestoreTargetFinder.FindAsync(
                        own,
                        _restored?.Saved.From ?? default,
                        primary.Settings,
                        dialog.Warn,
                        call.Cancellation
                    )
            );
            new TransactionOutput(call).WriteTargets(found);
            (RestoreTargets ??= []).AddRange(found.Targets);
        }
        catch (Exception fault) when (RecoverCommand.IsExpected(fault) && !call.Cancellation.IsCancellationRequested)
        {
            dialog.Warn($"{NameOf(directory)} was not searched for destructive transactions: {fault.Message}");
        }
    }

    /// <summary>The export of a split has both sides. The primary recognises its own.</summary>
    async Task<List<ExportedCopy>> ExceptOwnBranchAsync(List<ExportedCopy> copies)
    {
        List<ExportedCopy> others = [];
        foreach (var copy in copies)
        {
            var result = await dialog.WaitAsync(
                $"Comparing the rows of {copy.Side}",
                () => runner.DryRunAsync(copy.ReadDatabases()[0], new())
            );
            if (result.IsOwnBranch)
                new RecoveryOutput(call).WriteSentence($"{primary.Name} already has the transactions of {copy.Side}.");
            else
                others.Add(copy);
        }
        return others;
    }

    string Describe(ExportedCopy copy) =>
        copy.Wal is { } wal
            ? AsOptions(wal, copy.Branch)
            : $"{AsOption(copy.Directory)} --side {ConsoleOutput.ShellQuoted(copy.Side)}";

    string AsOptions(string[] wal, string? side) => $"{string.Join(' ', wal.Select(AsOption))} --side {side}";

    string AsOption(string path) =>
        path == _archive?.Files ? "--restore-command COMMAND" : $"--from {ConsoleOutput.ShellQuoted(path)}";

    /// <summary>
    /// The first of equal copies is used. That is an export, unless only the WAL separates its transactions.
    /// </summary>
    async Task<List<ExportedCopy>> ListCopiesAsync(string[] paths, string name)
    {
        var copies = paths.SelectMany(path => CopyCatalog.FindExports(path)).ToList();
        var recordings = WalDirectory.FindAll(paths.Where(Directory.Exists));
        List<string> unused =
        [
            .. ListObstacles(paths, recordings, copies).Select(one => $"{one}. {WalDirectory.FetchAdvice}"),
        ];
        recordings = Array.FindAll(recordings, one => one.Files.Obstacle is null);
        // One directory may have a plain repository beside an encrypted one.
        if (unused is [var first, ..] && (paths.Length > 1 || copies.Count + recordings.Length == 0))
            throw new RecoveryException($"--from: {first}");
        string[] doubts = [.. ListDoubts()];
        unused.AddRange(doubts);
        List<string> proofs = [];
        ExportedCopy[] exports = [.. copies];
        foreach (var recording in recordings)
        {
            foreach (var decoded in await DecodeAsync(recording, exports, unused, proofs))
            {
                if (copies is [] || decoded.HasCommits)
                    copies.Add(decoded);
            }
            if (call.GetValue(RecoverOptions.DryRun) && RecoverOptions.HasFrom(call))
                await ListTargetsAsync(recording);
        }
        if (_archive?.Failure is { } failure)
            throw new RecoveryException(failure);
        var isBeforeRestore = RestoreTargets is [_, ..] && !_hasUndecodedBranch;
        if (copies is [] && !isBeforeRestore)
        {
            var finding =
                recordings is [] ? "has no transactions to merge and no saved WAL"
                : unused is [] ? "has no rows to merge"
                : "could not be merged";
            string[] reasons =
            [
                .. paths.SelectMany(ExportedCopy.ReadGaps),
                .. paths.SelectMany(ExportedCopy.ReadUnapplied),
                .. unused,
                .. doubts is [] ? proofs : [],
            ];
            throw new RecoveryException($"{name} {finding}. {string.Join(' ', reasons.Distinct())}");
        }
        unused.ForEach(dialog.Warn);
        HasUnusedWal |= unused.Count > 0;
        return recordings is [] || copies is [_] ? copies : [.. copies.OrderBy(copy => copy.IsSecondChoice())];
    }

    /// <summary>Returns why the fetched files may not be all of the lost WAL.</summary>
    IEnumerable<string> ListDoubts()
    {
        if (_archive?.Doubt is { } doubt)
            yield return $"The WAL may not really end where --restore-command has found no file. {doubt}";
        foreach (var branch in _archive?.LongBranches ?? [])
            yield return DescribeRefusal(branch, new WalDirectory(_archive!.Files));
    }

    /// <summary>
    /// Returns why some of the archives cannot be read. Beside readable data, other files are no sign of one.
    /// </summary>
    static IEnumerable<string> ListObstacles(string[] paths, WalDirectory[] recordings, List<ExportedCopy> copies)
    {
        string[] used =
        [
            .. recordings.SelectMany(one => one.Files.Directories),
            .. copies.Select(one => one.Directory),
        ];
        var unknown =
            from path in paths.Where(Directory.Exists)
            let root = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path))
            where !used.Any(one => $"{one}/".StartsWith($"{root}/", StringComparison.Ordinal))
            select WalFiles.DescribeUnknownFiles(FileTree.Find(path, "*"));
        return recordings.Select(one => one.Files.Obstacle).Concat(unknown).OfType<string>();
    }

    /// <summary>Returns a copy for each timeline with lost rows.</summary>
    /// <param name="exports">The saved exports beside the WAL.</param>
    /// <param name="reasons">Gets a sentence for WAL that gives no export, but may have lost rows.</param>
    /// <param name="proofs">Gets a sentence if the primary is proven to have all of its commits.</param>
    async Task<List<ExportedCopy>> DecodeAsync(
        WalDirectory recording,
        ExportedCopy[] exports,
        List<string> reasons,
        List<string> proofs
    )
    {
        List<ExportedCopy> copies = [];
        try
        {
            var timelines = await dialog.WaitAsync(
                "Decoding the saved WAL",
                () =>
                    new WalDirectory(recording.Files)
                    {
                        Progress = dialog.Progress.Reach,
                        Archive = _archive,
                    }.ExportAsync(
                        primary.Settings,
                        () => Path.Combine(scratch.Create(), "decoded"),
                        call.Time,
                        call.Cancellation
                    )
            );
            foreach (var decoded in timelines.Where(one => !one.IsEmpty))
            {
                if (decoded.Path is { } target && CopyCatalog.FindExports(target) is [var export])
                {
                    var copy = export.AsDecodedFrom(recording.Files.Directories, decoded.Timeline);
                    // This precedes the choice of the fullest copy, as a test server can have the lost commits, too.
                    if (decoded.Foreign is { } foreign && !Admit(foreign, copy, exports))
                    {
                        reasons.Add(DescribeRefusal(foreign, recording));
                        continue;
                    }
                    copies.Add(copy);
                    if (decoded.IsLeftByRestore)
                        _restored = copy;
                }
                else
                {
                    reasons.Add(
                        $"Timeline {decoded.Timeline} in {NameOf(recording)} cannot be merged, "
                            + $"but may have lost rows. {string.Join(' ', decoded.Gaps)}"
                    );
                    _hasUndecodedBranch |= decoded is { Path: not null, Foreign: null };
                }
            }
            if (timelines.TrueForAll(one => one.IsEmpty))
                proofs.Add($"No lost rows are in {NameOf(recording)}: {primary.Name} has all commits in these files.");
        }
        catch (Exception fault) when (RecoverCommand.IsExpected(fault) && !call.Cancellation.IsCancellationRequested)
        {
            reasons.Add($"The WAL in {NameOf(recording)} cannot be decoded: {fault.Message}");
        }
        return copies;
    }

    /// <summary>Checks whether --side names a foreign branch, or it is known to be that of a member.</summary>
    bool Admit(ForeignBranch branch, ExportedCopy copy, ExportedCopy[] exports)
    {
        if (call.GetValue(RecoverOptions.Side) != copy.Branch)
            return !RecoverOptions.HasFrom(call) || (copy.HasCommits && exports.Any(one => one.Covers(copy)));
        dialog.Warn($"timeline {branch.Timeline} is used because --side names it. {branch.DescribeOrigin()}");
        return true;
    }

    string DescribeRefusal(ForeignBranch branch, WalDirectory source) =>
        $"Timeline {branch.Timeline} in {NameOf(source)} is not used, because {primary.Name} has not left it. "
        + $"It may be that of another server, such as a restore test. {branch.DescribeOrigin()} "
        + $"If its transactions belong on {primary.Name}, use "
        + AsOptions(source.Files.Directories, ExportedCopy.NameBranch(branch.Timeline));
}
