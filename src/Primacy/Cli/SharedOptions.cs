using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Configuration;
using Primacy.Notifications.Http;

namespace Primacy.Cli;

/// <summary>Options and arguments that several commands share.</summary>
internal static class SharedOptions
{
    public static HelpSection Connections { get; } =
        new(
            "Connection strings",
            """
            CONNINFO is a libpq connection string, 'host=db1,db2 user=primacy' or postgresql://primacy@db1,db2/, that
            lists every host of one cluster. PGUSER, PGPASSWORD, PGPASSFILE, PGSSLMODE, ~/.pgpass and so on work as
            with psql. Only the default database differs: it is 'postgres', not the user's name.
            """
        );

    public static Argument<string[]> Connection(string description)
    {
        var argument = new Argument<string[]>("CONNINFO")
        {
            Description = description,
            Arity = ArgumentArity.ZeroOrMore,
        };
        argument.Validators.Add(RejectOptions);
        return argument;
    }

    public static Argument<string> Cluster { get; } = new("CLUSTER") { Description = "The name of the cluster." };

    public static Option<string?> Config { get; } =
        new("--config", "-c") { Description = "Read clusters and settings from a YAML file.", HelpName = "FILE" };

    public static Option<string[]> Name { get; } =
        new("--name", "-n")
        {
            Description =
                "Name the cluster of a CONNINFO. Repeat it for each CONNINFO, in order. Default: its first host.",
            HelpName = "NAME",
        };

    public static Option<string[]> Patroni { get; } =
        new("--patroni")
        {
            Description = "Query Patroni's REST API at this URL. Repeat it for each member.",
            HelpName = "URL",
        };

    public static Option<string?> Timeout { get; } =
        new("--timeout")
        {
            Description = "Set the timeout of a probe, including the connection, 50ms to 1m. Default: 2s.",
            HelpName = "TIME",
        };

    /// <summary>The comment of a new silence or maintenance window.</summary>
    public static Option<string> MuteComment { get; } =
        new("--comment", "-m")
        {
            Description = "The reason, shown to the on-call engineer.",
            HelpName = "TEXT",
            Required = true,
        };

    public static Option<string> Output { get; } = OutputOption("text", "json");

    public static Option<string> OutputWithCsv { get; } = OutputOption("text", "json", "csv", "html", "draft");

    static Uri UrlDefault { get; } = new("http://127.0.0.1:9432");

    public static Option<Uri> Url { get; } =
        new("--url")
        {
            Description = "Connect to the Primacy service at this URL.",
            HelpName = "URL",
            DefaultValueFactory = result =>
                Environment.GetEnvironmentVariable("PRIMACY_URL") is { Length: > 0 } text
                    ? ParseUrl("PRIMACY_URL", text, result)
                    : UrlDefault,
            CustomParser = result => ParseUrl("--url", result.Tokens[0].Value, result),
        };

    /// <summary>Checks that the user has named no service, not even with the same URL as the default.</summary>
    public static bool IsDefault(Uri service) => ReferenceEquals(service, UrlDefault);

    /// <summary>Returns the settings of the options that <c>check</c> and <c>watch</c> share.</summary>
    public static CommandLineSettings ReadSettings(CommandCall call, Argument<string[]> connections) =>
        new()
        {
            Connections = call.GetValue(connections) ?? [],
            Names = call.GetValue(Name) ?? [],
            ConfigFile = call.GetValue(Config),
            Patroni = call.GetValue(Patroni) ?? [],
            Timeout = call.GetValue(Timeout),
        };

    /// <summary>Returns the option that selects the output format; the first format is the default.</summary>
    public static Option<string> OutputOption(params string[] formats)
    {
        var output = new Option<string>("--output", "-o")
        {
            Description = "Select the output format.",
            HelpName = string.Join('|', formats),
            DefaultValueFactory = _ => formats[0],
        };
        output.Validators.Add(result => AllowedValues.Check("--output", result.Tokens, result, formats));
        output.CompletionSources.Add(formats);
        return output;
    }

    /// <summary>Returns the default after an error, because the help prints the result.</summary>
    static Uri ParseUrl(string name, string text, ArgumentResult result)
    {
        if (HttpUrl.Parse(text) is not { } url)
            result.AddError($"{name} must start with http:// or https://, such as http://127.0.0.1:9432");
        // Every local user can read the command line of a process.
        else if (url.UserInfo.Contains(':', StringComparison.Ordinal))
            result.AddError($"{name} must not contain a password: use --password-file FILE");
        else
            return url;
        return UrlDefault;
    }

    /// <summary>
    /// Rejects words that begin with "-". A misspelt option would otherwise be read as an argument.
    /// </summary>
    public static void RejectOptions(ArgumentResult result)
    {
        var command = ((CommandResult)result.Parent!).Command;
        foreach (var token in result.Tokens.Where(token => token.Value.StartsWith('-')))
            result.AddError(CommandLine.UnknownWord(token.Value, command));
    }
}

/// <summary>Checks that a value is one of a few words. The library's own message for this takes three lines.</summary>
internal static class AllowedValues
{
    public static void Check(string name, IReadOnlyList<Token> tokens, SymbolResult result, string[] words)
    {
        foreach (var token in tokens.Where(token => !words.Contains(token.Value)))
            result.AddError($"{name} must be {string.Join(", ", words[..^1])} or {words[^1]}, got '{token.Value}'");
    }
}
