using Primacy.Merge;
using Primacy.Merge.Decisions;

namespace Primacy.Cli.Recover;

/// <summary>The confirmations of a recovery, and its progress, warnings and errors.</summary>
internal sealed class RecoveryDialog(CommandCall call)
{
    static readonly TimeSpan FirstProgress = TimeSpan.FromSeconds(2);
    static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    readonly TextWriter _error = TextWriter.Synchronized(call.Error);
    readonly Prompt _prompt = new(call);
    readonly HashSet<string> _warnings = [];

    public StepProgress Progress { get; } = new(call.Time);

    public bool MayAsk => IsAttended && call.GetValue(SharedOptions.OutputWithCsv) == "text";

    /// <summary>This question goes to standard error, so it also works while the output is a file.</summary>
    public bool MayAskPassword =>
        MayAsk || (IsAttended && RecoverOptions.WritesFile(call) && Prompt.HasTerminalToItself());

    bool IsAttended => call.Services.ReadLine is not null && !call.GetValue(RecoverOptions.Yes);

    /// <summary>Asks for the transactions of a restore that stay out. Enter accepts the proposal, if any.</summary>
    public async Task<TransactionChoice> AskSkippedAsync(string proposal, IReadOnlySet<long> ids)
    {
        while (true)
        {
            var answer = await _prompt.AskAsync(
                $"Which transactions should be skipped?{(proposal is "" ? "" : $" [{proposal}]")}"
            );
            var text = RequireAnswer(answer) is not "" and var typed ? typed : proposal;
            var choice = text is "" ? null : TransactionChoice.Parse(text);
            if (choice?.FindUnknown(ids) is [])
                return choice;
            call.Screen.Line("Type IDs of the list, such as 740,745-748, or none to apply all, or q to quit.");
        }
    }

    /// <exception cref="OperationCanceledException">The operator has quit.</exception>
    public static string RequireAnswer(string? answer) =>
        answer is null || answer.ToLowerInvariant() is "q" or "quit"
            ? throw new OperationCanceledException("stopped at a question; the decisions of this run are not kept")
            : answer;

    public async Task<bool> ConfirmAsync(string question) => await ChooseAsync(question, []) is "y";

    /// <summary>Returns y, n, or one of the other words, for which the first letter is enough.</summary>
    public async Task<string> ChooseAsync(string question, string[] others)
    {
        if (call.GetValue(RecoverOptions.Yes))
            return "y";
        if (!MayAsk)
        {
            ReportError(
                RecoverOptions.ReadsInput(call)
                    ? "a confirmation is required, but standard input has the decisions: "
                        + "add --yes to apply them, or --dry-run to preview them"
                    : "a confirmation is required: add --yes, or use a terminal (with kubectl: exec -it)"
            );
            return "n";
        }
        var prompt = $"{ConsoleOutput.Sanitize(question)} [{string.Join('/', ["y", "N", .. others])}]";
        while (true)
        {
            var answer = (await _prompt.AskAsync(prompt))?.ToLowerInvariant();
            var word = answer switch
            {
                "y" or "yes" => "y",
                null or "" or "n" or "no" or "q" or "quit" => "n",
                _ => Array.Find(others, other => other.StartsWith(answer, StringComparison.Ordinal)),
            };
            if (word is not null)
                return word;
        }
    }

    /// <summary>Runs a step, and prints its name, duration and estimated rest while it takes long.</summary>
    public Task<T> WaitAsync<T>(string step, Func<Task<T>> run) => WaitAsync(() => step, run);

    /// <param name="describe">Returns the name of the step, with its state. Another thread calls it.</param>
    public async Task<T> WaitAsync<T>(Func<string> describe, Func<Task<T>> run)
    {
        var started = call.Time.GetTimestamp();
        Progress.Start();
        await using var timer = call.Time.CreateTimer(
            _ =>
                _error.WriteLine(
                    $"{ConsoleOutput.Sanitize(describe())} … {call.Time.GetElapsedTime(started).TotalSeconds:0} s"
                        + (Progress.Rest is { } rest ? $", about {Math.Ceiling(rest.TotalSeconds):0} s left" : "")
                ),
            null,
            FirstProgress,
            ProgressInterval
        );
        return await run();
    }

    /// <summary>Runs a step in a database, and prints its error.</summary>
    public async Task<MergeResult> RunAsync(string step, Func<Task<MergeResult>> run)
    {
        var result = await WaitAsync(step, run);
        if (result.Error is not { } error)
            return result;
        ReportError($"database {result.Database}: {error}");
        if (result.HasInvalidDecision && call.GetValue(RecoverOptions.Decisions) is null)
            ReportError("--answers lists the kept decisions, and --forget TABLE.COLUMN removes one");
        return result;
    }

    /// <summary>Prints a warning once, although each dry run repeats it.</summary>
    public void Warn(string message)
    {
        if (_warnings.Add(message))
            ReportError($"warning: {message}");
    }

    public void ReportError(string message) => _error.WriteLine($"primacy: {ConsoleOutput.Sanitize(message)}");
}
