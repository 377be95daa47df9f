using Primacy.Recovery;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Finds the scripts of the lost side, and decodes saved WAL if there are none.</summary>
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
        if (ExportedCopy.FindAll(path) is not [_, ..] all)
            return await DecodeAsync(path, name);
        var side = call.GetValue(RecoverOptions.Side);
        var copies = all.Where(copy => side is null || copy.Side == side).ToList();
        if (copies.Exists(copy => copy.Staleness is null))
            copies.RemoveAll(copy => copy.Staleness is not null);
        if (copies.Count > 1)
            copies = await ExceptOwnBranchAsync(copies);
        if (copies is [var only])
            return only;
        var choices = all.Select(copy =>
            $"--from {ConsoleOutput.ShellQuoted(copy.Directory)} " + $"--side {ConsoleOutput.ShellQuoted(copy.Side)}"
        );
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

    async Task<ExportedCopy> DecodeAsync(string path, string name)
    {
        List<string> reasons = [.. ExportedCopy.ReadGaps(path), .. ExportedCopy.ReadUnapplied(path)];
        var decoded = scratch.Create();
        var recordings = WalDirectory.FindAll(path);
        foreach (var (number, recording) in recordings.Index())
        {
            var target = Path.Combine(decoded, $"{number}");
            var export = await dialog.WaitAsync(
                "Decoding the saved WAL",
                () => recording.ExportAsync(primary.Settings, target, call.Time, call.Cancellation)
            );
            reasons.AddRange(export.Gaps);
        }
        var lacking = recordings is [] ? "no merge script and no saved WAL" : "no rows to merge";
        return ExportedCopy.FindAll(decoded) switch
        {
            [] => throw new RecoveryException($"{name} has {lacking}. {string.Join(' ', reasons.Distinct())}"),
            [var only] => only,
            _ => throw new RecoveryException(
                $"{name} has the WAL of several branches. Name one with --from: "
                    + string.Join(", ", recordings.Select(one => one.Path))
            ),
        };
    }
}
