using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.CommandLine.Parsing;
using Primacy.Cli.Recover;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Monitoring;

namespace Primacy.Cli;

/// <summary>
/// The command line of <c>primacy</c>: all commands, and the handling of errors that they do not handle themselves.
/// </summary>
internal static class CommandLine
{
    const string Description = """
        Detect and stop a second primary in a PostgreSQL cluster.
        Save the commits that a failover or a split brain has lost, and get their rows back.
        """;

    static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(10);

    static readonly HelpSection[] Sections =
    [
        new(
            "Examples",
            """
            primacy status                                    show whether all is well, and what to do
            primacy recover orders                            get lost rows back after a failover or split
            primacy init 'host=db1 user=postgres' --apply     set up Primacy for a cluster
            primacy check 'host=db1,db2,db3 user=primacy'     check a cluster once, without a service
            primacy lab lost-commits                          see a failover lose rows, and get them back
            primacy watch --help                              show help for a command
            """
        ),
        new("Environment", "PRIMACY_URL and PRIMACY_TOKEN_FILE are the defaults of --url and --token-file."),
    ];

    static readonly (string Purpose, string[] Names)[] Groups =
    [
        ("for every day", ["status", "recover", "plan", "explain"]),
        ("to set up", ["init", "config", "notify", "discover"]),
        ("to monitor", ["watch", "check", "top", "incidents", "divergence"]),
        ("on a database host", ["hooks", "rescue", "rejoin", "guard"]),
        ("to mute alerts", ["ack", "dismiss", "silence", "maintenance"]),
        ("for other tasks", ["prune", "lab", "mcp", "completion", "version"]),
    ];

    public static RootCommand Create(CliServices services)
    {
        var root = CreateRoot(
            InitCommand.Create(services),
            WatchCommand.Create(services),
            CheckCommand.Create(services),
            StatusCommand.Create(services),
            TopCommand.Create(services),
            ExplainCommand.Create(services),
            IncidentsCommand.Create(services),
            RecoverCommand.Create(services),
            DivergenceCommand.Create(services),
            PlanCommand.Create(services),
            HooksCommand.Create(services),
            RescueCommand.Create(services),
            RejoinCommand.Create(services),
            GuardCommand.Create(services),
            AckCommand.Create(services),
            DismissCommand.Create(services),
            PruneCommand.Create(services),
            SilenceCommand.Create(services),
            MaintenanceCommand.Create(services),
            NotifyCommand.Create(services),
            ConfigCommand.Create(services),
            DiscoverCommand.Create(services),
            McpCommand.Create(services),
            new Command(LabProgram.CommandName, LabProgram.Description),
            CompletionCommand.Create(),
            VersionCommand.Create()
        );
        if (services.IsKubectlPlugin)
            KubectlPlugin.AddOptions(root);
        foreach (var directive in root.Directives.OfType<SuggestDirective>())
            directive.Action = new SuggestAction(directive, services);
        return root;
    }

    /// <summary>Returns a command line with these commands, help and version.</summary>
    public static RootCommand CreateRoot(params Command[] commands)
    {
        var root = new RootCommand(Description) { HelpName = "primacy" };
        foreach (var command in commands)
            root.Add(command);
        var groups =
            from one in Groups
            from name in one.Names
            join command in commands on name equals command.Name
            group $"{command.Name, -13}{command.Description}" by one.Purpose into lines
            select new HelpSection($"Commands {lines.Key}", string.Join('\n', lines));
        HelpSection usage = new("Usage", "primacy COMMAND [options]\nprimacy [COMMAND] --help\nprimacy --version");
        var help = new CommandHelpAction([new("Description", root.Description!), usage, .. groups, .. Sections]);
        foreach (var option in root.Options.OfType<HelpOption>().ToArray())
            root.Options.Remove(option);
        root.Options.Add(new HelpOption("--help", "-h") { Description = "Show this help.", Action = help });
        foreach (var version in root.Options.OfType<VersionOption>())
        {
            version.Description = "Print the version.";
            version.Action = new VersionCommand();
        }
        return root;
    }

    public static async Task<int> RunAsync(RootCommand root, string[] arguments, TextWriter output, TextWriter error)
    {
        // Without response files and bundled short options, a word that begins with "@" or "-" is taken literally.
        var parser = new ParserConfiguration { EnablePosixBundling = false, ResponseFileTokenReplacer = null };
        var parsed = root.Parse(Normalize(arguments), parser);
        if (parsed.CommandResult.Command is { Arguments: [{ Name: "CONNINFO" }], Name: var name } && IsPsql(parsed))
        {
            error.WriteLine("primacy: -h, -p, -U and -d are options of psql. Use a connection string instead:");
            error.WriteLine($"  primacy {name} 'host=db1,db2,db3 port=5432 user=USER'");
            return FailureCodeFor(parsed);
        }
        if (RemovedOptions.FindError(parsed) is { } removed)
        {
            error.WriteLine($"primacy: {removed}");
            return FailureCodeFor(parsed);
        }
        if (parsed.Action is ParseErrorAction || IsHelpForUnknownCommand(parsed))
            return ReportParseError(parsed, error);
        var invocation = new InvocationConfiguration
        {
            Output = output,
            Error = error,
            EnableDefaultExceptionHandler = false,
            ProcessTerminationTimeout = StopTimeout,
        };
        try
        {
            return await parsed.InvokeAsync(invocation);
        }
        catch (OperationCanceledException)
        {
            return FailureCodeFor(parsed);
        }
        // The output's disk may be full, or its terminal closed.
        catch (IOException fault)
        {
            error.WriteLine($"primacy: {fault.Message}");
            return FailureCodeFor(parsed);
        }
        // Anything else is a bug. Handled here, 'check' exits with 3 and not with 1, which would mean WARNING.
        catch (Exception defect)
        {
            error.WriteLine($"primacy: internal error, please report it: {defect}");
            return FailureCodeFor(parsed);
        }
    }

    /// <summary>Accepts <c>help COMMAND</c>, and <c>--config</c> before the file of <c>config check</c>.</summary>
    public static string[] Normalize(string[] arguments) =>
        arguments is ["help", .. var words] ? [.. words, "--help"]
        : arguments is ["config", ..] ? [.. arguments.Where(word => word is not ("--config" or "-c"))]
        : arguments;

    /// <summary><c>check -h HOST</c> would print the help and exit with 0, which Nagios shows as OK.</summary>
    static bool IsPsql(ParseResult parsed) =>
        parsed
            .Tokens.SkipWhile(token => token.Type is not TokenType.Command)
            .SkipLast(1)
            .Any(token => token.Value is "-h" or "-H" or "-p" or "-U" or "-d" or "--host" or "--port" or "--username");

    /// <summary>Returns the error for a word that a command does not accept, and suggests a similar one.</summary>
    public static string UnknownWord(string word, Command command)
    {
        if (command is RootCommand && word is "merge" or "restore" or "export" or "rows" or "apply" or "undo")
            return $"unknown command '{word}'. 'primacy recover CLUSTER' gets lost rows back, and --undo reverts that.";
        var problem = command.Subcommands.Count > 0 ? "unknown command" : "unexpected argument";
        if (word.StartsWith('-'))
            problem = "unknown option";
        return $"{problem} '{word}'.{Spelling.Suggest(word, KnownWords(command))}";
    }

    /// <summary>
    /// Help is also shown for a command with errors in its options. For a command that does not exist it would be that
    /// of the parent command, and a script would take the exit code 0 for success.
    /// </summary>
    static bool IsHelpForUnknownCommand(ParseResult parsed) =>
        parsed is { Action: CommandHelpAction, CommandResult.Command.Subcommands.Count: > 0 }
        && parsed.UnmatchedTokens is [var word, ..]
        && !word.StartsWith('-');

    static int ReportParseError(ParseResult parsed, TextWriter error)
    {
        var command = parsed.CommandResult.Command;
        if (parsed.UnmatchedTokens.Count > 0)
            error.WriteLine($"primacy: {UnknownWord(FirstUnknownWord(parsed), command)}");
        else if (command.Action is null)
            error.WriteLine($"primacy: a command is required: {string.Join(", ", CommandNames(command))}");
        else
            foreach (var message in parsed.Errors.Select(e => e.Message.TrimEnd('.')).Distinct())
                error.WriteLine($"primacy: {message}");
        error.WriteLine($"Try '{PathOf(parsed.CommandResult)} --help'.");
        return FailureCodeFor(parsed);
    }

    /// <summary>The parser takes a misspelt option or subcommand for the argument, and rejects the next word.</summary>
    static string FirstUnknownWord(ParseResult parsed)
    {
        var (command, rejected) = (parsed.CommandResult.Command, parsed.UnmatchedTokens[0]);
        if (command.Arguments is not [var argument] || parsed.GetResult(argument)?.Tokens is not [var taken])
            return rejected;
        var isSubcommand = command.Subcommands.Count > 0 && !rejected.StartsWith('-');
        return isSubcommand || taken.Value.StartsWith('-') ? taken.Value : rejected;
    }

    /// <summary>
    /// Returns the exit code of a failed call. Monitoring systems read 1 from <c>check</c> as WARNING.
    /// </summary>
    static int FailureCodeFor(ParseResult parsed) =>
        PathOf(parsed.CommandResult) == "primacy check" ? ExitCodes.CheckUnknown : ExitCodes.Failed;

    static IEnumerable<string> KnownWords(Command command) =>
        CommandNames(command).Concat(command.Options.SelectMany(o => o.Aliases.Prepend(o.Name)));

    static IEnumerable<string> CommandNames(Command command) =>
        command.Subcommands.Where(subcommand => !subcommand.Hidden).Select(subcommand => subcommand.Name);

    static string PathOf(CommandResult result) =>
        result.Parent is CommandResult parent ? $"{PathOf(parent)} {result.Command.Name}" : "primacy";
}

/// <summary>Prints the library's help, followed by the sections of the command.</summary>
internal sealed class CommandHelpAction(IReadOnlyList<HelpSection> rootSections) : SynchronousCommandLineAction
{
    /// <summary>Limits the line length on wide terminals, and fixes it where the output is not a terminal.</summary>
    const int WidthMax = 100;

    /// <summary>Help is shown for a command line with errors, too.</summary>
    public override bool ClearsParseErrors => true;

    public override int Invoke(ParseResult parseResult)
    {
        var output = parseResult.InvocationConfiguration.Output;
        var columns = new ConsoleOutput(output).Columns ?? int.MaxValue;
        if (parseResult.CommandResult.Command is not RootCommand)
            output.Write(FormatUsage(parseResult, Math.Min(columns, WidthMax)));
        foreach (var section in SectionsOf(parseResult.CommandResult.Command))
        {
            output.WriteLine($"{section.Title}:");
            foreach (var line in TextLayout.WrapHelp(section.Lines, columns))
                output.WriteLine(line);
            output.WriteLine();
        }
        return ExitCodes.Success;
    }

    /// <summary>Returns the library's help. It cannot group options, so the second heading is inserted.</summary>
    static string FormatUsage(ParseResult parsed, int width)
    {
        var output = parsed.InvocationConfiguration.Output;
        using var buffer = new StringWriter();
        parsed.InvocationConfiguration.Output = buffer;
        new HelpAction { MaxWidth = width }.Invoke(parsed);
        parsed.InvocationConfiguration.Output = output;
        var text = buffer.ToString();
        return parsed.CommandResult.Command is CliCommand { FirstRareOption.Name: var name }
            ? text.Replace($"\n  {name} ", $"\n\nOptions for special cases:\n  {name} ", StringComparison.Ordinal)
            : text;
    }

    IReadOnlyList<HelpSection> SectionsOf(Command command) =>
        command switch
        {
            CliCommand documented => documented.Sections,
            RootCommand => rootSections,
            _ => [],
        };
}

/// <summary>A section of a command's help, such as examples or exit codes.</summary>
internal sealed record HelpSection(string Title, string Text)
{
    public IEnumerable<string> Lines => Text.Split('\n').Select(line => line.Length == 0 ? "" : $"  {line}");
}

/// <summary>The dependencies of the commands. Tests replace them to run a command without servers.</summary>
internal sealed record CliServices
{
    public required ProcessEnvironment Environment { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>Runs the service until it is cancelled, and returns the exit code.</summary>
    public required Func<ConfigurationSource, CancellationToken, Task<int>> Watch { get; init; }

    /// <summary>Probes a cluster once.</summary>
    public required Func<ClusterOptions, TimeProvider, CancellationToken, Task<ClusterSnapshot>> Check { get; init; }

    /// <summary>Reads a line from the terminal; null without a terminal.</summary>
    public Func<string?>? ReadLine { get; init; }

    /// <summary>True if the program was started as <c>kubectl primacy</c>.</summary>
    public bool IsKubectlPlugin { get; init; }

    /// <summary>Returns the services of the program.</summary>
    /// <param name="reload">Reloads the configuration of <c>watch</c>; null for other commands.</param>
    public static CliServices Create(ReloadSignal? reload) =>
        new()
        {
            Environment = ProcessEnvironment.Current,
            Time = TimeProvider.System,
            Watch = (source, cancellation) => WatchService.RunAsync(source, reload, cancellation),
            Check = new SingleCheck().RunAsync,
            ReadLine = Console.IsInputRedirected ? null : Console.ReadLine,
            IsKubectlPlugin = KubectlPlugin.IsStartedAsPlugin(),
        };
}

/// <summary>The action of a command. Those of the lab have no services.</summary>
internal sealed class CommandAction(Func<CommandCall, Task<int>> run, CliServices? services = null)
    : AsynchronousCommandLineAction
{
    public override Task<int> InvokeAsync(ParseResult parseResult, CancellationToken cancellationToken = default) =>
        run(new CommandCall(parseResult, services, cancellationToken));
}

/// <summary>A command whose help has sections after the options; examples come first.</summary>
internal sealed class CliCommand(string name, string description, string? examples, params HelpSection[] sections)
    : Command(name, description)
{
    public IReadOnlyList<HelpSection> Sections { get; } =
        examples is null ? sections : [new("Examples", examples), .. sections];

    /// <summary>The option with which the help begins a second list. It must not have an alias.</summary>
    public Option? FirstRareOption { get; init; }
}

internal static class SymbolLists
{
    /// <summary>Lets a collection initializer add several options or commands at once.</summary>
    public static void Add<T>(this IList<T> list, IReadOnlyList<T> symbols)
        where T : Symbol
    {
        foreach (var symbol in symbols)
            list.Add(symbol);
    }
}
