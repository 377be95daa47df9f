using System.Text.RegularExpressions;

namespace Primacy.Peers.Stacks;

/// <summary>
/// The work of the person on call once the cluster is whole: they run the command that each alert about lost commits
/// advises, and dismiss the losses that stay open.
/// </summary>
internal sealed partial class LossFollowUp(StackRun run, PrimacyService primacy)
{
    readonly HashSet<ReceivedAlert> _followed = [];
    readonly List<int> _exitCodes = [];

    ReceivedAlert[] Firing => primacy.Firing;

    public async Task<FollowUpResult> RunAsync()
    {
        // A commit that is under way must not count as a row that has come back.
        await run.WaitForClientsAsync();
        var before = await run.ReadMarksAsync();
        var acknowledged = run.Commits.Where(one => one.At < run.CurrentEvent.End).Select(one => one.Mark);
        // A loss may be found some seconds after the cluster is whole.
        if (acknowledged.Except(before).Any())
            await WithinReactionTimeAsync(async () => await primacy.OpenLossesAsync() is not []);
        await run.Hosts.WithinAsync(run.Hosts.DeadlineSeconds, AreLossesNotifiedAsync);
        var command = await WaitForAdviceAsync();
        var stated = await primacy.StatedLossAsync();
        for (; command is not null; command = await WaitForAdviceAsync())
        {
            // The alert of another site has a command of its own.
            _followed.UnionWith(Firing.Where(one => RecoverCommand().Match(one.Description).Value == command));
            _exitCodes.Add(await primacy.RunCommandAsync([.. command.Split(' '), "--yes"]));
        }
        var warnings = await primacy.MergedLossesAsync();
        await WithinReactionTimeAsync(async () =>
            !Firing.Where(one => one.IsLoss).Select(one => one.Incident).Except(await primacy.OpenLossesAsync()).Any()
        );
        await run.Hosts.WithinAsync(run.Hosts.DeadlineSeconds, AreLossesNotifiedAsync);
        var after = await run.ReadMarksAsync();
        var staysOpen = Firing.Any(one => one.IsLoss && !warnings.Contains(one.Incident));
        var isWarned = primacy.Alerts.Any(one => one.At > run.CurrentEvent.Start && one.TellsOfUnknownRest);
        foreach (var key in await primacy.OpenLossesAsync())
            await primacy.RunCommandAsync(
                "dismiss",
                key,
                "--comment",
                "nothing more can be recovered",
                "--transactions",
                $"{int.MaxValue}"
            );
        await WithinReactionTimeAsync(() => Task.FromResult(Firing is []));
        return new()
        {
            Returned = after.Except(before).Where(mark => !run.WasSentAfter(mark, run.CurrentEvent.End)).ToHashSet(),
            Doubled = CountDoubled(after) - CountDoubled(before),
            Stated = stated,
            SentButAbsent = run
                .Attempts.Keys.Except(before)
                .Count(mark => !run.WasSentAfter(mark, run.CurrentEvent.End)),
            FailedCommands = _exitCodes.Count(code => code != 0),
            StaysOpen = staysOpen,
            LaterWarnings = isWarned ? warnings : [],
        };
    }

    static int CountDoubled(List<string> marks) => marks.Count - marks.Distinct().Count();

    async Task<bool> AreLossesNotifiedAsync() =>
        !(await primacy.OpenLossesAsync())
            .Except([.. Firing.Select(one => one.Incident), .. await primacy.MergedLossesAsync()])
            .Any();

    /// <summary>Returns the arguments of the next advised command; null if there is none.</summary>
    async Task<string?> WaitForAdviceAsync()
    {
        await run.Hosts.WithinAsync(
            2 * run.Stack.Options.ReactionSeconds,
            () => Task.FromResult(FindAdvice() is not null || !Firing.Any(one => one.IsLoss))
        );
        return FindAdvice();
    }

    string? FindAdvice() =>
        Firing
            .Except(_followed)
            .Where(one => one.IsLoss)
            .Select(one => RecoverCommand().Match(one.Description))
            .FirstOrDefault(match => match.Success)
            ?.Value;

    Task<bool> WithinReactionTimeAsync(Func<Task<bool>> condition) =>
        run.Hosts.WithinAsync(run.Stack.Options.ReactionSeconds, condition);

    [GeneratedRegex(@"(?<=^Next: .*\bprimacy )recover .+$", RegexOptions.Multiline)]
    public static partial Regex RecoverCommand();
}

/// <summary>The effect of the advised commands on the primary's rows and on the alerts.</summary>
internal sealed record FollowUpResult
{
    /// <summary>The marks of the rows that have come back, also those whose commit was never acknowledged.</summary>
    public IReadOnlySet<string> Returned { get; init; } = new HashSet<string>();

    /// <summary>The number of rows that were inserted although the primary had them.</summary>
    public int Doubled { get; init; }

    /// <summary>The count of the API before the first command; null if it had no open loss.</summary>
    public StatedLoss? Stated { get; init; }

    /// <summary>The number of rows that clients had sent and the primary lacked then, acknowledged or not.</summary>
    public int SentButAbsent { get; init; }

    public int FailedCommands { get; init; }

    /// <summary>True if an alert about a loss that is not merged was still firing after the commands.</summary>
    public bool StaysOpen { get; init; }

    /// <summary>The keys of the losses with an unknown rest, of which the receiver was told.</summary>
    public IReadOnlyList<string> LaterWarnings { get; init; } = [];
}

/// <summary>The sum of the open losses.</summary>
/// <param name="IsExact">False if it is a lower bound.</param>
internal sealed record StatedLoss(long Commits, bool IsExact);

/// <summary>An entry in the receiver's log.</summary>
/// <param name="Incident">The key of the incident.</param>
internal sealed record ReceivedAlert(double At, string Name, string Incident, bool IsFiring, bool IsCritical)
{
    public string Description { get; init; } = "";

    /// <summary>The state, the summary and the progress of a repair.</summary>
    public string Text { get; init; } = "";

    public bool AsksForChoice => Description.Contains("--keep NAME", StringComparison.Ordinal);

    public bool TellsOfUnknownRest =>
        Description.Contains("cannot be ruled out", StringComparison.Ordinal)
        || Description.Contains("may be unsaved", StringComparison.Ordinal);

    public bool IsLoss => Name == "LostCommits";

    public bool IsSplit => Name is "MultiplePrimaries" or "UnexpectedPrimary";
}
