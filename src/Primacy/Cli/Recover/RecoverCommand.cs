using System.CommandLine;
using Primacy.Archive;
using Primacy.Cli.Recover.Html;
using Primacy.Configuration;
using Primacy.Merge;
using Primacy.Merge.Decisions;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary><c>primacy recover</c> merges lost transactions into the primary, or takes that back.</summary>
internal sealed class RecoverCommand(
    CommandCall call,
    RecoveryDialog dialog,
    RecoveryService? service,
    WatchOptions? configured,
    DecisionText? given
)
{
    const string Examples = """
        primacy recover orders
            Show which transactions can be applied and which are held back, and ask before the merge.
        primacy recover orders --yes
            Do the same without a terminal.
        primacy recover orders --dry-run --output html > orders.html
            Write a report of all lost rows, in which the application's team answers the open questions.
        primacy recover orders --decisions decisions-orders.txt
            Merge with the decisions that the team has saved from that report.
        primacy recover orders --dry-run --output csv > lost.csv
            Write each lost row with its fate to a file for a spreadsheet, also after the merge.
        primacy recover orders --undo
            Undo the last merge.
        primacy recover --from lost --primary 'host=db2 user=postgres' --yes
            Apply an export or saved WAL, without a service and without questions.
        primacy recover --restore-command 'wal-g wal-fetch %f %p' --primary 'host=db1 user=postgres'
            After a point-in-time restore, apply the work that followed the mistake, from the WAL archive.
        kubectl exec -it primacy-0 -- /app/primacy recover shop.orders
            On Kubernetes, use the login that Primacy has discovered.
        """;

    static readonly HelpSection Login = new(
        "Login",
        """
        A merge needs a superuser. PGUSER, PGPASSWORD, ~/.pgpass and so on work as with psql. If they name
        no user, your own name is tried, and then postgres. A terminal asks for a missing password.
        The login verifies the server at least as strictly as the settings of CLUSTER do.
        """
    );

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  all known transactions are applied, skipped or undone; with --dry-run, they would be
        1  a step failed, the merge was not confirmed, or the command line is invalid
        2  there is nothing to merge or to undo
        3  some transactions are held back, or something else is still missing
        """
    );

    readonly RecoveryOutput _output = new(call);

    PrimaryFinder Primaries => field ??= new(call, dialog, service, configured);

    public static Command Create(CliServices services) =>
        new CliCommand(
            "recover",
            "Get lost rows back: merge saved transactions into the primary.",
            Examples,
            Login,
            Exits
        )
        {
            Arguments = { RecoverOptions.Cluster },
            Options = { RecoverOptions.Everyday, RecoverOptions.Rare },
            FirstRareOption = RecoverOptions.Rare[0],
            Validators = { RecoverOptions.Validate },
            Action = new CommandAction(StartAsync, services),
        };

    static async Task<int> StartAsync(CommandCall call)
    {
        try
        {
            var file = call.GetValue(RecoverOptions.Config) ?? SingleDiscovery.FindChartFile(call.Services.Environment);
            var configured = file is null ? null : call.Load(new() { ConfigFile = file });
            if (file is not null && configured is null)
                return ExitCodes.Failed;
            // Before any connection or question, so that an unreadable or oversized file is refused at once.
            var given = await new DecisionOptions(call).ReadAsync();
            return await new RecoverCommand(
                call,
                new(call),
                await RecoveryService.ConnectAsync(call, hasFile: file is not null),
                configured,
                given
            ).RunAsync();
        }
        catch (Exception fault) when (IsExpected(fault))
        {
            return call.Cancellation.IsCancellationRequested
                ? call.Fail(
                    "interrupted. A database is changed completely or not at all; --dry-run shows what is left.",
                    ExitCodes.Interrupted
                )
                : call.Fail(ConsoleOutput.Sanitize(fault.Message));
        }
    }

    public static bool IsExpected(Exception fault) =>
        fault is RecoveryException or InvalidDataException or BranchStorageException
        || ReplicationErrors.IsExpected(fault);

    async Task<int> RunAsync()
    {
        var isInPod = SingleDiscovery.FindChartFile(call.Services.Environment) is not null;
        using var scratch = new ScratchDirectory(isInPod ? configured?.StateDirectory : null);
        scratch.DeleteAbandoned();
        if (call.GetValue(RecoverOptions.Answers) || call.GetValue(RecoverOptions.Forget) is not null)
            return await EditAnswersAsync();
        if (RecoverOptions.ReadPruneAge(call) is { } age)
        {
            var pruning = new JournalPruning(call, dialog, CreateRunner(await Primaries.FindAsync()));
            return await pruning.RunAsync(age, service is null ? null : await service.ListLossesAsync());
        }
        var report = call.GetValue(RecoverOptions.Undo) ? await UndoAsync() : await RecoverAsync(scratch);
        if (call.IsJson)
            call.Output.WriteLine(report.ToJson());
        if (RecoverOptions.IsCsv(call))
            RecoveryCsv.Write(call.Output, report.Databases);
        if (RecoverOptions.IsHtml(call))
            RecoveryHtml.Write(
                call.Output,
                report with
                {
                    Omissions = await ListOmissionsAsync(report),
                },
                call.GetValue(RecoverOptions.Cluster),
                FurtherCommands.ForReport(call),
                call.Time.GetUtcNow()
            );
        _output.WriteOutcome(report);
        foreach (
            var step in service is null || report.Undo ? [] : await service.ListRemainingAsync(report.Copies is [])
        )
            call.Error.WriteLine(ConsoleOutput.Sanitize(step));
        return report.ExitCode;
    }

    async Task<List<string>> ListOmissionsAsync(RecoveryReport report)
    {
        var omissions = service is null ? [] : await new LossSelection(call, service).DescribeNeighboursAsync(report);
        if (call.GetValue(RecoverOptions.Database) is { } database)
            omissions.Add($"This report covers only the database {database}.");
        return omissions;
    }

    async Task<int> EditAnswersAsync()
    {
        var options = new DecisionOptions(call);
        var primary = service is null ? await Primaries.FindAsync() : null;
        var answers = primary is null ? options.CreateKeeper(service!) : options.CreateKeeper(primary);
        try
        {
            if (answers.File is not null)
                primary ??= await Primaries.FindAsync();
        }
        // The service stores answers without a login on the primary, and scripts rely on that.
        catch (RecoveryException fault)
        {
            dialog.Warn($"the names in {answers.File} are not checked: {fault.Message}");
        }
        await options.EditAsync(answers, given, primary is null ? null : CreateRunner(primary));
        return ExitCodes.Success;
    }

    async Task<RecoveryReport> RecoverAsync(ScratchDirectory scratch)
    {
        if (service is null || RecoverOptions.HasFrom(call))
            return await MergeAsync([], scratch);
        var selection = new LossSelection(call, service);
        if (call.GetValue(RecoverOptions.Loss) is { } key)
            return await MergeAsync([await selection.FindAsync(key)], scratch);
        var wait = new LossWait(call, dialog, service);
        await wait.RunAsync();
        var losses = await service.ListLossesAsync();
        // A later loss may have changed the rows of an earlier one.
        if (losses.Where(one => !one.Merged).OrderBy(one => one.Since).ToArray() is [_, ..] open)
            return await MergeAsync(open, scratch);
        wait.RequireSettled();
        await service.RequireNoUndecidedSplitAsync();
        var report =
            RecoverOptions.ReadListing(call) >= MergeListing.Rows ? await ListMergedAsync(selection, scratch) : null;
        return (report ?? await ReportAsync(null, [])) with { OpenLosses = losses };
    }

    /// <summary>Scripts rely on the exit code for "nothing to merge", so it stays even if this fails.</summary>
    async Task<RecoveryReport?> ListMergedAsync(LossSelection selection, ScratchDirectory scratch)
    {
        try
        {
            var report = await selection.FindLastMergedAsync() is { } last ? await MergeAsync([last], scratch) : null;
            return report is null || RecoverOptions.IsHtml(call)
                ? report
                : report with
                {
                    Copies = [.. report.Copies.Select(copy => copy with { IsSettled = true })],
                };
        }
        catch (RecoveryException fault) when (!RecoverOptions.IsHtml(call))
        {
            dialog.Warn($"the rows of the merged loss are not listed: {fault.Message}");
            return null;
        }
    }

    /// <summary>Merges or lists these losses, or the copy of --from.</summary>
    async Task<RecoveryReport> MergeAsync(LossReport[] losses, ScratchDirectory scratch)
    {
        var primary = await Primaries.FindTargetAsync();
        var answers = CreateKeeper(primary);
        var runner = CreateRunner(primary);
        await answers.LoadAsync(given, await runner.ListDatabasesAsync());
        var finder = new CopyFinder(call, dialog, primary, runner, scratch);
        var saved = losses.Length > 1 ? await ReadCommitsAsync(losses, finder, scratch) : [];
        if (answers.HasTypedTransactions)
            answers.OpenCommits = [.. saved.SelectMany(one => one.Commits)];
        RefuseEarlierStates(saved);
        var merge = new CopyMerge(call, dialog, primary, runner, answers);
        List<CopyReport> copies = [];
        var choice = RecoverOptions.ReadChoice(call);
        if (RecoverOptions.HasFrom(call) && await finder.FindAsync() is [_, ..] found)
            copies.AddRange(await merge.RunAsync(found, choice).ToListAsync());
        LossReport[] chosen =
            choice is not null && losses.Length > 1 ? [FindLoss(choice, saved, losses.Length)] : losses;
        foreach (var loss in losses)
        {
            copies.AddRange(await RecoverLossAsync(loss, finder, merge, chosen.Contains(loss) ? choice : null));
            scratch.Clear();
            if (copies[^1].Declined)
                break;
        }
        if (RecoverOptions.IsDraft(call))
            new QuestionOutput(call).WriteDraft(answers.Current, copies.SelectMany(copy => copy.Databases));
        return await ReportAsync(primary, copies) with
        {
            RestoreTargets = finder.RestoreTargets,
            HasUnusedWal = finder.HasUnusedWal,
        };
    }

    /// <summary>Branches use the same IDs, and a choice for one loss must not release another one's restore.</summary>
    static LossReport FindLoss(TransactionChoice choice, List<SavedCommits> saved, int open)
    {
        LossReport[] matching =
        [
            .. from one in saved
            where choice.FindUnknown(one.Commits.Select(commit => commit.Id).ToHashSet()) is []
            select one.Loss,
        ];
        return matching is [var only]
            ? only
            : throw new RecoveryException(
                $"--skip: {matching.Length} of the {open} open losses have these transactions. Name those of "
                    + "one loss, which --dry-run lists, or select its copy with --from DIR."
            );
    }

    /// <summary>
    /// Suppose that a merge has queued a job, the application has finished it, and a second failover has lost both.
    /// Merging the first loss queues the job again, and the change that finished it may then have to wait. Only a
    /// person can keep the application from acting on that state.
    /// </summary>
    void RefuseEarlierStates(List<SavedCommits> saved)
    {
        HashSet<LostCommit> changed = [.. saved.SelectMany(one => one.ChangedOriginals)];
        if (!saved.Exists(one => changed.Overlaps(one.Commits)))
            return;
        var copies = saved.Select(one => one.Loss.ExportPath ?? one.Loss.RecordingPath ?? one.Loss.Key);
        var message =
            "a failover has lost a merge, and later changes of its rows. Until both losses are merged, those rows "
            + "would be in an earlier state, so a finished job could run again. Stop the application's workers, merge "
            + "each copy with --from, and decide all that is held back before you start them. The copies, in their "
            + $"order: {string.Join(", ", copies)}";
        if (!RecoverOptions.IsDryRun(call))
            throw new RecoveryException(message);
        dialog.Warn(message);
    }

    /// <summary>Returns the commits in the longest copy of each loss that can be fetched.</summary>
    async Task<List<SavedCommits>> ReadCommitsAsync(LossReport[] open, CopyFinder finder, ScratchDirectory scratch)
    {
        List<SavedCommits> all = [];
        foreach (var loss in open)
        {
            try
            {
                var databases = (await finder.FetchAsync(service!, loss))[^1].ReadDatabases();
                LostCommit[] originals = [.. databases.SelectMany(LostCommit.ReadChangedOriginals)];
                all.Add(new(loss, [.. databases.SelectMany(LostCommit.ReadAll)], originals));
            }
            // The recovery of that loss reports the cause.
            catch (Exception fault) when (IsExpected(fault) && !call.Cancellation.IsCancellationRequested) { }
            scratch.Clear();
        }
        return all;
    }

    /// <summary>A failure with one loss does not keep the others from being recovered and reported.</summary>
    async Task<List<CopyReport>> RecoverLossAsync(
        LossReport loss,
        CopyFinder finder,
        CopyMerge merge,
        TransactionChoice? choice
    )
    {
        var isOpen = loss is { Merged: false, Dismissal: null };
        _output.WriteSentence(
            isOpen ? loss.State.Headline : $"The loss {loss.Key} is {(loss.Merged ? "merged" : "dismissed")}."
        );
        List<CopyReport> reports = [];
        try
        {
            var copies = await finder.FetchAsync(service!, loss);
            await foreach (var report in merge.RunAsync(isOpen ? copies : [copies[^1]], choice))
                reports.Add(report with { Loss = loss.Key });
        }
        catch (Exception fault) when (IsExpected(fault) && !call.Cancellation.IsCancellationRequested)
        {
            dialog.ReportError(fault.Message);
            // The error is about one copy. Only the service knows of others, and why it lacks them.
            // After a fault of the local disk, the operator only has to free space and try again.
            if (isOpen && reports is [] && fault is not BranchStorageException)
                _output.WriteSentence($"The loss stays open. {loss.State.Detail}");
            reports.Add(
                new()
                {
                    Loss = loss.Key,
                    Error = fault.Message,
                    Declined = fault is OperationCanceledException,
                }
            );
        }
        return reports.ConvertAll(report => LossSelection.Settle(report, loss));
    }

    async Task<RecoveryReport> UndoAsync()
    {
        var primary = await Primaries.FindTargetAsync();
        var undone = await new MergeUndo(
            call,
            dialog,
            primary,
            CreateRunner(primary),
            CreateKeeper(primary)
        ).RunAsync();
        return await ReportAsync(primary, undone is null ? [] : [undone]);
    }

    DecisionKeeper CreateKeeper(PrimaryLogin primary)
    {
        var options = new DecisionOptions(call);
        return service is null ? options.CreateKeeper(primary) : options.CreateKeeper(service);
    }

    MergeRunner CreateRunner(PrimaryLogin primary) =>
        new(primary.Settings, () => Primaries.CheckAgainAsync(primary), dialog.Warn, call.Time, call.Cancellation)
        {
            Audit = service is null ? null : service.AuditAsync,
            Progress = dialog.Progress,
        };

    async Task<RecoveryReport> ReportAsync(PrimaryLogin? primary, IReadOnlyList<CopyReport> copies)
    {
        var report = new RecoveryReport(
            primary?.Name,
            RecoverOptions.IsDryRun(call),
            call.GetValue(RecoverOptions.Undo),
            copies
        )
        {
            AreDefinitionsApplied = RecoverOptions.ReadMergeOptions(call).AreDefinitionsApplied,
        };
        if (service is null || !report.Committed)
            return report;
        try
        {
            return report with { OpenLosses = await service.RefreshLossesAsync() };
        }
        catch (RecoveryException fault)
        {
            dialog.Warn($"the changes are committed, but the state of the alert is unknown: {fault.Message}");
            return report;
        }
    }

    /// <param name="ChangedOriginals">The commits of earlier losses whose merged rows this loss has changed.</param>
    sealed record SavedCommits(LossReport Loss, LostCommit[] Commits, LostCommit[] ChangedOriginals);
}
