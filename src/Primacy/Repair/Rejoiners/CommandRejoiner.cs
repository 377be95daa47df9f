using Primacy.Topology;

namespace Primacy.Repair.Rejoiners;

/// <summary>Runs the configured command, such as <c>primacy rejoin</c> or <c>repmgr node rejoin</c> over ssh.</summary>
internal sealed class CommandRejoiner(ServerLookup lookup, TimeProvider time) : IRejoiner
{
    public string Name => "command";

    public ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    ) => new(AvailabilityOf(CommandFor(loser, keep)));

    public async Task<ActionAvailability.Impossible?> FindObstacleAsync(
        RepairTarget loser,
        RepairTarget keep,
        Lsn fork,
        CancellationToken cancellation
    ) =>
        CommandFor(loser, keep).OnlyRewinds
        && await new RewindCheck(lookup).IsWalMissingAsync(loser, keep, fork, cancellation)
            ? new(
                $"{keep.Instance} has recycled the WAL since the fork, so {loser.Instance} could not start after 'repmgr node rejoin'.",
                $"Once its rows are saved, replace the data of {loser.Instance} with 'repmgr standby clone'."
            )
            : null;

    public async Task<string?> FindWaitReasonAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    ) =>
        CommandFor(loser, keep).OnlyRewinds
            ? await new RewindCheck(lookup).FindWaitReasonAsync(keep, cancellation)
            : null;

    public async Task<StepResult> RejoinAsync(RejoinRequest request, CancellationToken cancellation)
    {
        var command = CommandFor(request.Loser, request.Keep);
        return request.FindRefusal(AvailabilityOf(command))
            ?? await command.RunAsync(lookup.OptionsOf(request.Loser.Cluster).RejoinTimeout, time, cancellation);
    }

    static ActionAvailability AvailabilityOf(RepairCommand command) =>
        command is { OnlyRewinds: true, Availability: ActionAvailability.Possible run }
            ? run with
            {
                Description = $"May wait minutes for the primary's first checkpoint. {run.Description}",
            }
            : command.Availability;

    RepairCommand CommandFor(RepairTarget loser, RepairTarget keep) =>
        lookup.GetCommand(options => options.RejoinCommand, loser.Cluster, loser.ToInstance(), keep.ToInstance());
}
