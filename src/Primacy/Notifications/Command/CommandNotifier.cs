using Primacy.Notifications.Messages;
using Primacy.Notifications.Webhook;
using Primacy.Programs;

namespace Primacy.Notifications.Command;

/// <summary>
/// Runs a program with the webhook's JSON on its standard input. Exit code 0 is success; 64, 78, 126 and 127 mean a
/// wrong configuration (see sysexits.h and the shell); any other code is retried.
/// </summary>
internal sealed class CommandNotifier(CommandOptions options, NotifierContext context) : IGroupNotifier
{
    const int OutputMax = 4096;

    /// <summary>Environment variables that the program inherits. The others may hold passwords of Primacy.</summary>
    static readonly string[] Inherited =
    [
        "PATH",
        "HOME",
        "USER",
        "LANG",
        "TZ",
        "TMPDIR",
        "SSL_CERT_FILE",
        "SSL_CERT_DIR",
    ];

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        var message = IncidentMessage.Of(group, context);
        var call = new ProgramCall(options.Program, options.Arguments)
        {
            Inherits = Inherited.Contains,
            Variables =
            {
                ["PRIMACY_TITLE"] = message.Title,
                ["PRIMACY_TEXT"] = TextSanitizer.Truncate(message.Text, 32 * 1024),
            },
            Input = WebhookMessage.Of(group, context.Receiver, context.ExternalUrl).ToJson(),
            // Reading ends only when every process that holds the output has exited.
            KillsChildren = true,
            OutputBytesMax = OutputMax,
        };
        using var deadline = new CancellationTokenSource(options.Timeout, context.Time);
        try
        {
            var result = await call.RunUntilAsync(deadline.Token);
            context.Answered?.Invoke($"exit code {result.ExitCode}");
            return deadline.IsCancellationRequested
                ? new DeliveryOutcome.Failed(
                    $"was still running after {options.Timeout.TotalSeconds:0.###} s and was killed"
                )
                : Outcome(result.ExitCode, ToReason(result.Errors) ?? ToReason(result.Output));
        }
        catch (ProgramStartException exception)
        {
            return new DeliveryOutcome.Rejected(exception.Message);
        }
    }

    public void Dispose() { }

    static string? ToReason(string output)
    {
        var line = TextSanitizer.ToSingleLine(output, TextSanitizer.ReasonLengthMax);
        return line.Length > 0 ? line : null;
    }

    static DeliveryOutcome Outcome(int code, string? output)
    {
        var details = output is null ? "" : $": {output}";
        return code switch
        {
            0 => DeliveryOutcome.Accepted,
            64 or 78 or 126 or 127 => new DeliveryOutcome.Rejected($"ended with exit code {code}{details}"),
            _ => new DeliveryOutcome.Failed($"ended with exit code {code}{details}"),
        };
    }
}

/// <summary>A program on this machine that runs for each notification and reads it as JSON.</summary>
internal sealed record CommandOptions : ReceiverOptions
{
    /// <summary>Path of the program, or a name to look up in PATH.</summary>
    public required string Program { get; init; }

    public required EquatableArray<string> Arguments { get; init; }

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var run = settings.Texts("run");
        if (run.Count == 0 && !settings.Has("run"))
            settings.AddError("run", "'run' is required: a list with the program and its arguments");
        return run.Count == 0 ? null : new CommandOptions { Program = run[0], Arguments = [.. run.Skip(1)] };
    }

    public override INotifier Open(NotifierContext context) => new CommandNotifier(this, context);
}
