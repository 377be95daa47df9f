using Primacy.Archive;
using Primacy.Saving.Copies;

namespace Primacy.Merge.Decisions;

/// <summary>
/// The owner of a recovery's decisions. It combines the kept decisions with a given file, checks them, and stores them.
/// docs/reference/recover.md has the table of what each kind survives.
/// </summary>
/// <remarks>
/// A merge also records in the database what it has done: skips in the schema's comment, and accepted sums in its
/// undo log. An undo or a failover removes those, so whatever must outlast them is stored here.
/// </remarks>
/// <param name="file">The name of the file that is used instead of the kept decisions; null if there is none.</param>
internal sealed class DecisionKeeper(
    Func<Task<DecisionText>> read,
    Func<DecisionText, Task> write,
    string? file,
    Action<string> warn
)
{
    /// <summary>The name of the kept decisions in an error about one of their lines.</summary>
    const string KeptName = "the kept decisions";

    const string KeptRemedy =
        "--answers prints them, and --answers --decisions FILE replaces them. "
        + "To remove a line 'wait', use --forget with its first ID.";

    const string Remedy =
        "Remove that cause, and repeat the command. Without a service, XDG_STATE_HOME can name another directory.";

    /// <summary>The kept decisions and the file as they were read, for the line numbers in errors.</summary>
    DecisionText _kept = new("");
    DecisionText _given = new("");

    /// <summary>The kept decisions that count beside <see cref="Current"/>.</summary>
    DecisionText _further = new("");

    /// <summary>Describes a line that names a wrong transaction of the selected copy; null if there is none.</summary>
    string? _mistake;
    bool _isReported;

    public DecisionText Current { get; private set; } = new("");

    public string? File => file;

    /// <summary>True if the file has typed lines about transactions, whose times must be those of a loss.</summary>
    public bool HasTypedTransactions => _given.Parse().Any(line => line.Transactions is { Verb: not Verb.Review });

    /// <inheritdoc cref="DecisionCheck.OpenCommits"/>
    public IReadOnlyList<LostCommit> OpenCommits { get; set; } = [];

    /// <summary>Loads the decisions for a merge, and warns of those that no database would get.</summary>
    /// <param name="given">The content of the file; null if there is none.</param>
    public async Task LoadAsync(DecisionText? given, IReadOnlyList<string> databases)
    {
        var kept = await read();
        _kept = given is null ? CorrectHeadings(kept, databases) : kept.SpelledAs(databases);
        _given = given is null ? new("") : CorrectHeadings(given, databases);
        Current = given is null ? _kept.WithoutReviews() : _given.WithSkipsOf(_kept, databases);
        _further = Current.HasReviews() ? _kept : _kept.OnlyReviews(withRefusals: given is not null);
    }

    /// <summary>Compares the lines about transactions with all databases of the longest copy of a loss.</summary>
    /// <param name="cancelsSkips">True with "--skip none", which makes the lines "skip" void.</param>
    /// <exception cref="RecoveryException">A line is invalid, under any heading.</exception>
    public void Select(IReadOnlyList<ExportedDatabase> exported, bool cancelsSkips)
    {
        var onlyLasting = file is not null && !Current.HasReviews();
        if (Describe(_given.FindError(), _kept.FindError(onlyLasting)) is { } invalid)
            throw new RecoveryException(invalid);
        string[] databases = [.. exported.Select(one => one.Database)];
        var check = new DecisionCheck(databases, exported.SelectMany(LostCommit.ReadAll), _kept, _given, cancelsSkips)
        {
            OpenCommits = OpenCommits,
            HasOnlyLasting = onlyLasting,
        };
        _mistake = Describe(check.FindInFile(), check.FindInKept());
        _isReported = false;
        foreach (var line in check.ListLater())
            warn(
                $"{file}, line {line.Number}: this copy ends before {line.Transactions?.Time}, so that line is not "
                    + "used for it"
            );

        string? Describe(string? inFile, string? inKept) =>
            inFile is not null ? $"{file}, {inFile}"
            : inKept is not null ? $"{KeptName}, {inKept.TrimEnd('.')}. {KeptRemedy}"
            : null;
    }

    /// <summary>A wrong line may be meant for any transaction, so it allows only a run that applies none.</summary>
    /// <exception cref="RecoveryException">The run would apply a transaction despite such a line.</exception>
    public void Require(MergeResult dryRun)
    {
        if (_mistake is null)
            return;
        if (dryRun.Applied > 0)
            throw new RecoveryException(_mistake);
        if (!_isReported)
            warn(_mistake);
        _isReported = true;
    }

    public MergeOptions AddTo(MergeOptions options, string database) =>
        options with
        {
            Decisions = Current.For(database),
            DecisionsName = file ?? KeptName,
            AreDecisionsKept = file is null,
            KeptLines = _further.For(database).Split('\n'),
        };

    /// <summary>Adds answers. They count for this run even if they cannot be kept, as beside a file.</summary>
    public async Task KeepAnswersAsync(string database, IReadOnlyList<string> lines)
    {
        if (lines is [])
            return;
        var text = string.Join('\n', lines);
        Current = Current.Add(database, text);
        if (file is null)
            await TryKeepAsync(kept => kept.Add(database, text));
    }

    /// <summary>Keeps the skips of a dry run outside of the database, where a failover can lose them.</summary>
    /// <param name="stated">The choice of the command line and the dialogue; null if there is none.</param>
    public async Task KeepSkipsAsync(MergeResult result, MergeSkips? stated)
    {
        var replaces = stated is { Replaces: true };
        if (!replaces && file is not null)
            await KeepLinesAsync(result.Database, Current.ListSkipLines(result));
        // After a lost merge, only the kept decisions have the skips that "--skip none" cancels.
        if (!replaces && (stated is null || !result.ChangesChoice))
            return;
        Current = Current.WithSkipsOf(result, replaces);
        _further = _further.WithSkipsOf(result with { SkipLine = "" }, replaces);
        await TryKeepAsync(kept => kept.WithSkipsOf(result, replaces));
    }

    /// <summary>Keeps what only makes a merge more careful, before the merge changes anything.</summary>
    public Task KeepCautionsAsync(MergeResult result, IEnumerable<string> proposed) =>
        KeepLinesAsync(result.Database, ListCautions(result, proposed));

    /// <summary>
    /// An undo removes the undo log. That has the only record of a waiting pair if the merge could not keep it, or was
    /// one of release 0.7. So the undo must not go on without this.
    /// </summary>
    /// <exception cref="RecoveryException">The kept decisions cannot be read or written.</exception>
    public async Task KeepBeforeUndoAsync(MergeResult result)
    {
        if (ListCautions(result, []) is not [_, ..] lines)
            return;
        try
        {
            await KeepAsync(kept => kept.AddMissing(result.Database, lines));
        }
        catch (Exception fault) when (IsExpected(fault))
        {
            throw new RecoveryException(
                $"the merge in {result.Database} is not undone, because its possible duplicates could not be kept, and "
                    + $"a later merge would apply them: {fault.Message.TrimEnd('.')}. {Remedy}",
                fault
            );
        }
    }

    /// <summary>
    /// Keeps a report's answers about the schema. Its other choices are in the undo log, unless nothing is applied.
    /// </summary>
    public Task KeepReviewsAsync(MergeResult result) =>
        KeepLinesAsync(
            result.Database,
            [
                .. result.ReviewLines.Select(line => new DecisionLine(line).ToSchemaAnswer()).OfType<string>(),
                .. result.Applied == 0 ? result.ReviewLines : [],
            ]
        );

    /// <summary>An answer about the rows that a sum has left open must not cover those of tomorrow.</summary>
    public async Task RemoveUsedAsync(MergeResult merge)
    {
        if (file is not null || Current.WithoutFallbacksOf(merge) is not { } rest)
            return;
        Current = rest;
        await TryKeepAsync(kept => kept.WithoutFallbacksOf(merge) ?? kept);
    }

    /// <summary>Changes the kept decisions as requested, and returns them.</summary>
    /// <param name="given">Replaces them, except for waiting pairs and refusals; null to keep them all.</param>
    /// <param name="forgotten">The name whose answers are removed; null for none.</param>
    /// <param name="runner">Checks the names in a given file; null if there is no login on the primary.</param>
    public async Task<DecisionText> EditAsync(DecisionText? given, string? forgotten, MergeRunner? runner)
    {
        var answers = given is null
            ? await read()
            : (await CheckAsync(given, runner)).WithCautionsOf(await ReadIfPossibleAsync());
        if (forgotten is not null)
            answers =
                answers.Remove(forgotten)
                ?? throw new RecoveryException($"no kept decision is about '{forgotten}'; --answers lists them");
        if (forgotten is not null || given is not null)
            await write(answers);
        return answers;
    }

    /// <summary>A file must also be able to replace answers that are unreadable.</summary>
    async Task<DecisionText> ReadIfPossibleAsync()
    {
        try
        {
            return await read();
        }
        catch (Exception fault) when (IsExpected(fault))
        {
            warn($"the waiting pairs and refusals among {KeptName} could not be read: {fault.Message}");
            return new("");
        }
    }

    /// <summary>Each named database must accept its lines. Without a heading, any database may be meant.</summary>
    async Task<DecisionText> CheckAsync(DecisionText given, MergeRunner? runner)
    {
        const string Unchanged = "The kept decisions are unchanged.";
        if (given.IsFromReport())
            throw new RecoveryException($"{file} has choices for one loss, so apply it without --answers. {Unchanged}");
        if (given.FindError() is { } error)
            throw new RecoveryException($"{Unchanged} {file}, {error}");
        if (runner is null)
            return given;
        var all = await runner.ListDatabasesAsync();
        given = CorrectHeadings(given, all);
        string[] named = [.. all.Intersect(given.ListHeadings())];
        List<MergeResult> results = [];
        foreach (var database in named is [] ? all.Where(name => name is not "template1") : named)
        {
            var options = new MergeOptions { Decisions = given.For(database), DecisionsName = file ?? KeptName };
            results.Add(await runner.CheckAsync(database, options));
            if (named is [] && results[^1].Error is null)
                return given;
        }
        var errors = string.Join(
            ' ',
            results.Where(one => one.Error is not null).Select(one => $"Database {one.Database}: {one.Error}")
        );
        if (results.Exists(one => one.HasInvalidDecision))
            throw new RecoveryException($"{Unchanged} {errors}");
        if (errors is not "")
            warn($"the names in {file} are not checked. {errors}");
        return given;
    }

    DecisionText CorrectHeadings(DecisionText text, IReadOnlyList<string> databases)
    {
        var spelled = text.SpelledAs(databases);
        foreach (var heading in spelled.FindUnknownHeadings(databases))
            warn(
                $"{file ?? KeptName}: the decisions under [{heading}] are not used, because the primary has no such "
                    + $"database, only {string.Join(", ", databases)}"
            );
        return spelled;
    }

    Task KeepLinesAsync(string database, IReadOnlyList<string> lines) =>
        lines is [] ? Task.CompletedTask : TryKeepAsync(kept => kept.AddMissing(database, lines));

    string[] ListCautions(MergeResult result, IEnumerable<string> proposed)
    {
        var given = _mistake is null ? _given.WithoutReviews().For(result.Database).Split('\n') : [];
        string[] lines = [.. given, .. proposed, .. result.LoggedLines, .. result.ReviewLines];
        return [.. lines.Select(line => new DecisionLine(line).ToCaution()).OfType<string>()];
    }

    /// <summary>A full disk of the service must not keep lost rows from coming back.</summary>
    async Task TryKeepAsync(Func<DecisionText, DecisionText> change)
    {
        try
        {
            await KeepAsync(change);
        }
        catch (Exception fault) when (IsExpected(fault))
        {
            warn($"the decision is not kept for later runs: {fault.Message.TrimEnd('.')}. {Remedy}");
        }
    }

    async Task KeepAsync(Func<DecisionText, DecisionText> change)
    {
        var before = await read();
        var after = change(before);
        if (after != before)
            await write(after);
    }

    static bool IsExpected(Exception fault) => fault is RecoveryException or IOException or UnauthorizedAccessException;
}
