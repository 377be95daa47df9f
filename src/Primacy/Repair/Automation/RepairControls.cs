using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair.Fencing;
using Primacy.Topology;
using Result = Primacy.Notifications.Muting.OperationResult<string>;

namespace Primacy.Repair.Automation;

/// <summary>An instruction that an operator can give about future repairs.</summary>
/// <param name="Name">Its name in paths and options.</param>
/// <param name="Description">Its effect, as an imperative.</param>
internal sealed record RepairControl(string Name, string Description)
{
    public static RepairControl Veto { get; } = new("veto", "Prevent the automatic repair of the current split.");

    public static RepairControl Rearm { get; } =
        new("rearm", "Allow automatic repairs again after a failure, a veto or a recent repair.");

    public static RepairControl Close { get; } =
        new("close", "Close an unreachable server for clients as soon as it responds as a second primary.");

    public static RepairControl Stop { get; } =
        new("stop", "Run 'stopCommand' for an unreachable server, and close it if it returns as a second primary.");

    public static RepairControl Withdraw { get; } = new("withdraw", "Withdraw the order to close a server.");

    public static RepairControl Reopen { get; } =
        new("reopen", "Lift the fence of a primary, so that clients can write there again.");

    public static IReadOnlyList<RepairControl> All { get; } = [Veto, Rearm, Close, Stop, Withdraw, Reopen];

    public bool NeedsInstance => this == Close || this == Stop;
}

/// <summary>An operator's request to apply a control.</summary>
internal sealed record RepairControlRequest(
    RepairControl Control,
    string Cluster,
    string? Instance,
    string Reason,
    Actor Actor
);

/// <summary>Applies the instructions of operators: vetoes, re-arming, standing orders and lifting a fence.</summary>
internal sealed class RepairControls(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairPolicy policy,
    RepairWorkers automation,
    EffectExecutor executor,
    RepairLog log,
    RepairContextReader contexts,
    TimeProvider time
)
{
    const string SeePage = "See the cluster's page.";

    /// <summary>Returns the effect in sentences, or why there is none.</summary>
    /// <exception cref="JournalException">It cannot be saved, so nothing is done.</exception>
    public async Task<Result> ApplyAsync(RepairControlRequest request)
    {
        var control = request.Control;
        if (feed.Newest.GetValueOrDefault(request.Cluster) is not { } snapshot)
            return new Result.NotFound($"There is no cluster '{request.Cluster}', or it has not been checked yet.");
        if (PlanApproval.CheckReason(request.Reason) is { } invalid)
            return Reject(invalid);
        if (control.NeedsInstance)
            return await OrderAsync(snapshot, request);
        if (control == RepairControl.Reopen)
            return await ReopenAsync(snapshot, request);
        if (control == RepairControl.Withdraw)
            return Withdraw(snapshot, request);
        if (policy.GetMode(request.Cluster) is not RepairMode.Protect)
            return Reject($"Automatic repair is not configured for {request.Cluster}.");
        return control == RepairControl.Veto ? Veto(snapshot, request) : Rearm(snapshot, request);
    }

    /// <summary>Returns what lifting a fence would lose; null if nothing, or without such a fence.</summary>
    public string? FindReopenWarning(string cluster, string? instance) =>
        feed.Newest.GetValueOrDefault(cluster)?.View is { } view && FindFenced(view, instance) is [var member]
            ? ReopenAdvice.FindWarning(view, member)
            : null;

    static Member[] FindFenced(ClusterView view, string? name) =>
        [.. view.Primaries.Where(one => one.State!.IsFenced && (name is null || view.Resolve(name) == one.Id))];

    Result Veto(ClusterSnapshot snapshot, RepairControlRequest request) =>
        snapshot.FindSplit() is { } incident
            ? Save(
                snapshot,
                request,
                $"{request.Actor.Name} vetoed the automatic repair: no further step starts.",
                known => known.WithVeto(incident.Key, request.Actor.Name)
            )
            : Reject(
                $"{request.Cluster} has no split. To suspend automation in advance, schedule a maintenance window."
            );

    Result Rearm(ClusterSnapshot snapshot, RepairControlRequest request)
    {
        var last = log.GetLatestAutomaticRun(request.Cluster);
        if (last is { State: RepairRunState.Running })
            return Reject("An automatic repair is in progress.");
        var result = Save(
            snapshot,
            request,
            $"{request.Actor.Name} re-armed automatic repair.",
            known => known with { RearmedAfter = last?.Id, VetoedIncident = null, VetoedBy = null }
        );
        automation.Rearm(request.Cluster);
        return result;
    }

    async Task<Result> ReopenAsync(ClusterSnapshot snapshot, RepairControlRequest request)
    {
        var (view, name) = (snapshot.View, request.Instance);
        var fenced = FindFenced(view, name);
        if (fenced is not [var member])
            return Reject(
                fenced.Length == 0
                    ? $"{name ?? request.Cluster} has no fence to lift: {snapshot.Assessment.Headline.Summary}"
                    : $"{HumanReadable.List(fenced.Select(one => one.Id))} are fenced: choose one with --keep NAME."
            );
        if (policy.FindObjection(request.Cluster) is { } objection)
            return Reject($"{objection} {FenceDescription.ManualRemedy(view, member)}");
        if (
            log.GetLatestRun(request.Cluster) is { State: RepairRunState.Running } run
            && run.Loser == member.Id.Name
            && run.Steps.Any(step => step is { Slug: "rejoin", State: RepairStepState.Begun })
        )
            return Reject($"{member.Id} is being rejoined. Wait for the end of that step.");
        // Automation would otherwise set the fence again at once.
        var (split, by) = (snapshot.FindSplit(), request.Actor.Name);
        var decision = $"{by} lifts the fence of {member.Id}. Reason: {request.Reason.Trim()}";
        log.Write(
            snapshot,
            new RepairLogEntry(RepairMessages.ReopenAction, decision),
            known =>
                (split is null ? known : known.WithVeto(split.Key, by)) with
                {
                    Order = known.Order?.Loser == member.Id ? null : known.Order,
                },
            request.Actor
        );
        var server = RepairCaseFinder.TargetOnAnyTimeline(view, member);
        var lift = new RepairEffect(RepairAction.Lift, RepairAuthority.Approval, server) { IsRequested = true };
        var result = await executor.RunAsync(lift, snapshot, CancellationToken.None);
        var primaries = feed.Newest.GetValueOrDefault(request.Cluster)?.View.Primaries;
        // Receivers learn of that from the split's resolution.
        var endsSplit = split is not null && result.Status is EffectStatus.Done && primaries is [_];
        var outcome = new RepairLogEntry(
            RepairMessages.ReopenAction,
            $"{result.Text} Requested by {by}. Reason: {request.Reason.Trim()}",
            endsSplit ? null : SeePage,
            result.Status is EffectStatus.Done ? RepairPhase.Lifted : RepairPhase.ByHand,
            member.Id.Name
        );
        log.Write(snapshot, outcome, actor: request.Actor);
        var others = view.Primaries.Where(one => !one.State!.IsFenced).Select(one => one.Id).ToArray();
        var warning =
            others.Length > 0 ? $" WARNING: {HumanReadable.List(others)} accepts writes, too."
            : ReopenAdvice.FindBetterCopies(view, member) is [var best, ..] ? $" WARNING: {BetterCopy.Advise(best)}"
            : "";
        return result.Status is EffectStatus.Done ? new Result.Succeeded(result.Text + warning) : Reject(result.Text);
    }

    Result Withdraw(ClusterSnapshot snapshot, RepairControlRequest request) =>
        log.InstructionsFor(request.Cluster).Order is { } order
            ? Save(
                snapshot,
                request,
                $"{request.Actor.Name} withdrew the order to close {order.Loser}.",
                known => known with { Order = null }
            )
            : Reject($"{request.Cluster} has no standing order.");

    async Task<Result> OrderAsync(ClusterSnapshot snapshot, RepairControlRequest request)
    {
        var view = snapshot.View;
        var action = request.Control == RepairControl.Stop ? RepairAction.Stop : RepairAction.UrgentFence;
        if (
            RepairGate.Check(action, RepairAuthority.StandingOrder, contexts.Read(snapshot), view).FirstOrDefault() is
            { } objection
        )
            return Reject(objection.Reason);
        var (order, refusal) = StandingOrder.Create(view, view.Resolve(request.Instance ?? ""), request.Actor.Name);
        if (order is null)
            return Reject(refusal!);
        if (log.InstructionsFor(request.Cluster).Order is { } other && other.Loser != order.Loser)
            return Reject($"There is a standing order for {other.Loser}: withdraw it first.");
        if (request.Control == RepairControl.Close)
            return Save(snapshot, request, order.Description, known => known with { Order = order });

        var command = lookup.GetCommand(options => options.StopCommand, request.Cluster, view[order.Loser]!.Instance);
        if (command.Availability is not ActionAvailability.Possible possible)
            return Reject(
                (command.Availability as ActionAvailability.Impossible)?.Reason
                    ?? "'stopCommand' is not set under 'repair'."
            );
        Save(snapshot, request, $"{order.Description} {possible.Description}.", known => known with { Order = order });
        var result = await command.RunAsync(CommandFence.CommandTimeout, time, CancellationToken.None);
        var outcome = $"{result.Outcome} Primacy cannot verify that {order.Loser} has stopped. {order.Description}";
        log.Write(snapshot, new("repair.stop", outcome, $"Check the host of {order.Loser}."));
        return result.IsDone ? new Result.Succeeded(outcome) : Reject(outcome);
    }

    Result.Succeeded Save(
        ClusterSnapshot snapshot,
        RepairControlRequest request,
        string effect,
        Func<RepairInstructions, RepairInstructions> change
    )
    {
        var entry = new RepairLogEntry(
            $"repair.{request.Control.Name}",
            $"{effect} Reason: {request.Reason.Trim()}",
            SeePage
        );
        log.Write(snapshot, entry, change, request.Actor);
        return new(effect);
    }

    static Result.Rejected Reject(string reason) => new([reason]);
}
