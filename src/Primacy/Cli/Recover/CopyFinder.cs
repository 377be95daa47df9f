using Primacy.Recovery;
using Primacy.Rows.Decoding;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Finds the fullest copy of the lost side among exports and saved WAL.</summary>
internal sealed class CopyFinder(
    CommandCall call,
    RecoveryDialog dialog,
    PrimaryLogin primary,
    MergeRunner runner,
    ScratchDirectory scratch
)
{
    public async Task<ExportedCopy> FetchAsync(RecoveryService service, LossReport loss)
    {
        var directory = await dialog.WaitAsync(
            "Fetching the saved copy",
            () => service.DownloadAsync(loss, scratch.Create())
        );
        return await SelectAsync(directory, "the saved copy");
    }

    public Task<ExportedCopy> FindAsync(string path) =>
        Path.Exists(path)
            ? SelectAsync(path, $"'{path}'")
            : throw new RecoveryException($"--from: '{path}' does not exist");

    async Task<ExportedCopy> SelectAsync(string path, string name)
    {
        var all = await ListCopiesAsync(path, name);
        var side = call.GetValue(RecoverOptions.Side);
        var copies = all.Where(one => side is null || one.Member == side).Select(one => one.Copy).ToList();
        if (copies.Exists(copy => copy.Staleness is null))
            copies.RemoveAll(copy => copy.Staleness is not null);
        if (copies.Count > 1)
            copies = await ExceptOwnBranchAsync(copies);
        if (copies is [var only])
            return only;
        var choices = all.Select(one => Describe(one.Copy));
        throw new RecoveryException(
            $"choose the member whose transactions {primary.Name} lacks: {string.Join(", or ", choices)}"
        );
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
            ? $"--from {ConsoleOutput.ShellQuoted(wal)}"
            : $"--from {ConsoleOutput.ShellQuoted(copy.Directory)} --side {ConsoleOutput.ShellQuoted(copy.Side)}";

    async Task<List<Candidate>> ListCopiesAsync(string path, string name)
    {
        var copies = ExportedCopy.FindAll(path).Select(copy => new Candidate(copy, copy.Side)).ToList();
        var recordings = File.Exists(path) ? [] : WalDirectory.FindAll(path);
        List<string> unused = [];
        foreach (var recording in recordings)
        {
            if (await DecodeAsync(recording, unused) is { } decoded)
                AddIfFuller(copies, new(decoded, decoded.Side));
        }
        if (copies is [])
        {
            var lacking = recordings is [] ? "no merge script and no saved WAL" : "no rows to merge";
            string[] reasons = [.. ExportedCopy.ReadGaps(path), .. ExportedCopy.ReadUnapplied(path), .. unused];
            throw new RecoveryException($"{name} has {lacking}. {string.Join(' ', reasons.Distinct())}");
        }
        unused.ForEach(dialog.Warn);
        return copies;
    }

    /// <summary>With the same commits an export is better, because WAL alone may lack some values.</summary>
    static void AddIfFuller(List<Candidate> copies, Candidate decoded)
    {
        if (copies.Exists(other => other.HasAllOf(decoded)))
            return;
        var shorter = copies.FindAll(other => other.Commits.Count > 0 && other.Commits.IsSubsetOf(decoded.Commits));
        copies.RemoveAll(shorter.Contains);
        copies.Add(shorter is [var export, ..] ? new(decoded.Copy, export.Member) : decoded);
    }

    /// <summary>Returns null, and adds the reason to a list, if the WAL gives no script.</summary>
    async Task<ExportedCopy?> DecodeAsync(WalDirectory recording, List<string> reasons)
    {
        var target = Path.Combine(scratch.Create(), "decoded");
        try
        {
            var export = await dialog.WaitAsync(
                "Decoding the saved WAL",
                () => recording.ExportAsync(primary.Settings, target, call.Time, call.Cancellation)
            );
            if (Directory.Exists(target) && ExportedCopy.FindAll(target) is [var copy])
                return copy with { Wal = recording.Path };
            reasons.Add($"No lost rows were found in {recording.Path}. {string.Join(' ', export.Gaps)}");
        }
        catch (Exception fault) when (RecoverCommand.IsExpected(fault) && !call.Cancellation.IsCancellationRequested)
        {
            reasons.Add($"The WAL in {recording.Path} cannot be decoded: {fault.Message}");
        }
        return null;
    }

    /// <summary>A copy with the name by which --side selects it. A copy of pg_wal does not name its member.</summary>
    sealed class Candidate(ExportedCopy copy, string member)
    {
        public ExportedCopy Copy => copy;

        public string Member => member;

        public HashSet<string> Commits => field ??= copy.ReadCommits();

        /// <summary>An export that has lacked room lists transactions without their rows.</summary>
        public bool HasAllOf(Candidate other) =>
            RecordedBranch.HasLackedRoom(copy.Directory)
                ? Commits.IsProperSupersetOf(other.Commits)
                : Commits.IsSupersetOf(other.Commits);
    }
}
