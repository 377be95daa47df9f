using System.CommandLine;
using System.CommandLine.Invocation;
using System.Globalization;
using Primacy.Configuration;

namespace Primacy.Cli;

/// <summary>
/// Prints the words that complete a line, for the scripts of <see cref="CompletionCommand"/>. The library's own action
/// cannot await the names of clusters, and matches in the middle of a word: "ord" would become --password-file.
/// </summary>
internal sealed class SuggestAction(Directive directive, CliServices services) : AsynchronousCommandLineAction
{
    /// <summary>The shell accepts no input while it waits.</summary>
    static readonly TimeSpan ServiceTimeout = TimeSpan.FromSeconds(1);

    public override bool ClearsParseErrors => true;

    public override async Task<int> InvokeAsync(ParseResult parseResult, CancellationToken cancellationToken = default)
    {
        var root = parseResult.RootCommandResult.Command;
        var line = ReadLineToCursor(parseResult);
        var word = line[(line.LastIndexOf(' ') + 1)..];
        var completions = root.Parse(line, parseResult.Configuration).GetCompletions(line.Length);
        var candidates = completions.Select(one => one.Label).ToList();
        var before = root.Parse(line[..^word.Length], parseResult.Configuration);
        if (!word.StartsWith('-') && ExpectsCluster(before))
        {
            // Bash expands the words that it is offered, and these may come from the network.
            var names = (await ListClustersAsync(before, cancellationToken)).Where(ClusterSelection.IsPlainName);
            candidates.RemoveAll(one => one.StartsWith('-'));
            candidates.AddRange(names);
        }
        foreach (var candidate in candidates.Where(one => one.StartsWith(word, StringComparison.Ordinal)))
            parseResult.InvocationConfiguration.Output.WriteLine(candidate);
        return ExitCodes.Success;
    }

    string ReadLineToCursor(ParseResult request)
    {
        var line = request.Tokens is [_, .., var last] ? last.Value : "";
        var position = request.GetResult(directive)?.Values is [var text] ? text : null;
        return int.TryParse(position, NumberStyles.None, CultureInfo.InvariantCulture, out var cursor)
            ? line[..Math.Min(cursor, line.Length)]
            : line;
    }

    static bool ExpectsCluster(ParseResult before)
    {
        var command = before.CommandResult.Command;
        if (before.Tokens is [.., var last] && FindOption(command, last.Value) is { Arity.MinimumNumberOfValues: > 0 })
            return last.Value == "--cluster";
        return command.Arguments is [{ Name: "CLUSTER" or "INCIDENT" or "LOSS" or "MATCHER" } argument]
            && before.GetResult(argument)?.Tokens is not [_, ..];
    }

    /// <summary>Returns the clusters of the file or the service that the command would use.</summary>
    async Task<IEnumerable<string>> ListClustersAsync(ParseResult before, CancellationToken cancellation)
    {
        var command = before.CommandResult.Command;
        if (FindOption(command, "--config") is { } config)
        {
            if (before.GetResult(config)?.Tokens is [var file])
                return ReadFile(file.Value);
            if (!command.Options.Contains(SharedOptions.Url))
                return ReadFile(ConfigCommand.FindInstalledFile(services.Environment));
        }
        var names = await QueryServiceAsync(before, cancellation);
        // Hooks take only clusters in Kubernetes, which are named NAMESPACE.NAME.
        return command.Arguments.Contains(PodHooksCommand.Cluster)
            ? names.Where(name => name.Contains('.', StringComparison.Ordinal))
            : names;
    }

    string[] ReadFile(string path)
    {
        var source = new ConfigurationSource(new CommandLineSettings { ConfigFile = path }, services.Environment);
        return source.Load() is LoadedConfiguration.Valid valid
            ? [.. valid.Options.Clusters.Select(cluster => cluster.Name)]
            : [];
    }

    async Task<string[]> QueryServiceAsync(ParseResult before, CancellationToken cancellation)
    {
        // The typed command is incomplete, so its connection options are parsed again as those of a valid one.
        List<string> words = ["status"];
        foreach (var option in ServiceConnection.Options)
        {
            if (before.GetResult(option)?.Tokens is [var given])
                words.AddRange([option.Name, given.Value]);
        }
        var status = before.RootCommandResult.Command.Parse(words, before.Configuration);
        if (status.Errors.Count > 0)
            return [];
        using var timeout = new CancellationTokenSource(ServiceTimeout, services.Time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        try
        {
            var clusters = await ClusterSelection.ReadAsync(new(status, services, stop.Token), null, TextWriter.Null);
            return clusters is null ? [] : [.. clusters.Select(one => one.Cluster)];
        }
        catch (Exception fault) when (fault is OperationCanceledException or IOException)
        {
            return [];
        }
    }

    static Option? FindOption(Command command, string name) =>
        command.Options.FirstOrDefault(option => option.Name == name || option.Aliases.Contains(name));
}
