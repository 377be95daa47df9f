using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Configuration.Setup;
using Primacy.Files;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary><c>primacy init</c> sets up the files and roles for a cluster, and tries them.</summary>
internal sealed class InitCommand(CommandCall call)
{
    static readonly Argument<string[]> Connection = SharedOptions.Connection("One member, with a superuser.");
    static readonly Option<bool> Apply = new("--apply")
    {
        Description = "Run the SQL on the primary, then change the settings in the file, and try the receivers.",
    };
    static readonly Option<bool> DryRun = new("--dry-run")
    {
        Description = "Try the SQL, roll it back, and report what would change. Write no file, and send no alert.",
    };
    static readonly Option<bool> SetPasswords = new("--set-passwords")
    {
        Description = "Give existing roles the passwords in their files. A missing file gets a new one.",
    };
    static readonly Option<string?> Dir = InitQuestions.Text(
        "--dir",
        "DIR",
        "Default: /etc/primacy, or ~/.config/primacy."
    );
    static readonly Option<string?> Name = InitQuestions.Text(
        "--name",
        "NAME",
        "Name the cluster. A new name adds it to an existing file. Default: main."
    );

    const string Examples = """
        primacy init 'host=db1 user=postgres' --repair observe --apply
            Find the members, write the files, create a role that can read no rows, send a test alert
            and print a checklist. Exit with 0 if nothing is missing. A second run adds new members.
        primacy init 'host=db1 user=postgres' --repair protect --apply
            Change the mode in the file, and grant what is missing.
        primacy init 'host=db1 user=postgres' --yes --webhook https://alerts/hook --repair protect
            Ask nothing, write the files, and print the SQL instead of running it. Send no alert.
            The superuser's password comes from PGPASSWORD or ~/.pgpass.
        primacy init 'host=db1 user=postgres' --dry-run --output json
            Report in 'changed' whether a run with --apply would change anything.
        """;

    static readonly HelpSection Files = new(
        "Files",
        """
        Also without --apply, init writes primacy.yaml, admin.token and a password file for each role to DIR.
        In an existing primacy.yaml, it adds new members. Only with --apply, it also adds a cluster, and
        changes what the options ask for.
        """
    );

    readonly ConsoleOutput _screen = call.IsJson ? new(TextWriter.Null) : call.Screen;
    readonly InitQuestions _questions = new(call);

    /// <summary>A sentence for each change of a file or of the server.</summary>
    readonly List<string> _changes = [];

    bool Applies => call.GetValue(Apply);

    bool IsDryRun => call.GetValue(DryRun);

    public static Command Create(CliServices services)
    {
        var command = new CliCommand("init", "Set up the configuration and the roles for a cluster.", Examples, Files)
        {
            Arguments = { Connection },
            Options = { Apply, DryRun, SetPasswords, Dir, Name },
            Action = new CommandAction(call => new InitCommand(call).RunAsync(), services),
        };
        foreach (var option in InitQuestions.Options.Append(SharedOptions.Output))
            command.Options.Add(option);
        return command;
    }

    async Task<int> RunAsync()
    {
        try
        {
            if (await SetUpAsync() is not { } report)
                return ExitCodes.Failed;
            if (call.IsJson)
                call.Output.WriteLine(JsonSerializer.Serialize(report, InitJson.Default.InitReport));
            return report.Ready || (IsDryRun && report.Changed) ? ExitCodes.Success : ExitCodes.Failed;
        }
        catch (Exception fault) when (fault is SetupException || ConnectionErrors.IsExpected(fault))
        {
            return call.Fail(ConsoleOutput.Sanitize(fault.Message));
        }
    }

    /// <summary>Returns null if a configuration is invalid, after its errors are printed.</summary>
    async Task<InitReport?> SetUpAsync()
    {
        if (call.GetValue(Connection) is not [var conninfo])
            throw new SetupException("one connection string is required, in quotes: 'host=db1 user=postgres'");
        if (IsDryRun && Applies)
            throw new SetupException("--apply and --dry-run are mutually exclusive");
        var files = LocateFiles();
        if (
            call.Load(new() { Connections = [conninfo] }) is not { Clusters: [var given] }
            || LoadDeclared(files) is not { } declared
        )
            return null;
        var survey = await SurveyAsync(given, declared);
        var before = File.Exists(files.Configuration)
            ? await File.ReadAllTextAsync(files.Configuration, call.Cancellation)
            : null;
        var (first, draft, name) = await DraftAsync(files.Configuration, before, survey);
        await WriteFilesAsync(files, before, first, draft[name]);
        _changes.AddRange(draft.Changes);
        var script = await SetUpRolesAsync(survey, draft.Options, draft[name]);
        await SetUpPatroniAsync(survey, draft.Options, draft[name]);
        var report = new InitReport(name, _changes.Count > 0, _changes, false, [], script?.Unneeded ?? []);
        if (IsDryRun)
            _screen.Section(
                report.Changed ? "With --apply, init would do this:" : "Result:",
                report.Changed ? _changes : ["Nothing would change."]
            );
        // The checklist would only find what this run has left out.
        if (IsDryRun && report.Changed)
            return report;
        if (!Applies && draft.Changes is not [])
        {
            _screen.Section("These changes are pending until you add --apply:", draft.Changes);
            return report with { Missing = [.. draft.Changes.Select(one => $"pending: {one}")] };
        }
        await ReplaceAsync(files, first.Text, draft);
        if (call.Load(new() { ConfigFile = files.Configuration }) is not { } options)
            return null;
        // With other clusters in the file, the installation probably works already.
        var isFirstSetUp = before is null || (script is { CreatesMonitoringRole: true } && options.Clusters.Count == 1);
        var missing = await CheckAsync(
            files,
            options with
            {
                Clusters = [options.Clusters.First(one => one.Name == name)],
            },
            isRepeated: !isFirstSetUp
        );
        if (before is not null && draft.Text != before)
            AdviseReload(draft.NeedsRestart);
        return report with { Ready = missing is [], Missing = missing };
    }

    void AdviseReload(bool needsRestart) =>
        _screen.Commands(
            $"A running service uses the changed file after {(needsRestart ? "a restart" : "SIGHUP, or")}:",
            [needsRestart ? "systemctl restart primacy" : "systemctl reload primacy"]
        );

    async Task<ClusterSurvey> SurveyAsync(ClusterOptions given, IReadOnlyList<ClusterOptions> declared)
    {
        var logins = Secure(given, declared);
        if (await _questions.AskPasswordAsync(logins[0]) is { } password)
            logins = [.. logins.Select(one => one with { Password = password })];
        var survey = await ClusterSurvey.RunAsync(logins, new(declared), call.Cancellation);
        foreach (var one in survey.Members)
        {
            var role = one.IsPrimary ? ", the primary" : "";
            _screen.Sentences(
                $"Found {survey.NameOf(one)} at {one}{(one.IsSilent ? ", which does not respond" : role)}"
            );
        }
        // An old primary that returns with the former password could not be fenced.
        if (call.GetValue(SetPasswords) && survey.Members.FirstOrDefault(one => one.IsSilent) is { } silent)
            throw new SetupException(
                $"--set-passwords requires that all members respond, because {silent} would keep the former passwords. "
                    + "Leave those in the password files, and run this again when that member is a standby"
            );
        _screen.Sentences("If a standby is missing here, run this command again when that standby streams.");
        foreach (var limit in LimitedExtensions.Describe(survey.Primary["libraries"] ?? ""))
            _screen.Paragraph(limit);
        await WarnOfSharedHostAsync(survey);
        return survey;
    }

    async Task WarnOfSharedHostAsync(ClusterSurvey survey)
    {
        var local = new List<InstanceId>();
        foreach (var member in survey.Members)
        {
            if (await HostAddresses.IsOfThisHostAsync(member.Login.Host, call.Cancellation))
                local.Add(new(survey.NameOf(member)));
        }
        if (local is [] || survey.Members is [_])
            return;
        // Beside JSON, the text goes to standard error.
        (call.IsJson ? new ConsoleOutput(call.Error) : _screen).Paragraph(
            $"Warning: this host also runs {HumanReadable.List(local)}. A network partition leaves the service "
                + "on the side of this host, so a primary here keeps acknowledging commits while the other members "
                + "promote a standby. If you can, run the service on a host without a member."
        );
    }

    /// <summary>
    /// Returns the configuration that is written first, which is a new file or has new members. The second one also has
    /// the changed settings of an existing file, and is written after the SQL has succeeded.
    /// </summary>
    async Task<(SetupDraft First, SetupDraft Final, string Cluster)> DraftAsync(
        string path,
        string? text,
        ClusterSurvey survey
    )
    {
        var name = call.GetValue(Name);
        if (name is not null && ClusterNames.FindError(name) is { } error)
            throw new SetupException($"--name: {error}");
        if (text is null)
        {
            var chosen = await _questions.ChooseAllAsync(name ?? "main", isNewFile: true);
            var created = Open(SetupTemplate.ForFile(survey, chosen));
            return (created, created, chosen.Name);
        }
        var first = Open(text);
        if (survey.Cluster is { } found)
        {
            if (name is not null && name != found)
                throw new SetupException(
                    $"these servers are the cluster {found} in {path}: use --name {found}, or rename it there"
                );
            var unlisted = await survey.FindUnlistedAsync(first[found], first.Options.Clusters, call.Cancellation);
            if (unlisted is not [])
                first.AddMembers(found, survey, unlisted);
            var changed = Open(first.Text);
            changed.Apply(_questions.ReadOptions(found));
            return (first, changed, found);
        }
        if (name is null || first.Options.Clusters.Any(one => one.Name == name))
            throw new SetupException($"no cluster in {path} has {survey.Primary}: to add one, give --name a new name");
        var choices = await _questions.ChooseAllAsync(name, isNewFile: false);
        var draft = Open(text);
        draft.AddCluster(survey, choices);
        draft.Apply(choices);
        return (first, draft, name);

        SetupDraft Open(string content) => new(path, content, call.Services.Environment);
    }

    async Task WriteFilesAsync(SetupFiles files, string? before, SetupDraft draft, ClusterOptions cluster)
    {
        string?[] secrets =
        [
            before is null ? files.Token : null,
            cluster.Instances[0].Connection.PasswordFile,
            cluster.RepairLogin?.PasswordFile,
        ];
        string[] created = [.. secrets.OfType<string>().Distinct().Where(path => !File.Exists(path))];
        // Any other name may be a password, which a file of that name would show to everyone.
        if (Array.Find(created, path => path != files.Token && Path.GetExtension(path) is not ".password") is { } other)
            throw new SetupException(
                $"the password file {InputFile.Show(other)} does not exist. Create it, or let 'passwordFile' end with "
                    + ".password, so that init creates it"
            );
        _changes.AddRange(created.Select(path => $"Write {path}."));
        _changes.AddRange(before is null ? [$"Write {files.Configuration}."] : draft.Changes);
        if (IsDryRun)
            return;
        Directory.CreateDirectory(Path.GetDirectoryName(files.Configuration)!);
        foreach (var path in created)
            await files.CreateAsync(path);
        if (before is null)
            await files.CreateAsync(files.Configuration, draft.Text.TrimEnd());
        else
            await ReplaceAsync(files, before, draft);
    }

    async Task ReplaceAsync(SetupFiles files, string before, SetupDraft draft)
    {
        if (draft.Changes is [])
            return;
        await SetupFiles.ReplaceAsync(files.Configuration, before, draft.Text);
        _screen.Section("These changes are made:", draft.Changes);
    }

    /// <summary>Runs, tries or prints the SQL. Returns null for a standby cluster, which needs none.</summary>
    async Task<SetupScript?> SetUpRolesAsync(ClusterSurvey survey, WatchOptions options, ClusterOptions cluster)
    {
        if (!survey.Primary.IsPrimary)
        {
            _screen.Paragraph(
                $"{cluster.Name} is a standby cluster, so init runs no SQL. Its roles and their passwords replicate "
                    + "from the other site, and its password files must have the same content as those of that site."
            );
            return null;
        }
        if (cluster.Repair is not RepairMode.Observe)
            _screen.Paragraph(DescribeGap(cluster.RepairOptions));
        var script = new SetupScript(survey.Primary, call.GetValue(SetPasswords));
        var (saving, primary) = (options.Splits.PolicyOf(cluster), survey.NameOf(survey.Primary));
        if (await script.AddDatabaseAsync(cluster, Applies, call.Cancellation) is { } creation)
            _changes.Add(creation);
        await script.PrepareAsync(cluster, saving, call.Cancellation);
        if (Applies || IsDryRun || call.IsJson)
        {
            var changes = await script.TryAsync(call.Cancellation);
            _changes.AddRange(changes);
            if (Applies)
            {
                _screen.Section(
                    changes is []
                        ? $"The roles on {primary} are set up already:"
                        : $"Setting up on {primary} (without --apply, init prints this SQL):",
                    [.. SetupScript.Summarize(cluster, saving)]
                );
                await script.ApplyAsync(call.Time, call.Cancellation);
            }
        }
        else
            _screen.Commands($"Add --apply, or run this in psql as a superuser on {primary}:", [.. script.Lines]);
        _screen.Section("These sequences get no gap, so new rows can take the IDs of lost ones:", script.WithoutGap);
        _screen.Section("Privileges that init does not revoke:", script.Unneeded);
        return script;
    }

    async Task SetUpPatroniAsync(ClusterSurvey survey, WatchOptions options, ClusterOptions cluster)
    {
        if (
            cluster is not { Repair: not RepairMode.Observe, Managers.Patroni: { } patroni }
            || !survey.Primary.IsPrimary
            || !options.Splits.PolicyOf(cluster).SavesRows
            || !(Applies || IsDryRun || call.IsJson)
        )
            return;
        using var setup = new PatroniSetup(patroni, call.Time);
        var changes = await setup.RunAsync(Applies, call.Cancellation);
        _changes.AddRange(changes);
        if (Applies)
            _screen.Section("These changes keep Patroni from deleting lost commits:", changes);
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

    static string DescribeGap(RepairOptions options) =>
        options.SequenceGap == 0
            ? "Sequences get no gap after a failover, so lost rows may come back with other IDs. To avoid that, run "
                + "this again with --sequences gap, which sets 'sequenceGap: auto'."
            : "After a failover, each sequence skips "
                + (options.FitsGapToUse ? "10,000 to 1,000,000" : $"up to {options.SequenceGap}")
                + " numbers, so that lost rows keep their IDs. To prevent that, set sequenceGap to 0 in the file.";

    /// <summary>Prints the checklist and the next steps, and returns what is missing.</summary>
    /// <param name="isRepeated">False for the first set-up, which pages the receivers unless a program runs it.</param>
    async Task<List<string>> CheckAsync(SetupFiles files, WatchOptions options, bool isRepeated)
    {
        var file = ConsoleOutput.ShellQuoted(files.Configuration);
        var start = StartCommandOf(files.Configuration, AppContext.BaseDirectory);
        _screen.Line();
        var checklist = new SetupChecklist(_screen, options, files.Configuration, call.Time)
        {
            // A program may run this for each cluster, many times a day.
            TriesReceivers = Applies && (!call.IsJson || _changes.Count > 0),
        };
        while (!await checklist.RunAsync(firesAlert: !isRepeated && !call.IsJson, call.Cancellation))
        {
            if (await _questions.AskAsync("Add what is missing, and press Enter to check again (q to quit):") is "")
                continue;
            _screen.Commands("Add what is missing, and then run:", [$"primacy config check --connect {file}", start]);
            return checklist.Missing;
        }
        foreach (var (title, command) in ListNextSteps(checklist.HookFaults, checklist.HasOtherGaps, start, isRepeated))
            _screen.Commands(title, [command]);
        if (options.Notifications.ExternalUrl is { } page && File.Exists(files.Token))
            _screen.Sentences($"Sign in at {new Uri(page, "sign-in")} as admin, with the token in {files.Token}");
        return [];
    }

    public static (string Title, string Command)[] ListNextSteps(
        List<HookFault> faults,
        bool hasOtherGaps,
        string start,
        bool isRepeated
    )
    {
        var end = isRepeated ? ", unless it runs:" : ":";
        if (hasOtherGaps)
            return
            [
                (
                    $"The cluster is only partly protected until you follow the advice above. Start the service{end}",
                    start
                ),
            ];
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
}

/// <summary>The JSON of <c>primacy init</c>.</summary>
/// <param name="Changed">True if the run has changed something or, without --apply, would do so.</param>
/// <param name="Missing">The checklist's missing points, or pending changes. None if a dry run finds changes.</param>
/// <param name="Unneeded">Sentences about privileges that the roles have, and that the mode does not need.</param>
internal sealed record InitReport(
    string Cluster,
    bool Changed,
    IReadOnlyList<string> Changes,
    bool Ready,
    IReadOnlyList<string> Missing,
    IReadOnlyList<string> Unneeded
);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(InitReport))]
internal sealed partial class InitJson : JsonSerializerContext;
