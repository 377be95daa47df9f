using Primacy.Archive;
using Primacy.Configuration;
using Primacy.Files;
using Primacy.Merge;
using Primacy.Merge.Decisions;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Connects the options --decisions, --answers and --forget to the keeper of the decisions.</summary>
internal sealed class DecisionOptions(CommandCall call)
{
    string? File => RecoverOptions.ReadsInput(call) ? "standard input" : call.GetValue(RecoverOptions.Decisions);

    public DecisionKeeper CreateKeeper(RecoveryService service) =>
        new(service.ReadAnswersAsync, service.WriteAnswersAsync, File, Warn);

    /// <summary>Keeps them in the home directory, also for root: the service could not read root's files.</summary>
    public DecisionKeeper CreateKeeper(PrimaryLogin primary)
    {
        // An undo may have nothing to keep, and then needs no home directory.
        DecisionStore Open() => new(DefaultStateDirectory.Of(call.Services.Environment with { IsRoot = false }));
        return new(
            () => Task.FromResult(Open().Read(primary.System)),
            answers =>
            {
                Open().Write(primary.System, answers);
                return Task.CompletedTask;
            },
            File,
            Warn
        );
    }

    /// <summary>Returns the content of the given file; null if there is none.</summary>
    public async Task<DecisionText?> ReadAsync() => File is null ? null : await ReadFileAsync(File);

    /// <summary>Changes the kept decisions as the command line requests, and prints them.</summary>
    /// <param name="given">The result of <see cref="ReadAsync"/>.</param>
    /// <param name="runner">Checks the names in a given file; null if there is no login on the primary.</param>
    public async Task EditAsync(DecisionKeeper keeper, DecisionText? given, MergeRunner? runner)
    {
        var forgotten = call.GetValue(RecoverOptions.Forget);
        var kept = await keeper.EditAsync(given, forgotten, runner);
        if (forgotten is not null || File is not null)
            call.Report("the decisions are changed for later merges. Rows that are already merged stay as they are.");
        else if (kept.Text.Length == 0)
            call.Report("no decisions are kept");
        call.Show(
            kept,
            ApiJson.Readable.DecisionText,
            (screen, answers) => Array.ForEach(answers.Text.TrimEnd().Split('\n'), screen.WholeLine)
        );
    }

    void Warn(string text) => call.Report(ConsoleOutput.Sanitize($"warning: {text}"));

    async Task<DecisionText> ReadFileAsync(string path)
    {
        try
        {
            return RecoverOptions.ReadsInput(call)
                ? await ReadInputAsync()
                : new(MergeStatements.DecodeDecisions(InputFile.ReadAllBytes(path, DecisionRoutes.AnswersBytesMax)));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new RecoveryException($"--decisions: cannot read '{path}': {fault.Message}", fault);
        }
    }

    /// <summary>Unlike an empty file, an empty input is a mistake, and must not replace the kept decisions.</summary>
    async Task<DecisionText> ReadInputAsync()
    {
        const string Remedy = "Add '< FILE' to the command. With kubectl, use 'exec -i', without -t.";
        if (call.Services.ReadLine is not null)
            throw new RecoveryException($"--decisions -: standard input is a terminal. {Remedy}");
        // Reading a pipe cannot be cancelled, so it has a thread of its own.
        var content = await Task.Run(
                () => InputFile.ReadAllBytes(Console.OpenStandardInput(), DecisionRoutes.AnswersBytesMax),
                call.Cancellation
            )
            .WaitAsync(call.Cancellation);
        var text = MergeStatements.DecodeDecisions(content);
        return string.IsNullOrWhiteSpace(text)
            ? throw new RecoveryException($"--decisions -: standard input is empty, so nothing was changed. {Remedy}")
            : new(text);
    }
}
