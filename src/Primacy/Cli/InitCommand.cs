using System.CommandLine;
using Primacy.Configuration;
using Primacy.Configuration.Libpq;
using Primacy.Configuration.Setup;
using Primacy.Monitoring;
using Primacy.Notifications.Http;
using Primacy.Postgres;
using Primacy.Repair;

namespace Primacy.Cli;

/// <summary><c>primacy init</c> sets up the files and roles for a cluster, and tries them.</summary>
internal sealed class InitCommand(CommandCall call)
{
    static readonly Argument<string[]> Connection = SharedOptions.Connection("One member, with a superuser.");
    static readonly Option<bool> Apply = new("--apply") { Description = "Run the SQL on the primary." };
    static readonly Option<bool> Yes = new("--yes", "-y") { Description = "Ask nothing, and use the defaults." };
    static readonly Option<string?> Dir = Text("--dir", "DIR", "Default: /etc/primacy, or ~/.config/primacy.");
    static readonly Option<string?> Name = Text("--name", "NAME", "Name the cluster. Default: main.");
    static readonly Option<string?> Webhook = Text("--webhook", "URL", "Send alerts to this webhook or to Slack.");
    static readonly Option<string?> Repair = Text("--repair", "MODE", "Select observe, propose (default) or protect.");
    static readonly Option<string?> Rows = Text("--rows", "yes|no", "Let Primacy read all tables. Default: yes.");
    static readonly Option<string?> Sequences = Text(
        "--sequences",
        "WHEN",
        "Move sequences ahead: gap (default), repair or no."
    );
    static readonly Option<string?> Address = Text("--address", "HOST:PORT", "Check this address of the application.");

    const string Examples = """
        primacy init 'host=db1 user=postgres' --apply
            Find the members, ask five questions, write the files, create the roles, send a test alert
            and print a checklist. Exit with 0 if nothing is missing. A second run adds new members.
        primacy init 'host=db1 user=postgres' --yes --webhook https://alerts/hook --repair protect
            Ask nothing, and only print the SQL. The password comes from PGPASSWORD or ~/.pgpass.
        """;

    const string ModeQuestion = """
        What should Primacy do when it finds a second primary?
          propose  alert, and stop the writes on a second primary when you approve (default)
          observe  only alert
          protect  alert, and stop those writes by itself if it is clear which primary is wrong
        Your choice
        """;

    const string SequenceQuestion = """
        A new primary may give new rows the same IDs that lost rows have. Those lost rows get other IDs
        when you recover them. To avoid that, Primacy can make sequences skip numbers. When should it?
          gap      after every failover: most lost rows keep their IDs, but the numbers jump (default)
          repair   only after it has stopped a second primary
          no       never
        Your choice
        """;

    const string AddressQuestion =
        "At which address does your application write? Enter HOST:PORT of its proxy, pooler or virtual address, so "
        + "that Primacy can page you when writes fail there.";

    readonly ConsoleOutput _screen = call.Screen;

    /// <summary>True if the configuration existed. Its receivers were paged by the first run.</summary>
    bool _isRepeated;

    bool _hasAddedMembers;

    bool MayAsk => call.Services.ReadLine is not null && !call.GetValue(Yes);

    public static Command Create(CliServices services) =>
        new CliCommand("init", "Set up the configuration and the roles for a cluster.", Examples)
        {
            Arguments = { Connection },
            Options = { Apply, Yes, Dir, Name, Webhook, Repair, Rows, Sequences, Address },
            Action = new CommandAction(call => new InitCommand(call).RunAsync(), services),
        };

    static Option<string?> Text(string name, string value, string description) =>
        new(name) { HelpName = value, Description = description };

    async Task<int> RunAsync()
    {
        try
        {
            return await SetUpAsync() ? ExitCodes.Success : ExitCodes.Failed;
        }
        catch (Exception fault) when (fault is SetupException || ConnectionErrors.IsExpected(fault))
        {
            return call.Fail(ConsoleOutput.Sanitize(fault.Message));
        }
    }

    async Task<bool> SetUpAsync()
    {
        if (call.GetValue(Connection) is not [var conninfo])
            throw new SetupException("one connection string is required, in quotes: 'host=db1 user=postgres'");
        if (call.Load(new() { Connections = [conninfo] }) is not { Clusters: [var given] })
            return false;
        var files = LocateFiles();
        if (LoadDeclared(files) is not { } declared)
            return false;
        var logins = Secure(given, declared);
        if (await AskPasswordAsync(logins[0]) is { } password)
            logins = [.. logins.Select(one => one with { Password = password })];
        var survey = await ClusterSurvey.RunAsync(logins, new(declared), call.Cancellation);
        foreach (var one in survey.Members)
        {
            var role = one == survey.Primary ? ", the primary" : "";
            _screen.Sentences(
                $"Found {survey.NameOf(one)} at {one}{(one.IsSilent ? ", which does not answer" : role)}"
            );
        }
        _screen.Sentences("If a standby is missing here, run this command again when that standby streams.");
        foreach (var limit in LimitedExtensions.Describe(survey.Primary["libraries"] ?? ""))
            _screen.Paragraph(limit);
        await WriteFilesAsync(files, survey);
        if (call.Load(new() { ConfigFile = files.Configuration }) is not { } options)
            return false;
        var cluster =
            survey
                .Members.OrderBy(one => one != survey.Primary)
                .SelectMany(server =>
                    options.Clusters.Where(one =>
                        one.Instances.Any(member => ClusterSurvey.IsAt(server, member.Instance))
                    )
                )
                .FirstOrDefault()
            ?? throw new SetupException($"no cluster in the file has {survey.Primary}: add one, and run this again");
        if (await survey.FindUnlistedAsync(cluster, options.Clusters, call.Cancellation) is [_, ..] unlisted)
        {
            var name = cluster.Name;
            await files.AddMembersAsync(name, survey, unlisted);
            if (call.Load(new() { ConfigFile = files.Configuration }) is not { } extended)
                return false;
            cluster = extended.Clusters.First(one => one.Name == name);
            _hasAddedMembers = true;
        }
        string?[] secrets = [cluster.Instances[0].Connection.PasswordFile, cluster.RepairLogin?.PasswordFile];
        foreach (var path in secrets.OfType<string>())
            await files.CreateAsync(path);

        if (cluster.Repair is not RepairMode.Observe)
            _screen.Paragraph(DescribeGap(cluster.RepairOptions));
        var script = new SetupScript(survey.Primary);
        var readsRows = options.Splits.PolicyOf(cluster).ReadsRows;
        await script.PrepareAsync(cluster, readsRows, call.Cancellation);
        var primary = survey.NameOf(survey.Primary);
        if (call.GetValue(Apply))
        {
            _screen.Section(
                $"Setting up on {primary} (without --apply, init prints this SQL):",
                [.. SetupScript.Summarize(cluster, readsRows)]
            );
            await script.ApplyAsync(call.Time, call.Cancellation);
        }
        else
            _screen.Commands($"Add --apply, or run this in psql as a superuser on {primary}:", [.. script.Lines]);
        var isReady = await CheckAsync(files, options with { Clusters = [cluster] });
        if (_hasAddedMembers)
            _screen.Commands("A running service reads the new members after SIGHUP, or:", ["systemctl reload primacy"]);
        return isReady;
    }

    /// <summary>Returns the clusters of an existing file; null if that is invalid.</summary>
    IReadOnlyList<ClusterOptions>? LoadDeclared(SetupFiles files)
    {
        var source = new ConfigurationSource(new() { ConfigFile = files.Configuration }, call.Services.Environment);
        var loaded = File.Exists(files.Configuration) ? source.Load() : null;
        if (loaded is LoadedConfiguration.Invalid)
        {
            ConfigurationMessages.Print(loaded, call.Error);
            return null;
        }
        return [.. (loaded as LoadedConfiguration.Valid)?.Options.Clusters ?? []];
    }

    /// <summary>Makes the superuser's logins as strict as those of the file.</summary>
    static ConnectionSettings[] Secure(ClusterOptions given, IReadOnlyList<ClusterOptions> declared)
    {
        var required =
            from cluster in declared
            from member in cluster.Instances
            where
                given.Instances.Any(one =>
                    (one.Instance.Host, one.Instance.Port) == (member.Instance.Host, member.Instance.Port)
                )
            select string.Join(' ', member.Instance.Security);
        return
        [
            .. given.Instances.Select(one => required.Aggregate(one.Connection, (login, next) => login.Require(next))),
        ];
    }

    SetupFiles LocateFiles()
    {
        var environment = call.Services.Environment;
        var usual = environment.IsRoot ? "/etc/primacy" : Path.Combine(environment.HomeDirectory, ".config/primacy");
        var directory = Path.GetFullPath(call.GetValue(Dir) ?? usual);
        return new(directory, environment.IsRoot, line => _screen.Sentences(line));
    }

    async Task WriteFilesAsync(SetupFiles files, ClusterSurvey survey)
    {
        var name = call.GetValue(Name) ?? "main";
        if (File.Exists(files.Configuration))
        {
            _isRepeated = true;
            _screen.Paragraph(
                $"Kept {files.Configuration}, and ignored the options for a new file. For other choices, edit it, or "
                    + "remove it and run this again."
            );
            return;
        }
        if (ClusterNames.FindError(name) is { } error)
            throw new SetupException($"--name: {error}");
        var webhook = await ChooseAsync(
            Webhook,
            "Where should alerts go? Enter the URL of a webhook, or of Slack. It gets a critical test alert, which may page.",
            "none",
            "URL"
        );
        var mode = await ChooseAsync(Repair, ModeQuestion, "propose", "observe", "protect");
        string[] answers = mode is "protect" ? ["yes"] : ["yes", "no"];
        var rows = await ChooseAsync(Rows, "May Primacy read all tables? It needs that to save lost rows.", answers);
        var sequences = await ChooseSequencesAsync(mode);
        var address = IsScripted(Address) ? "none" : await ChooseAsync(Address, AddressQuestion, "none", "HOST:PORT");
        await files.WriteAsync(
            survey,
            new(name, HttpUrl.Parse(webhook), mode, rows is "yes", sequences, address is "none" ? null : address)
        );
    }

    /// <summary>Checks for a script that sets the first options, which works without a later one.</summary>
    bool IsScripted(Option<string?> later) =>
        call.GetValue(later) is null && (!MayAsk || call.GetValue(Rows) is not null);

    /// <summary>
    /// The mode observe moves no sequence, so there the answer only applies after a change of the mode.
    /// </summary>
    async Task<string> ChooseSequencesAsync(string mode) =>
        IsScripted(Sequences) || (mode is "observe" && call.GetValue(Sequences) is null)
            ? "gap"
            : await ChooseAsync(Sequences, SequenceQuestion, "gap", "repair", "no");

    static string DescribeGap(RepairOptions options) =>
        options.SequenceGap == 0
            ? "Sequences get no gap after a failover, so lost rows may come back with other IDs. To avoid that, set "
                + "'sequenceGap: auto' under 'repair' in the file, and run this again."
            : "After a failover, each sequence skips "
                + (options.FitsGapToUse ? "10,000 to 1,000,000" : $"up to {options.SequenceGap}")
                + " numbers, so that lost rows keep their IDs. To prevent that, set sequenceGap to 0 in the file.";

    async Task<bool> CheckAsync(SetupFiles files, WatchOptions options)
    {
        var file = ConsoleOutput.ShellQuoted(files.Configuration);
        var start = StartCommandOf(files.Configuration, AppContext.BaseDirectory);
        _screen.Line();
        var checklist = new SetupChecklist(_screen, options, files.Configuration, call.Time);
        while (!await checklist.RunAsync(firesAlert: !_isRepeated, call.Cancellation))
        {
            if (await AskAsync("Add what is missing, and press Enter to check again (q to quit):") is "")
                continue;
            _screen.Commands("Add what is missing, and then run:", [$"primacy config check --connect {file}", start]);
            return false;
        }
        foreach (var (title, command) in ListNextSteps(checklist.HookFaults, start, _isRepeated))
            _screen.Commands(title, [command]);
        if (options.Notifications.ExternalUrl is { } page && File.Exists(files.Token))
            _screen.Sentences($"Sign in at {new Uri(page, "sign-in")} as admin, with the token in {files.Token}");
        return true;
    }

    public static (string Title, string Command)[] ListNextSteps(List<HookFault> faults, string start, bool isRepeated)
    {
        var end = isRepeated ? ", unless it runs:" : ":";
        if (faults is [])
            return [($"Nothing is missing. Start the service{end}", start)];
        if (faults.Exists(one => !one.IsFixedByInstall))
            return [($"Follow the advice about the hooks above. Then start the service here{end}", start)];
        return
        [
            ("Only the hook is missing. Install Primacy on each member, and run there:", "primacy hooks install"),
            ($"Then start the service here{end}", start),
        ];
    }

    /// <summary>Packages and the tarball have a unit for the default file. A checkout has none.</summary>
    public static string StartCommandOf(string configuration, string programDirectory) =>
        configuration is "/etc/primacy/primacy.yaml"
        && File.Exists(Path.Combine(programDirectory, "../lib/systemd/system/primacy.service"))
            ? "systemctl enable --now primacy"
            : $"primacy watch -c {ConsoleOutput.ShellQuoted(configuration)}";

    /// <summary>Returns the value of an option, or else the answer. The first choice is the default.</summary>
    async Task<string> ChooseAsync(Option<string?> option, string question, params string[] choices)
    {
        var given = call.GetValue(option) ?? (call.GetValue(Yes) ? "" : null);
        while ((given ?? await AskAsync($"{question} [{string.Join('/', choices)}]")) is { } answer)
        {
            if (answer is "" || choices.Any(one => Matches(answer, one)))
                return answer is "" ? choices[0] : answer;
            if (given is not null)
                throw new SetupException($"{option.Name} must be {string.Join(" or ", choices)}");
        }
        throw new SetupException($"without a terminal, set {option.Name} or use the defaults with --yes");
    }

    static bool Matches(string answer, string choice) =>
        choice switch
        {
            "URL" => HttpUrl.Parse(answer) is not null,
            "HOST:PORT" => ServerAddressReader.IsAddress(answer),
            _ => answer == choice,
        };

    async Task<string?> AskPasswordAsync(ConnectionSettings login)
    {
        if (!MayAsk || !(await SurveyedServer.ReadAsync(login, call.Cancellation)).LacksPassword)
            return null;
        return await new Prompt(call).AskPasswordAsync(login.User);
    }

    /// <summary>Returns null if no one can be asked.</summary>
    async Task<string?> AskAsync(string question) => MayAsk ? await new Prompt(call).AskAsync(question) : null;
}
