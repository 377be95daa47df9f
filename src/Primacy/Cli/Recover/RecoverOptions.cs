using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Primacy.Archive;
using Primacy.Configuration;
using Primacy.Merge;
using Primacy.Merge.Decisions;

namespace Primacy.Cli.Recover;

/// <summary>The command line of <c>primacy recover</c>.</summary>
internal static class RecoverOptions
{
    /// <summary>With the usual segments, that is 1 GB.</summary>
    const int WalFilesDefault = 64;

    public static readonly Argument<string?> Cluster = new("CLUSTER")
    {
        Description = "The name of the cluster. Without it, no service is used.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    public static readonly Option<bool> DryRun = Flag(
        "--dry-run",
        "Show what a merge would do, without changing any database."
    );

    public static readonly Option<bool> Yes = new("--yes", "-y")
    {
        Description = "Ask nothing, and apply what the answer y would: the work that nothing has touched since.",
    };

    public static readonly Option<bool> Auto = Flag(
        "--auto",
        "Also accept the sums that Primacy suggests, and check each of their rows."
    );

    public static readonly Option<bool> Undo = Flag("--undo", "Undo the last merge.");

    public static readonly Option<bool> Show = Flag("--show", "Print all rows and lists in full.");

    public static readonly Option<string?> Primary = Text(
        "--primary",
        "CONNINFO",
        "Connect as this superuser. Without a host, the service names the primary."
    );

    public static readonly Option<string[]> From = new("--from")
    {
        Description = "Use this export, or the saved WAL in and below this directory. Repeat it to join several.",
        HelpName = "DIR",
    };

    public static readonly Option<string?> RestoreCommand = Text(
        "--restore-command",
        "COMMAND",
        "Fetch WAL from an archive with this restore_command, which has %f and %p as in PostgreSQL."
    );

    static readonly Option<string?> WalFiles = Text(
        "--wal-files",
        "N",
        $"With --restore-command, search the newest N files for mistakes, "
            + $"up to {RestoreTargetFinder.SegmentsMax}. Default: {WalFilesDefault}."
    );

    public static readonly Option<string?> Loss = Text(
        "--loss",
        "KEY",
        "With --dry-run, list this loss of 'primacy incidents', also if it is merged."
    );

    public static readonly Option<string?> Side = Text(
        "--side",
        "MEMBER",
        "Use the transactions of this member, or of timeline-N in the WAL."
    );

    public static readonly Option<string?> Database = Text("--database", "NAME", "Work only in this database.");

    public static readonly Option<string?> Decisions = Text(
        "--decisions",
        "FILE",
        "Use the decisions in this file instead of the kept ones. With -, read standard input."
    );

    public static readonly Option<bool> Answers = Flag(
        "--answers",
        "Print the kept decisions. With --decisions, replace them by that file."
    );

    public static readonly Option<string?> Forget = Text(
        "--forget",
        "TABLE.COLUMN",
        "Remove the kept decisions about a column, or about a transaction with this ID."
    );

    public static readonly Option<string?> Prune = Text(
        "--prune",
        "AGE",
        "Delete the rows that merges of closed losses have saved for an undo, if they are older than this, such as 30d."
    );

    public static readonly Option<string?> Config = new("--config", "-c")
    {
        Description =
            "Try the logins of this configuration file first. Default in the chart's pod: that of the service.",
        HelpName = "FILE",
    };

    static readonly Option<string?> KeepLast = Text(
        "--keep-last",
        "N",
        "With --undo, keep the last N merges, and undo the one before them."
    );

    static readonly Option<string?> Skip = Text(
        "--skip",
        "ID,...",
        "Skip these transactions, such as 740,745-748, also in later runs. The value 'none' takes that back."
    );

    static readonly Option<bool> DefinitionsApplied = Flag(
        "--definitions-applied",
        "Apply transactions that contain DDL, after you have repeated that DDL on the primary."
    );

    static readonly Option<bool> TrustFunctions = Flag(
        "--trust-functions",
        "Run the functions of constraints and indexes as the superuser."
    );

    static readonly Option<bool> OtherBranch = Flag(
        "--other-branch",
        "Continue although the server seems to have the transactions."
    );

    static readonly Option<bool> OtherCluster = Flag(
        "--other-cluster",
        "Continue although the server belongs to another cluster."
    );

    public static IReadOnlyList<Option> All { get; } =
    [
        DryRun,
        Yes,
        Auto,
        Undo,
        KeepLast,
        Show,
        Primary,
        From,
        RestoreCommand,
        WalFiles,
        Loss,
        Side,
        Database,
        Decisions,
        Answers,
        Forget,
        Prune,
        Skip,
        DefinitionsApplied,
        TrustFunctions,
        OtherBranch,
        OtherCluster,
        Config,
    ];

    /// <summary>The options that the help lists first.</summary>
    public static IReadOnlyList<Option> Everyday { get; } =
    [DryRun, Yes, Auto, SharedOptions.OutputWithCsv, Decisions, Undo, Primary];

    public static IReadOnlyList<Option> Rare { get; } = [.. All.Except(Everyday), .. ServiceConnection.Options];

    public static void Validate(CommandResult result)
    {
        var cluster = result.GetResult(Cluster)?.Tokens is [var token] ? token.Value : null;
        // A misspelt --dry-run must not pass as the name of a cluster.
        if (cluster is ['-', ..])
            result.AddError(CommandLine.UnknownWord(cluster, result.Command));
        else if (cluster.AsSpan().ContainsAny('=', '/'))
            result.AddError(
                "CLUSTER must be a name: use --primary for a connection string, and --from for a directory"
            );
        var needsRows = !Has(Undo) && !Has(Answers) && !Has(Forget) && !Has(Prune);
        if (cluster is null && !Has(From) && !Has(RestoreCommand) && (needsRows || !Has(Primary)))
            result.AddError(
                $"a CLUSTER of 'primacy status' is required, or {(needsRows ? "--from DIR" : "--primary CONNINFO")}"
            );
        foreach (var option in All.Where(one => result.GetResult(one)?.Tokens.Any(given => given.Value is "") is true))
            result.AddError($"{option.Name} must not be empty");
        Require(KeepLast, Undo);
        Require(Side, Has(RestoreCommand) ? RestoreCommand : From);
        Require(WalFiles, RestoreCommand);
        Require(Loss, DryRun);
        Exclude(Loss, From, RestoreCommand, Undo, Prune);
        Exclude(Undo, Decisions, Skip, Answers, Forget);
        Exclude(Prune, Undo, Decisions, Skip, Answers, Forget);
        Exclude(Auto, Undo, Prune, Answers, Forget);
        Exclude(Answers, DryRun);
        Exclude(Forget, DryRun, Decisions);
        ValidateValues(result);
        var format = result.GetResult(SharedOptions.OutputWithCsv)?.Tokens is [var given] ? given.Value : null;
        if (format is "csv" or "draft" or "html" && (!needsRows || (Has(Yes) && !Has(DryRun))))
            result.AddError($"--output {format} only writes a list, so use it with --dry-run");

        bool Has(Option option) => result.GetResult(option) is { Implicit: false };

        void Require(Option option, Option other)
        {
            if (Has(option) && !Has(other))
                result.AddError($"{option.Name} requires {other.Name}");
        }

        void Exclude(Option option, params Option[] others)
        {
            foreach (var other in others.Where(other => Has(option) && Has(other)))
                result.AddError($"{option.Name} cannot be combined with {other.Name}");
        }
    }

    static void ValidateValues(CommandResult result)
    {
        if (result.GetResult(Skip)?.Tokens is [{ Value: not "" and var skip }] && TransactionChoice.Parse(skip) is null)
            result.AddError($"--skip requires transaction IDs such as 740,745-748, or none, got '{skip}'");
        if (
            result.GetResult(RestoreCommand)?.Tokens is [var command]
            && !Archive.RestoreCommand.HasPlaceholders(command.Value)
        )
            result.AddError("--restore-command requires %f for the name of a file, and %p for the path to copy it to");
        if (result.GetResult(WalFiles)?.Tokens is [{ Value: var files }] && ParseWalFiles(files) is null)
            result.AddError($"--wal-files must be between 1 and {RestoreTargetFinder.SegmentsMax}, got '{files}'");
    }

    public static MergeOptions ReadMergeOptions(CommandCall call) =>
        new()
        {
            AreDefinitionsApplied = call.GetValue(DefinitionsApplied),
            User = call.Services.Environment.GetVariable("SUDO_USER") ?? call.Services.Environment.UserName,
            TrustsFunctions = call.GetValue(TrustFunctions),
            IsOtherBranch = call.GetValue(OtherBranch),
            IsOtherCluster = call.GetValue(OtherCluster),
        };

    public static TransactionChoice? ReadChoice(CommandCall call) =>
        call.GetValue(Skip) is { } text ? TransactionChoice.Parse(text) : null;

    /// <summary>Checks whether the user names the saved data, in a directory or in an archive.</summary>
    public static bool HasFrom(CommandCall call) =>
        call.GetValue(From) is [_, ..] || call.GetValue(RestoreCommand) is not null;

    public static int ReadWalFiles(CommandCall call) => ParseWalFiles(call.GetValue(WalFiles)) ?? WalFilesDefault;

    static int? ParseWalFiles(string? text) =>
        int.TryParse(text, CultureInfo.InvariantCulture, out var count)
        && count is > 0 and <= RestoreTargetFinder.SegmentsMax
            ? count
            : null;

    public static bool IsCsv(CommandCall call) => call.GetValue(SharedOptions.OutputWithCsv) == "csv";

    public static bool IsDraft(CommandCall call) => call.GetValue(SharedOptions.OutputWithCsv) == "draft";

    public static bool IsHtml(CommandCall call) => call.GetValue(SharedOptions.OutputWithCsv) == "html";

    /// <summary>True if the standard output is a file for people, which only a dry run writes.</summary>
    public static bool WritesFile(CommandCall call) => IsCsv(call) || IsDraft(call) || IsHtml(call);

    public static bool IsDryRun(CommandCall call) => call.GetValue(DryRun) || WritesFile(call);

    public static MergeListing ReadListing(CommandCall call) =>
        (call.GetValue(DryRun), call.GetValue(Show)) switch
        {
            _ when IsHtml(call) => MergeListing.Cases,
            _ when IsCsv(call) => MergeListing.Rows,
            (true, true) => MergeListing.Rows,
            (false, false) => MergeListing.None,
            _ => MergeListing.Transactions,
        };

    /// <summary>Returns the place of texts for people. Beside a file, they still name what the copy lacks.</summary>
    public static ConsoleOutput ScreenOf(CommandCall call, bool showsValues = true) =>
        new(
            call.IsJson ? TextWriter.Null
            : WritesFile(call) ? call.Error
            : call.Output
        )
        {
            ShowsValues = showsValues,
        };

    public static bool ReadsInput(CommandCall call) => call.GetValue(Decisions) is "-";

    public static TimeSpan? ReadPruneAge(CommandCall call) =>
        call.GetValue(Prune) is { } text
            ? DurationSyntax.Parse(text)
                ?? throw new RecoveryException($"--prune requires an age such as 30d, got '{text}'")
            : null;

    public static int ReadKeptMerges(CommandCall call) =>
        int.TryParse(call.GetValue(KeepLast) ?? "0", NumberStyles.None, CultureInfo.InvariantCulture, out var count)
            ? count
            : throw new RecoveryException($"--keep-last requires a number of merges, got '{call.GetValue(KeepLast)}'");

    static Option<bool> Flag(string name, string description) => new(name) { Description = description };

    static Option<string?> Text(string name, string value, string description) =>
        new(name) { HelpName = value, Description = description };
}
