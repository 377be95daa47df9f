using Primacy.Configuration;
using Primacy.Files;
using Primacy.Recovery;
using Primacy.Rows.Merging;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>The decisions of a recovery: the answers that are kept for the cluster, or the given file.</summary>
internal sealed class KeptAnswers(CommandCall call, Func<Task<DecisionText>> read, Func<DecisionText, Task> write)
{
    /// <summary>The name of the kept answers in an error about one of their lines.</summary>
    public const string KeptName = "the kept answers";

    /// <summary>Standard input, which a process can read only once.</summary>
    static readonly Lazy<byte[]> Input = new(() => InputFile.ReadAllBytes(Console.OpenStandardInput()));

    public DecisionText Current { get; private set; } = new("");

    /// <summary>The kept answers that count, too: those from reports, or all if the file is from a report.</summary>
    public DecisionText Further { get; private set; } = new("");

    /// <summary>The name of the file that is used instead of the kept answers; null if there is none.</summary>
    public string? File => RecoverOptions.ReadsInput(call) ? "standard input" : call.GetValue(RecoverOptions.Decisions);

    public static KeptAnswers Of(CommandCall call, RecoveryService service) =>
        new(call, service.ReadAnswersAsync, service.WriteAnswersAsync);

    /// <summary>Keeps them in the home directory, also for root: the service could not read root's files.</summary>
    public static KeptAnswers OfUser(CommandCall call, PrimaryLogin primary)
    {
        var store = new DecisionStore(DefaultStateDirectory.Of(call.Services.Environment with { IsRoot = false }));
        return new(
            call,
            () => Task.FromResult(store.Read(primary.System)),
            answers =>
            {
                store.Write(primary.System, answers);
                return Task.CompletedTask;
            }
        );
    }

    async Task LoadAsync() => Current = File is null ? await read() : await ReadFileAsync(File);

    /// <summary>Loads the decisions for a merge, and warns of those that no database would get.</summary>
    public async Task LoadAsync(IReadOnlyList<string> databases)
    {
        await LoadAsync();
        CorrectHeadings(databases);
        var kept = File is null ? Current : await read();
        Current = File is null ? kept.WithoutReviews() : Current.WithSkipsOf(kept.SpelledAs(databases), databases);
        Further = Current.HasReviews() ? kept.SpelledAs(databases) : kept.OnlyReviews();
    }

    void CorrectHeadings(IReadOnlyList<string> databases)
    {
        Current = Current.SpelledAs(databases);
        foreach (var heading in Current.FindUnknownHeadings(databases))
            call.Report(
                ConsoleOutput.Sanitize(
                    $"warning: {File ?? KeptName}: the decisions under [{heading}] are not used, because the primary "
                        + $"has no such database, only {string.Join(", ", databases)}"
                )
            );
    }

    /// <summary>Adds answers. They count for this run even if they cannot be kept.</summary>
    public async Task AddAsync(string database, IReadOnlyList<string> lines)
    {
        if (lines is [])
            return;
        var text = string.Join('\n', lines);
        Current = Current.Add(database, text);
        if (File is null)
            await TryKeepAsync(kept => kept.Add(database, text));
        else
            Array.ForEach([$"To keep these answers, add them to {File}:", .. lines], call.Screen.WholeLine);
    }

    /// <summary>Keeps the choice of a dry run outside of the database, where a failover can lose it.</summary>
    public Task KeepSkipsAsync(MergeResult result, bool replaces)
    {
        Current = Current.WithSkipsOf(result, replaces);
        return TryKeepAsync(kept => kept.WithSkipsOf(result, replaces));
    }

    /// <summary>An answer about the rows that a proposal has left open must not cover those of tomorrow.</summary>
    public async Task RemoveUsedAsync(MergeResult merge)
    {
        if (File is not null || Current.WithoutFallbacksOf(merge) is not { } rest)
            return;
        Current = rest;
        await TryKeepAsync(kept => kept.WithoutFallbacksOf(merge) ?? kept);
    }

    /// <summary>Keeps lines for which there is no undo log.</summary>
    public Task KeepLinesAsync(string database, IEnumerable<string> lines) =>
        TryKeepAsync(kept =>
            lines.Except(kept.For(database).Split('\n')).ToArray() is [_, ..] added
                ? kept.Add(database, string.Join('\n', added))
                : kept
        );

    async Task TryKeepAsync(Func<DecisionText, DecisionText> change)
    {
        try
        {
            var before = await read();
            var after = change(before);
            if (after != before)
                await write(after);
        }
        catch (Exception fault) when (fault is RecoveryException or IOException or UnauthorizedAccessException)
        {
            call.Report(ConsoleOutput.Sanitize($"warning: the answer is not kept for later runs: {fault.Message}"));
        }
    }

    /// <summary>Changes the kept answers as the command line requests, and prints them.</summary>
    /// <param name="runner">Checks the names in a given file; null if there is no login on the primary.</param>
    public async Task EditAsync(MergeRunner? runner)
    {
        await LoadAsync();
        if (File is not null)
            await CheckAsync(File, runner);
        var forgotten = call.GetValue(RecoverOptions.Forget);
        if (forgotten is not null)
            Current =
                Current.Remove(forgotten)
                ?? throw new RecoveryException($"no kept answer is about '{forgotten}'; --answers lists them");
        if (forgotten is not null || File is not null)
        {
            await write(Current);
            call.Report("the answers are changed for later merges. Rows that are already merged stay as they are.");
        }
        else if (Current.Text.Length == 0)
            call.Report("no answers are kept");
        call.Show(
            Current,
            ApiJson.Readable.DecisionText,
            (screen, answers) => Array.ForEach(answers.Text.TrimEnd().Split('\n'), screen.WholeLine)
        );
    }

    /// <summary>Each named database must accept its lines. Without a heading, any database may be meant.</summary>
    async Task CheckAsync(string file, MergeRunner? runner)
    {
        const string Unchanged = "The kept answers are unchanged.";
        if (Current.IsFromReport())
            throw new RecoveryException($"{file} has choices for one loss, so apply it without --answers. {Unchanged}");
        if (Current.FindUnknownVerb() is var (number, verb))
            throw new RecoveryException($"{file}, line {number}: {verb} is not a decision. {Unchanged}");
        if (runner is null)
            return;
        var all = await runner.ListDatabasesAsync();
        CorrectHeadings(all);
        string[] named = [.. all.Intersect(Current.ListHeadings())];
        List<MergeResult> results = [];
        foreach (var database in named is [] ? all.Where(name => name is not "template1") : named)
        {
            results.Add(
                await runner.CheckAsync(database, new() { Decisions = Current.For(database), DecisionsName = file })
            );
            if (named is [] && results[^1].Error is null)
                return;
        }
        var errors = string.Join(
            ' ',
            results.Where(one => one.Error is not null).Select(one => $"Database {one.Database}: {one.Error}")
        );
        if (results.Exists(one => one.HasInvalidDecision))
            throw new RecoveryException($"{Unchanged} {errors}");
        if (errors is not "")
            call.Report(ConsoleOutput.Sanitize($"warning: the names in {file} are not checked. {errors}"));
    }

    async Task<DecisionText> ReadFileAsync(string path)
    {
        try
        {
            return RecoverOptions.ReadsInput(call)
                ? await ReadInputAsync()
                : new(MergeStatements.DecodeDecisions(InputFile.ReadAllBytes(path)));
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new RecoveryException($"--decisions: cannot read '{path}': {fault.Message}", fault);
        }
    }

    /// <summary>Unlike an empty file, an empty input is a mistake, and must not replace the kept answers.</summary>
    async Task<DecisionText> ReadInputAsync()
    {
        const string Remedy = "Add '< FILE' to the command. With kubectl, use 'exec -i', without -t.";
        if (call.Services.ReadLine is not null)
            throw new RecoveryException($"--decisions -: standard input is a terminal. {Remedy}");
        // Reading a pipe cannot be cancelled, so it has a thread of its own.
        var content = await Task.Run(() => Input.Value, call.Cancellation).WaitAsync(call.Cancellation);
        var text = MergeStatements.DecodeDecisions(content);
        return string.IsNullOrWhiteSpace(text)
            ? throw new RecoveryException($"--decisions -: standard input is empty, so nothing was changed. {Remedy}")
            : new(text);
    }
}
