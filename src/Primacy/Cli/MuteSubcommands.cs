using System.CommandLine;
using System.Text.Json.Serialization.Metadata;
using Primacy.Configuration;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>The subcommands that silences and maintenance windows share: list them, and end them.</summary>
/// <param name="path">The path of the API resource.</param>
/// <param name="examples">The examples of the command.</param>
internal sealed class MuteSubcommands<T>(string path, HelpSection examples)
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

    public CliCommand List(string description, string emptyText)
    {
        var command = new CliCommand("list", description, examples)
        {
            All,
            ServiceConnection.Options,
            SharedOptions.Output,
        };
        command.SetAction(
            (arguments, cancellation) =>
                ServiceClient.ShowAsync(
                    arguments,
                    arguments.GetValue(All) ? $"{path}?all=true" : path,
                    ListType,
                    (screen, all) => Write(screen, all, emptyText),
                    cancellation
                )
        );
        return command;
    }

    public CliCommand End(string name, string description, string idDescription)
    {
        var ids = new Argument<string[]>("ID") { Description = idDescription, Arity = ArgumentArity.OneOrMore };
        var command = new CliCommand(name, description, examples)
        {
            ids,
            Reason,
            ServiceConnection.Options,
            SharedOptions.Output,
        };
        command.SetAction(
            async (arguments, cancellation) =>
            {
                var worst = ExitCodes.Success;
                foreach (var name in arguments.GetRequiredValue(ids))
                foreach (var id in await FindAsync(arguments, name, cancellation))
                    worst = Math.Max(worst, await EndAsync(arguments, id, cancellation));
                return worst;
            }
        );
        return command;
    }

    /// <summary>Returns the IDs of the items of a cluster, or the name itself if it is an ID.</summary>
    async Task<IReadOnlyList<string>> FindAsync(ParseResult arguments, string name, CancellationToken cancellation)
    {
        if (Guid.TryParse(name, out _))
            return [name];
        var request = ServiceRequest.Get(path);
        var type = ListType(ApiJson.Compact);
        var all = await ServiceClient.RequestAsync(arguments, request, type, cancellation) ?? [];
        string[] found = [.. all.Where(one => IsOf(one, name)).Select(IdOf)];
        // The service reports an unknown ID.
        return found.Length > 0 ? found : [name];
    }

    Task<int> EndAsync(ParseResult arguments, string id, CancellationToken cancellation) =>
        ServiceClient.ShowAsync(
            arguments,
            ServiceRequest.Delete($"{path}/{Uri.EscapeDataString(id)}", arguments.GetValue(Reason)),
            ItemType,
            (screen, _) => screen.Line($"{id} has ended"),
            cancellation
        );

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
internal sealed class MuteTimeOptions
{
    readonly TimeProvider _time;

    public MuteTimeOptions(TimeProvider time)
    {
        _time = time;
        For = new("--for") { Description = "The duration, such as 30m, 2h or 1h30m.", HelpName = "TIME" };
        For.Validators.Add(result => CheckDuration(result.Tokens[0].Value, result));
        Until = New("--until", "The end, instead of --for");
        From = New("--from", "The start, if not now");
    }

    public Option<string?> For { get; }

    public Option<string?> Until { get; }

    public Option<string?> From { get; }

    /// <summary>Reports an error unless exactly one of <c>--for</c> and <c>--until</c> is given.</summary>
    public void RequireEnd(System.CommandLine.Parsing.CommandResult result)
    {
        var hasDuration = result.GetResult(For) is not null;
        var hasEnd = result.GetResult(Until) is not null;
        if (hasDuration == hasEnd)
            result.AddError("either --for TIME or --until TIME is required");
    }

    public DateTimeOffset? GetStart(ParseResult arguments) =>
        arguments.GetValue(From) is { } text ? Instant.Parse(text, _time.GetUtcNow()) : null;

    public DateTimeOffset GetEnd(ParseResult arguments)
    {
        var now = _time.GetUtcNow();
        return arguments.GetValue(Until) is { } text
            ? Instant.Parse(text, now)!.Value
            : (GetStart(arguments) ?? now) + DurationSyntax.Parse(arguments.GetRequiredValue(For)!)!.Value;
    }

    Option<string?> New(string name, string description)
    {
        var option = new Option<string?>(name)
        {
            Description = $"{description}: 2026-03-01T03:00:00Z, or 03:00 (today, UTC).",
            HelpName = "TIME",
        };
        option.Validators.Add(result =>
        {
            if (Instant.Parse(result.Tokens[0].Value, _time.GetUtcNow()) is null)
                result.AddError($"{name} must be a time such as {Instant.Forms}, got '{result.Tokens[0].Value}'");
        });
        return option;
    }

    static void CheckDuration(string text, System.CommandLine.Parsing.SymbolResult result)
    {
        if (DurationSyntax.Parse(text) is not { Ticks: > 0 })
            result.AddError($"--for must be a duration such as 30m, 2h or 1h30m, got '{text}'");
    }
}
