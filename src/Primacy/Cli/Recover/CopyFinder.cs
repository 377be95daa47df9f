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
    public async Task<SavedCopy> FetchAsync(RecoveryService service, LossReport loss)
    {
        var directory = await dialog.WaitAsync(
            "Fetching the saved copy",
            () => service.DownloadAsync(loss, scratch.Create())
        );
        return await SelectAsync(directory, "the saved copy");
    }

    public Task<SavedCopy> FindAsync(string path) =>
        Path.Exists(path)
            ? SelectAsync(path, $"'{path}'")
            : throw new RecoveryException($"--from: '{path}' does not exist");

    async Task<SavedCopy> SelectAsync(string path, string name)
    {
        var all = SavedCopy.FindAll(path) is [_, ..] exported
            ? exported
            : throw new RecoveryException($"{name} has no merge script");
        var side = call.GetValue(RecoverOptions.Side);
        var copies = all.Where(copy => side is null || copy.Side == side).ToList();
        if (copies.Count > 1)
            copies = await ExceptOwnBranchAsync(copies);
        if (copies is [var only])
            return only;
        var choices = all.Select(copy =>
            $"--from {ConsoleOutput.ShellQuoted(copy.Directory)} --side {ConsoleOutput.ShellQuoted(copy.Side)}"
        );
        throw new RecoveryException(
            $"choose the member whose transactions {primary.Name} lacks: {string.Join(", or ", choices)}"
        );
    }

    /// <summary>The export of a split has both sides. The primary recognises its own.</summary>
    async Task<List<SavedCopy>> ExceptOwnBranchAsync(List<SavedCopy> copies)
    {
        List<SavedCopy> others = [];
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
}
