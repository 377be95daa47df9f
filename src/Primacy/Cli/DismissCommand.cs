using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Analysis;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy dismiss</c> accepts a loss of commits, or takes that back.</summary>
internal static class DismissCommand
{
    static readonly Argument<string> Loss = new("LOSS")
    {
        Description = "The name of a cluster with one such loss, or the key of a loss.",
    };

    static readonly Option<string?> Comment = new("--comment", "-m")
    {
        Description = "Describe why the commits are not merged. Required without --undo.",
        HelpName = "TEXT",
    };

    static readonly Option<long?> Transactions = new("--transactions")
    {
        Description =
            "Accept at most this many missing transactions. Without a terminal, this is required if the loss has "
            + "grown since its first notification.",
        HelpName = "COUNT",
    };

    static readonly Option<bool> Undo = new("--undo")
    {
        Description = "Open a dismissed loss again, while its commits are still saved.",
    };

    const string Examples = """
        primacy dismiss orders --comment 'the clients have sent their orders again'
            Resolve the incident about the lost commits of orders. Saved copies are not deleted.
        primacy dismiss orders --undo
            Take that back, so that 'primacy recover orders' merges the rows.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("dismiss", "Accept a loss of commits.", Examples)
        {
            Arguments = { Loss },
            Options = { Comment, Transactions, Undo, ServiceConnection.Options, SharedOptions.Output },
            Validators = { Validate },
            Action = new CommandAction(call => call.GetValue(Undo) ? UndoAsync(call) : DismissAsync(call), services),
        };

    /// <summary>Returns how to get back the rows of a dismissed loss, as sentences that end with the command.</summary>
    public static string AdviseUndo(LossReport dismissed) =>
        $"A copy of its commits exists. To open the loss again: primacy dismiss {dismissed.Key} --undo";

    static void Validate(CommandResult result)
    {
        if (!result.GetValue(Undo) && result.GetResult(Comment) is null)
            result.AddError("--comment TEXT is required: describe why the commits are not merged");
        else if (result.GetValue(Undo) && result.GetResult(Transactions) is not null)
            result.AddError("--transactions cannot be combined with --undo");
    }

    static async Task<int> DismissAsync(CommandCall call)
    {
        if (await FindAsync(call, "/api/v1/losses", "open loss") is not { } loss)
            return ExitCodes.Failed;
        if ((call.GetValue(Transactions) ?? await ConfirmAsync(call, loss)) is not { } accepted)
            return ExitCodes.Failed;
        var body = new DismissalBody(loss.Key, call.GetValue(Comment) ?? "", accepted);
        return await call.Api.ShowAsync(
            ServiceRequest.Send(HttpMethod.Post, "/api/v1/dismissals", body, ApiJson.Compact.DismissalBody),
            ApiJson.Readable.LossReport,
            (screen, dismissed) =>
            {
                screen.Sentences(dismissed.State.Headline);
                if (dismissed.ToConfirm is > 0 and var count)
                    screen.Line($"Accepted the loss of {HumanReadable.Count(count, "transaction")}.");
                if (dismissed is { Merged: false } && (dismissed.ExportPath ?? dismissed.RecordingPath) is not null)
                    screen.Sentences(AdviseUndo(dismissed));
            }
        );
    }

    /// <summary>Returns the number of transactions that the operator accepts; null after printing a refusal.</summary>
    static async Task<long?> ConfirmAsync(CommandCall call, LossReport loss)
    {
        if (loss.ToConfirm is not { } count)
            return 0;
        var (prompt, state) = (new Prompt(call), $"{loss.State.Headline} {loss.State.Detail}".Trim());
        if (!prompt.MayAsk && loss.Grown is false)
            return count;
        if (!prompt.MayAsk)
        {
            call.Report(
                ConsoleOutput.Sanitize(
                    $"the loss stays open, because it may be larger than in its alert. {state} To accept that, add --transactions {count}, or use a terminal."
                )
            );
            return null;
        }
        call.Screen.Paragraph(state);
        var amount = count > 0 ? HumanReadable.Count(count, "transaction") : "these commits";
        if (await prompt.ConfirmAsync($"Accept the loss of {amount}?"))
            return count;
        call.Report("the loss stays open");
        return null;
    }

    static async Task<int> UndoAsync(CommandCall call)
    {
        if (await FindAsync(call, "/api/v1/dismissals", "dismissed loss with a copy") is not { } loss)
            return ExitCodes.Failed;
        var path = $"/api/v1/incidents/{Uri.EscapeDataString(loss.Key)}/dismissal";
        return await call.Api.ShowAsync(
            ServiceRequest.Delete(path, call.GetValue(Comment)),
            ApiJson.Readable.LossReport,
            (screen, opened) =>
            {
                screen.Paragraph($"The loss is open again. {opened.State.Headline}");
                screen.Next(opened.State.Next, opened.State.Command);
            }
        );
    }

    /// <summary>Returns the one loss of a list that the argument names; null after printing an error.</summary>
    static async Task<LossReport?> FindAsync(CommandCall call, string path, string kind)
    {
        if (await call.Api.GetAsync(path, ApiJson.Compact.IReadOnlyListLossReport) is not { } all)
            return null;
        var name = call.GetRequiredValue(Loss);
        var matches = all.Where(one => one.Cluster == name || one.Key == name).ToArray();
        if (matches is [var loss])
            return loss;
        // Each replica has its own keys, so that of an alert is unknown after a change of the leader.
        var others = all.Where(one => name.StartsWith($"{one.Cluster}/", StringComparison.Ordinal)).ToArray();
        foreach (var match in matches.Union(others))
            call.Report(ConsoleOutput.Sanitize($"{match.Key}: {match.State.Headline}"));
        call.Report(
            others is not [] ? $"no {kind} has the key '{name}'; give one of the keys above"
            : matches is [] ? $"'{name}' has no {kind}; 'primacy incidents' lists the clusters and keys"
            : $"'{name}' has more than one {kind}; give the key of one"
        );
        return null;
    }
}
