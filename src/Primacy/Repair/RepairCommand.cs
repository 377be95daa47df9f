using System.Globalization;
using System.IO.Enumeration;
using System.Text.RegularExpressions;
using Primacy.Notifications.Messages;
using Primacy.Programs;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>A configured command with the values of one server in its placeholders. It runs without a shell.</summary>
internal sealed partial class RepairCommand
{
    const int OutputMax = 400;

    /// <summary>
    /// repmgr's exit code ERR_DB_CONN. Its rejoin connects to the primary before it changes anything.
    /// </summary>
    const int RepmgrCannotConnect = 6;

    /// <summary>The inherited environment variables; * ends a prefix. Others may hold passwords of Primacy.</summary>
    static readonly string[] Inherited =
    [
        "PATH",
        "HOME",
        "USER",
        "TZ",
        "TMPDIR",
        "SSL_CERT_*",
        "SSH_AUTH_SOCK",
        "KUBE*",
        "DOTNET_ROOT*",
    ];

    readonly string[] _words;
    string? _unsafeValue;

    /// <param name="template">The program and its arguments.</param>
    /// <param name="podNamespace">The namespace of the server's pod; null if it has none.</param>
    /// <param name="primary">The primary to keep; null if the command has no placeholders for it.</param>
    public RepairCommand(
        EquatableArray<string> template,
        string cluster,
        string? podNamespace,
        Instance server,
        Instance? primary
    )
    {
        _words = [.. template.Select(word => Placeholder().Replace(word, match => Checked(match.Groups[1].Value)))];

        // ssh passes its arguments to a shell, and a leading hyphen would make an option.
        string Checked(string name)
        {
            var value = ValueOf(name) ?? "";
            if (!PlainValue().IsMatch(value))
                _unsafeValue = $"{{{name}}} would be '{value}', which is empty or not safe in a command.";
            return value;
        }

        string? ValueOf(string name) =>
            name switch
            {
                "cluster" => cluster,
                "namespace" => podNamespace,
                "instance" => server.Id.Name,
                "host" => server.Host,
                "port" => server.Port.ToString(CultureInfo.InvariantCulture),
                "primary" => primary?.Id.Name,
                "primaryHost" => primary?.Host,
                "primaryPort" => primary?.Port.ToString(CultureInfo.InvariantCulture),
                _ => null,
            };
    }

    RepairCommand(string[] words, string? unsafeValue) => (_words, _unsafeValue) = (words, unsafeValue);

    public static IReadOnlyList<string> ServerPlaceholders { get; } =
    ["cluster", "namespace", "instance", "host", "port"];

    public static IReadOnlyList<string> AllPlaceholders { get; } =
    [.. ServerPlaceholders, "primary", "primaryHost", "primaryPort"];

    /// <summary>Null for the user of this process.</summary>
    public CommandUser? User { get; init; }

    /// <summary>The exact command line for a plan, or the reason why it cannot run.</summary>
    public ActionAvailability Availability =>
        _words.Length == 0 ? ActionAvailability.NotApplicable
        : _unsafeValue is { } reason
            ? new ActionAvailability.Impossible(reason, "Use names of letters, digits and . _ : / - only.")
        : !IsInstalled(_words[0])
            ? new ActionAvailability.Impossible(
                $"The program {_words[0]} was not found.",
                "Install it where Primacy runs."
            )
        : new ActionAvailability.Possible($"Runs: {string.Join(' ', _words.Select(ShellWord.Of))}", "");

    /// <summary>True if it ends with repmgr's rejoin, which makes no new copy when a rewind is not enough.</summary>
    public bool OnlyRewinds => RepmgrRejoin().IsMatch(string.Join(' ', _words));

    /// <summary>Returns the same rejoin as a dry run; null if that is not provably safe.</summary>
    public RepairCommand? ToDryRun() =>
        DryRunSyntax.Derive(_words) is { } words ? new(words, _unsafeValue) { User = User } : null;

    public static IEnumerable<string> FindPlaceholders(string word) =>
        Placeholder().Matches(word).Select(match => match.Groups[1].Value);

    /// <summary>
    /// Runs the command. It is done if its exit code is 0; the outcome contains the end of its output.
    /// </summary>
    public async Task<StepResult> RunAsync(TimeSpan timeout, TimeProvider time, CancellationToken cancellation)
    {
        if (Availability is ActionAvailability.Impossible impossible)
            return StepResult.Failed($"{impossible.Reason} {impossible.Remedy}");
        var call = new ProgramCall(_words[0], _words[1..])
        {
            Inherits = name => Inherited.Any(one => FileSystemName.MatchesSimpleExpression(one, name, false)),
            // Ansible refuses to run with any other encoding.
            Variables = { ["LC_ALL"] = "C.UTF-8" },
            User = User?.Name,
            WorkingDirectory = "/",
            Input = [],
            KillsChildren = true,
            // A server that the command has started may hold the output open.
            OutputTimeout = TimeSpan.FromSeconds(2),
        };
        if (User is not null)
            (call.Variables["USER"], call.Variables["HOME"]) = User;
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            var result = await call.RunAsync(deadline.Token);
            var lines = $"{result.Output}\n{result.Errors}".Split('\n').Where(line => line.Length > 0).TakeLast(3);
            var output = TextSanitizer.ToSingleLine(string.Join(' ', lines), OutputMax).TrimEnd('.');
            return new(
                result.IsSuccess,
                $"The command ended with exit code {result.ExitCode}{(output.Length > 0 ? ": " : "")}{output}."
            )
            {
                IsPassing = OnlyRewinds && result.ExitCode == RepmgrCannotConnect,
            };
        }
        catch (ProgramStartException fault)
        {
            return StepResult.Failed($"The command failed: {fault.Message}.");
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            return StepResult.Failed(
                $"The command was killed after {timeout.TotalSeconds:F0} s, and its effect is unknown."
            ) with
            {
                HasTimedOut = true,
            };
        }
    }

    static bool IsInstalled(string program) =>
        Path.IsPathRooted(program) ? File.Exists(program) : ProgramCall.FindInPath(program) is not null;

    [GeneratedRegex(@"\brepmgr\b.* node +rejoin\b[^|;&\n]*$")]
    private static partial Regex RepmgrRejoin();

    /// <summary>A name in braces, unless it is a variable of a shell.</summary>
    [GeneratedRegex(@"(?<!\$)\{([A-Za-z]+)\}")]
    private static partial Regex Placeholder();

    [GeneratedRegex(@"\A[\w./:][\w./:-]*\z")]
    private static partial Regex PlainValue();
}
