using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json.Serialization.Metadata;
using Primacy.Configuration;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>The subcommands that silences and maintenance windows share: add, list and end.</summary>
/// <param name="path">The path of the API resource.</param>
internal sealed class MuteSubcommands<T>(string path, string examples)
    where T : class
{
    static readonly Option<bool> All = new("--all") { Description = "Include expired ones." };

    static readonly Option<string?> Reason = new("--comment", "-m")
    {
        Description = "The reason, for the audit log.",
        HelpName = "TEXT",
    };

    public required Func<ApiJson, JsonTypeInfo<T>> ItemType { get; init; }

    public required Func<ApiJson, JsonTypeInfo<IReadOnlyList<T>>> ListType { get; init; }

    public required Func<T, string> IdOf { get; init; }

    /// <summary>Returns true if the item mutes exactly the cluster with this name.</summary>
    public required Func<T, string, bool> IsOf { get; init; }

    /// <summary>The columns of the list.</summary>
    public required IReadOnlyList<(string Column, Func<T, string> Value)> Columns { get; init; }

    public CliCommand Add(
        CliServices services,
        string description,
        Argument subject,
        Func<CommandCall, MuteTimeOptions, Task<int>> add,
        params HelpSection[] sections
    )
    {
        var times = new MuteTimeOptions(services.Time);
        return new CliCommand("add", description, examples, sections)
        {
            Arguments = { subject },
            Options =
            {
                times.For,
                times.Until,
                times.From,
                SharedOptions.MuteComment,
                ServiceConnection.Options,
                SharedOptions.Output,
            },
            Validators = { times.RequireEnd },
            Action = new CommandAction(call => add(call, times), services),
        };
    }

    public CliCommand List(CliServices services, string description, string emptyText) =>
        new("list", description, examples)
        {
            Options = { All, ServiceConnection.Options, SharedOptions.Output },
            Action = new CommandAction(call => ListAsync(call, emptyText), services),
        };

    public CliCommand End(CliServices services, string name, string description, string idDescription)
    {
        var ids = new Argument<string[]>("ID") { Description = idDescription, Arity = ArgumentArity.OneOrMore };
        return new CliCommand(name, description, examples)
        {
            Arguments = { ids },
            Options = { Reason, ServiceConnection.Options, SharedOptions.Output },
            Action = new CommandAction(call => EndAsync(call, call.GetRequiredValue(ids)), services),
        };
    }

    Task<int> ListAsync(CommandCall call, string emptyText) =>
        call.Api.ShowAsync(
            call.GetValue(All) ? $"{path}?all=true" : path,
            ListType(ApiJson.Readable),
            (screen, all) => Write(screen, all, emptyText)
        );

    async Task<int> EndAsync(CommandCall call, string[] names)
    {
        var (worst, type) = (ExitCodes.Success, ItemType(ApiJson.Readable));
        foreach (var name in names)
        {
            if (await FindAsync(call, name) is not { } ids)
                return ExitCodes.Failed;
            foreach (var id in ids)
            {
                var request = ServiceRequest.Delete($"{path}/{Uri.EscapeDataString(id)}", call.GetValue(Reason));
                var code = await call.Api.ShowAsync(request, type, (screen, _) => screen.Line($"{id} has ended"));
                worst = Math.Max(worst, code);
            }
        }
        return worst;
    }

    /// <summary>Returns the IDs of the items of a cluster, or the name if it is an ID; null after an error.</summary>
    async Task<IReadOnlyList<string>?> FindAsync(CommandCall call, string name)
    {
        if (Guid.TryParse(name, out _))
            return [name];
        if (await call.Api.GetAsync(path, ListType(ApiJson.Compact)) is not { } all)
            return null;
        string[] found = [.. all.Where(one => IsOf(one, name)).Select(IdOf)];
        // The service reports an unknown ID.
        return found.Length > 0 ? found : [name];
    }

    void Write(ConsoleOutput screen, IReadOnlyList<T> all, string emptyText)
    {
        if (all.Count == 0)
            screen.Line(emptyText);
        else
            screen.Table(
                [.. Columns.Select(column => column.Column)],
                all.Select(one => Columns.Select(column => column.Value(one)).ToArray())
            );
    }
}

/// <summary>
/// The options <c>--for</c>, <c>--until</c> and <c>--from</c> of silences, acknowledgements and maintenance windows.
/// </summary>
internal sealed class MuteTimeOptions(TimeProvider time)
{
    public Option<string?> For { get; } =
        new("--for")
        {
            Description = "The duration, such as 30m, 2h or 1h30m.",
            HelpName = "TIME",
            Validators = { CheckDuration },
        };

    public Option<string?> Until { get; } = New("--until", "The end, instead of --for", time);

    public Option<string?> From { get; } = New("--from", "The start, if not now", time);

    /// <summary>Reports an error unless exactly one of <c>--for</c> and <c>--until</c> is given.</summary>
    public void RequireEnd(CommandResult result)
    {
        var hasDuration = result.GetResult(For) is not null;
        var hasEnd = result.GetResult(Until) is not null;
        if (hasDuration == hasEnd)
            result.AddError("either --for TIME or --until TIME is required");
    }

    public DateTimeOffset? GetStart(CommandCall call) =>
        call.GetValue(From) is { } text ? Instant.Parse(text, time.GetUtcNow()) : null;

    public DateTimeOffset GetEnd(CommandCall call)
    {
        var now = time.GetUtcNow();
        return call.GetValue(Until) is { } text
            ? Instant.Parse(text, now)!.Value
            : (GetStart(call) ?? now) + DurationSyntax.Parse(call.GetRequiredValue(For)!)!.Value;
    }

    static Option<string?> New(string name, string description, TimeProvider time)
    {
        var option = new Option<string?>(name)
        {
            Description = $"{description}: 2026-03-01T03:00:00Z, or 03:00 (today, UTC).",
            HelpName = "TIME",
        };
        option.Validators.Add(result =>
        {
            if (Instant.Parse(result.Tokens[0].Value, time.GetUtcNow()) is null)
                result.AddError($"{name} must be a time such as {Instant.Forms}, got '{result.Tokens[0].Value}'");
        });
        return option;
    }

    static void CheckDuration(OptionResult result)
    {
        var text = result.Tokens[0].Value;
        if (DurationSyntax.Parse(text) is not { Ticks: > 0 })
            result.AddError($"--for must be a duration such as 30m, 2h or 1h30m, got '{text}'");
    }
}
