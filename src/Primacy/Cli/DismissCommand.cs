using System.CommandLine;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy dismiss</c> accepts a loss of commits.</summary>
internal static class DismissCommand
{
    static readonly Argument<string> Loss = new("LOSS")
    {
        Description = "The name of a cluster with one open loss, or the key of a loss.",
    };

    static readonly Option<string> Comment = new("--comment", "-m")
    {
        Description = "Describe why the commits are not merged.",
        HelpName = "TEXT",
        Required = true,
    };

    const string Examples = """
        primacy dismiss orders --comment 'the clients have sent their orders again'
            Resolve the incident about the lost commits of orders. Saved rows are not deleted.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("dismiss", "Accept a loss of commits.", Examples)
        {
            Arguments = { Loss },
            Options = { Comment, ServiceConnection.Options, SharedOptions.Output },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        if (await call.Api.GetAsync("/api/v1/losses", ApiJson.Compact.IReadOnlyListLossReport) is not { } open)
            return ExitCodes.Failed;
        var name = call.GetRequiredValue(Loss);
        var matches = open.Where(one => one.Cluster == name || one.Key == name).ToArray();
        if (matches is not [var loss])
        {
            // Each replica has its own keys, so that of an alert is unknown after a change of the leader.
            var others = open.Where(one => name.StartsWith($"{one.Cluster}/", StringComparison.Ordinal)).ToArray();
            foreach (var match in matches.Union(others))
                call.Report($"{match.Key}: {match.State.Headline}");
            return call.Fail(
                others is not [] ? $"no open loss has the key '{name}'; give one of the keys above"
                : matches is [] ? $"'{name}' has no open loss; 'primacy incidents' lists the clusters and keys"
                : $"'{name}' has several open losses; give the key of one"
            );
        }
        var body = new DismissalBody(loss.Key, call.GetRequiredValue(Comment));
        return await call.Api.ShowAsync(
            ServiceRequest.Send(HttpMethod.Post, "/api/v1/dismissals", body, ApiJson.Compact.DismissalBody),
            ApiJson.Readable.LossReport,
            (screen, dismissed) => screen.Line(dismissed.State.Headline)
        );
    }
}
