namespace Primacy.Repair.Fencing;

/// <summary>Stops a server with the configured command: by its service manager, its hypervisor or its power.</summary>
internal sealed class CommandFence(ServerLookup lookup, TimeProvider time) : IFence
{
    public const string Slug = "command";

    public static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(5);

    public string Name => Slug;

    public FenceEffect Effect => FenceEffect.EndsServer;

    /// <summary>Time in which the server must have ended after the command.</summary>
    public TimeSpan StopTimeout { get; init; } = TimeSpan.FromMinutes(1);

    public ValueTask<ActionAvailability> CheckReadinessAsync(RepairTarget member, CancellationToken cancellation) =>
        new(CommandFor(member).Availability);

    public ValueTask<ActionAvailability> CheckAvailabilityAsync(RepairTarget loser, CancellationToken cancellation) =>
        new ServerStopCheck(loser, lookup, time).ConfirmAsync(CommandFor(loser).Availability, cancellation);

    public async Task<FenceResult> FenceAsync(FenceRequest request, CancellationToken cancellation)
    {
        var loser = request.Loser;
        var (command, server) = (CommandFor(loser), new ServerStopCheck(loser, lookup, time));
        if (command.Availability != request.Approved)
            return new FenceResult.Refused("The approved plan is out of date: 'stopCommand' has changed.");
        if (await server.FindObstacleAsync(request, cancellation) is { } obstacle)
            return obstacle;
        var result = await command.RunAsync(CommandTimeout, time, cancellation);
        if (!result.IsDone)
            return new FenceResult.Unknown(result.Outcome);
        return await server.WaitForEndAsync(StopTimeout, mayBeSilent: true, cancellation)
            ? new FenceResult.Fenced($"{result.Outcome} The server no longer responds.")
            : new FenceResult.Unknown($"{result.Outcome} But {loser.Instance} still responds.");
    }

    RepairCommand CommandFor(RepairTarget server) =>
        lookup.GetCommand(options => options.StopCommand, server.Cluster, server.ToInstance());
}
