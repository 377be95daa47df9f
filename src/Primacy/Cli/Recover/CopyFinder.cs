using Primacy.Losses.Copies;
using Primacy.Recovery;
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
    /// <summary>The newest timeline among those that the primary's restore has left; null if there is none.</summary>
    ExportedCopy? _restored;

    /// <summary>True if a timeline that the primary has left gives no script.</summary>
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
    public async Task<ExportedCopy[]> FindAsync(string[] paths)
    {
        if (Array.Find(paths, path => !Path.Exists(path)) is { } missing)
        {
            var cause = $"'{missing}' does not exist";
            throw FetchCommands.IsRemote(missing)
                ? await RefuseArchiveAsync(missing, $"{cause} on this host, and Primacy reads no remote repository")
                : new RecoveryException($"--from: {cause}");
        }
        return await SelectAsync(paths, $"'{string.Join("' with '", paths)}'");
    }

    /// <summary>Prints the commands that fetch the needed files, and returns the error.</summary>
    async Task<RecoveryException> RefuseArchiveAsync(string archive, string cause)
    {
        var isForMerge = !call.GetValue(RecoverOptions.DryRun);
        new ConsoleOutput(call.Error).Commands(
            "Fetch the WAL with your backup tool, as the user who runs it:",
            await FetchCommands.ListAsync(archive, isForMerge, primary.Settings, call.Time, call.Cancellation)
        );
        return new($"--from: {cause}. Run the commands above, and name the directory wal in its place.");
    }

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
            dialog.Warn($"{directory.Name} was not searched for destructive transactions: {fault.Message}");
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
                () => runner.DryRunAsync(copy.ReadScripts()[0], new())
            );
            if (result.IsOwnBranch)
                new RecoveryOutput(call).WriteSentence($"{primary.Name} already has the transactions of {copy.Side}.");
            else
                others.Add(copy);
        }
        return others;
    }

    static string Describe(ExportedCopy copy) =>
        copy.Wal is { } wal
            ? $"--from {string.Join(" --from ", wal.Select(ConsoleOutput.ShellQuoted))} --side {copy.Branch}"
            : $"--from {ConsoleOutput.ShellQuoted(copy.Directory)} --side {ConsoleOutput.ShellQuoted(copy.Side)}";

    /// <summary>
    /// The first of equal copies is used. That is an export, unless only the WAL separates its transactions.
    /// </summary>
    async Task<List<ExportedCopy>> ListCopiesAsync(string[] paths, string name)
    {
        var copies = paths.SelectMany(path => CopyCatalog.FindExports(path)).ToList();
        var recordings = WalDirectory.FindAll(paths.Where(Directory.Exists));
        var encrypted = Array.FindAll(recordings, one => one.Files.IsEncrypted);
        recordings = [.. recordings.Except(encrypted)];
        List<string> unused = [.. encrypted.Select(one => $"the files in {one.Name} are encrypted")];
        if (encrypted is [var first, ..])
        {
            var refusal = await RefuseArchiveAsync(first.Name, unused[0]);
            // One directory may have a plain repository beside an encrypted one.
            if (paths.Length > 1 || copies.Count + recordings.Length == 0)
                throw refusal;
        }
        List<string> proofs = [];
        foreach (var recording in recordings)
        {
            foreach (var decoded in await DecodeAsync(recording, unused, proofs))
            {
                if (copies is [] || decoded.HasCommits)
                    copies.Add(decoded);
            }
            if (call.GetValue(RecoverOptions.DryRun) && RecoverOptions.HasFrom(call))
                await ListTargetsAsync(recording);
        }
        var isBeforeRestore = RestoreTargets is [_, ..] && !_hasUndecodedBranch;
        if (copies is [] && !isBeforeRestore)
        {
            var finding =
                recordings is [] ? "has no merge script and no saved WAL"
                : unused is [] ? "has no rows to merge"
                : "could not be merged";
            string[] reasons =
            [
                .. paths.SelectMany(ExportedCopy.ReadGaps),
                .. paths.SelectMany(ExportedCopy.ReadUnapplied),
                .. unused,
                .. proofs,
            ];
            throw new RecoveryException($"{name} {finding}. {string.Join(' ', reasons.Distinct())}");
        }
        unused.ForEach(dialog.Warn);
        HasUnusedWal |= unused.Count > 0;
        return recordings is [] || copies is [_] ? copies : [.. copies.OrderBy(copy => copy.IsSecondChoice())];
    }

    /// <summary>Returns a copy for each timeline with lost rows.</summary>
    /// <param name="reasons">Gets a sentence for WAL that gives no script, but may have lost rows.</param>
    /// <param name="proofs">Gets a sentence if the primary is proven to have all of its commits.</param>
    async Task<List<ExportedCopy>> DecodeAsync(WalDirectory recording, List<string> reasons, List<string> proofs)
    {
        List<ExportedCopy> copies = [];
        try
        {
            var timelines = await dialog.WaitAsync(
                "Decoding the saved WAL",
                () =>
                    new WalDirectory(recording.Files) { Progress = dialog.Progress.Reach }.ExportAsync(
                        primary.Settings,
                        () => Path.Combine(scratch.Create(), "decoded"),
                        call.Time,
                        call.Cancellation
                    )
            );
            foreach (var decoded in timelines.Where(one => !one.IsEmpty))
            {
                if (decoded.Path is { } target && CopyCatalog.FindExports(target) is [var copy])
                {
                    copies.Add(copy.AsDecodedFrom(recording.Files.Directories, decoded.Timeline));
                    if (decoded.IsLeftByRestore)
                        _restored = copies[^1];
                }
                else
                    reasons.Add(
                        $"Timeline {decoded.Timeline} in {recording.Name} cannot be merged, "
                            + $"but may have lost rows. {string.Join(' ', decoded.Gaps)}"
                    );
            }
            _hasUndecodedBranch |= timelines.Count(one => one is { IsEmpty: false, Path: not null }) > copies.Count;
            if (timelines.TrueForAll(one => one.IsEmpty))
                proofs.Add($"No lost rows are in {recording.Name}: {primary.Name} has all commits in these files.");
        }
        catch (Exception fault) when (RecoverCommand.IsExpected(fault) && !call.Cancellation.IsCancellationRequested)
        {
            reasons.Add($"The WAL in {recording.Name} cannot be decoded: {fault.Message}");
        }
        return copies;
    }
}
