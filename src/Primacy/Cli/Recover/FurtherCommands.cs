using System.CommandLine;
using Primacy.Cli.Recover.Html;

namespace Primacy.Cli.Recover;

/// <summary>The commands that follow a run of <c>primacy recover</c>, for the same servers and the same copy.</summary>
internal static class FurtherCommands
{
    static readonly Option[] Sources = [RecoverOptions.RestoreCommand, RecoverOptions.From];

    public static string Undo(CommandCall call)
    {
        var namesPrimary = (call.GetValue(RecoverOptions.Cluster) ?? call.GetValue(RecoverOptions.Primary)) is not null;
        return Format(call, "--undo", namesPrimary ? [] : Sources);
    }

    public static string Merge(CommandCall call) => ForCopy(call, null);

    public static string Report(CommandCall call) =>
        $"{ForCopy(call, "--dry-run --output html")} > "
        + ConsoleOutput.ShellQuoted($"{call.GetValue(RecoverOptions.Cluster) ?? "report"}.html");

    public static ReportCommands ForReport(CommandCall call) =>
        new(
            Merge(call),
            Format(call, "--dry-run --output csv", [.. Sources, RecoverOptions.Side, RecoverOptions.Loss])
        );

    static string ForCopy(CommandCall call, string? arguments) =>
        Format(call, arguments, [.. Sources, RecoverOptions.Side]);

    /// <summary>Repeats the options that select the servers, except for values that may contain a password.</summary>
    static string Format(CommandCall call, string? arguments, Option[] ofCopy)
    {
        List<string> words = ["primacy recover"];
        if (call.GetValue(RecoverOptions.Cluster) is { } cluster)
            words.Add(ConsoleOutput.ShellQuoted(cluster));
        if (arguments is not null)
            words.Add(arguments);
        Option[] options =
        [
            RecoverOptions.Primary,
            RecoverOptions.Database,
            RecoverOptions.Config,
            .. ServiceConnection.Options,
            .. ofCopy,
        ];
        foreach (var option in options)
        {
            foreach (var token in call.Arguments.GetResult(option)?.Tokens ?? [])
            {
                var isSecret =
                    option == RecoverOptions.RestoreCommand
                    || (option == RecoverOptions.Primary && PrimaryFinder.HasPassword(token.Value));
                words.Add($"{option.Name} {(isSecret ? option.HelpName : ConsoleOutput.ShellQuoted(token.Value))}");
            }
        }
        return string.Join(' ', words);
    }
}
