using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Primacy.Analysis;
using Primacy.Recovery;

namespace Primacy.Cli.Recover;

/// <summary>The questions of a recovery, and its progress, warnings and errors.</summary>
internal sealed class RecoveryDialog(CommandCall call)
{
    static readonly TimeSpan FirstProgress = TimeSpan.FromSeconds(2);
    static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    readonly TextWriter _error = TextWriter.Synchronized(call.Error);
    readonly Prompt _prompt = new(call);
    readonly HashSet<string> _warnings = [];

    public bool MayAsk =>
        call.Services.ReadLine is not null
        && !call.GetValue(RecoverOptions.Yes)
        && call.GetValue(SharedOptions.OutputWithCsv) == "text";

    /// <summary>Returns the chosen decision; null to leave the question open. Enter alone accepts no guess.</summary>
    public async Task<string?> AskAsync(MergeQuestion question, int later)
    {
        var screen = call.Screen;
        new QuestionOutput(call).WriteQuestion(question, later);
        if (question.Items is not [])
            return await AskItemsAsync(question);
        foreach (var choice in question.Choices)
            screen.Paragraph(choice.Label, $"  {choice.Number}) ");
        var numbers = string.Join('/', question.Choices.Select(choice => choice.Number));
        screen.Paragraph(
            $"Skip: hold back {HumanReadable.Count(question.Transactions, "transaction")} for now.",
            "  s) "
        );
        while (true)
        {
            var answer = await _prompt.AskAsync($"Your answer, for all such rows [{numbers}/s]:");
            if (IsQuit(answer))
                throw Stopped();
            if (answer.ToLowerInvariant() is "s" or "skip")
                return null;
            if (
                int.TryParse(answer.TrimEnd(')', '.'), CultureInfo.InvariantCulture, out var number)
                && question.Choices.FirstOrDefault(one => one.Number == number) is { } choice
            )
                return choice.Line;
            if (IsReference(answer))
                return answer;
            screen.Line("Type the number of an answer, s to skip, or q to quit.");
            if (IsReference(question.Subject))
                screen.Line("For a table that is not listed, type: reference TABLE.COLUMN PARENT.KEY");
        }

        static bool IsReference(string text) => text.StartsWith("reference ", StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Returns the decisions for all items: those that the answer does not name are other work.</summary>
    async Task<string?> AskItemsAsync(MergeQuestion question)
    {
        HashSet<long> numbers = [.. question.Items.Select((_, index) => index + 1L)];
        call.Screen.Paragraph(
            $"The same work stays out for good, and the rest counts as other work. "
                + $"If you skip this question, {QuestionOutput.DescribeDefault(question)}."
        );
        while (true)
        {
            var show = question.IsAboutPairs ? "/show" : "";
            var answer = (
                await _prompt.AskAsync($"Which are the same work? [all/none/1,3-5{show}/skip]")
            )?.ToLowerInvariant();
            if (IsQuit(answer))
                throw Stopped();
            if (answer is "s" or "skip")
                return null;
            var choice = TransactionChoice.Parse(answer is "all" ? $"1-{numbers.Count}" : answer);
            if (choice?.FindUnknown(numbers) is [])
            {
                HashSet<long> same = [.. choice.Select(numbers).Transactions];
                var lines = question.Items.Select((item, index) => same.Contains(index + 1) ? item.Same : item.Other);
                return string.Join('\n', lines.Distinct());
            }
            if (answer is "show")
                new QuestionOutput(call).WriteItems(question, hasRows: true);
            else
                call.Screen.Paragraph(
                    "Type all, none, or numbers of the list. For a file to review, type q, and add --output draft."
                );
        }
    }

    /// <summary>Asks for the transactions of a restore that stay out. Enter accepts the proposal, if any.</summary>
    public async Task<TransactionChoice> AskSkippedAsync(string proposal, IReadOnlySet<long> ids)
    {
        while (true)
        {
            var answer = await _prompt.AskAsync(
                $"Which transactions stay out?{(proposal is "" ? "" : $" [{proposal}]")}"
            );
            if (IsQuit(answer))
                throw Stopped();
            var text = answer is "" ? proposal : answer;
            var choice = text is "" ? null : TransactionChoice.Parse(text);
            if (choice?.FindUnknown(ids) is [])
                return choice;
            call.Screen.Line("Type IDs of the list, such as 740,745-748, or none to apply all, or q to quit.");
        }
    }

    static bool IsQuit([NotNullWhen(false)] string? answer) => answer?.ToLowerInvariant() is null or "q" or "quit";

    static OperationCanceledException Stopped() => new("stopped at a question; earlier answers are kept");

    /// <param name="show">Prints the rows; null if there are none to show.</param>
    public async Task<bool> ConfirmAsync(string question, Action? show = null)
    {
        if (call.GetValue(RecoverOptions.Yes))
            return true;
        if (!MayAsk)
        {
            ReportError("a confirmation is required: add --yes, or use a terminal (with kubectl: exec -it)");
            return false;
        }
        while (true)
        {
            var answer = await _prompt.AskAsync(
                $"{ConsoleOutput.Sanitize(question)} [y/N{(show is null ? "" : "/show")}]"
            );
            switch (answer?.ToLowerInvariant())
            {
                case "y" or "yes":
                    return true;
                case null or "" or "n" or "no" or "q" or "quit":
                    return false;
                case "s" or "show":
                    show?.Invoke();
                    break;
            }
        }
    }

    /// <summary>Runs a step, and prints its name and duration while it takes long.</summary>
    public async Task<T> WaitAsync<T>(string step, Func<Task<T>> run)
    {
        var started = call.Time.GetTimestamp();
        await using var timer = call.Time.CreateTimer(
            _ =>
                _error.WriteLine(
                    $"{ConsoleOutput.Sanitize(step)} … {call.Time.GetElapsedTime(started).TotalSeconds:0} s"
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
            ReportError("--answers lists the kept answers, and --forget TABLE.COLUMN removes one");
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
