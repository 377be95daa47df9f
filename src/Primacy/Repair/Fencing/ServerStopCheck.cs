using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>Identifies a server before and after a fence that stops it from the outside.</summary>
internal sealed class ServerStopCheck(RepairTarget loser, ServerLookup lookup, TimeProvider time)
{
    public const string CheckCluster = "Check the current state of the cluster.";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    /// <summary>Read once, before the action: afterwards, discovery may already have found the next pod.</summary>
    readonly ConnectionSettings? _settings = lookup.FindConnection(loser);

    public async Task<ServerCheck> CheckAsync(CancellationToken cancellation)
    {
        if (_settings is not { } settings)
            return new ServerCheck.Unavailable($"Primacy has no connection settings for {loser.Instance}.", null);
        using var deadline = new Deadline(Timeout, time, cancellation);
        try
        {
            await using var session = await FencingSession.OpenAsync(settings, Timeout, deadline.Token);
            return await ServerIdentityCheck.FindDifferenceAsync(session, loser) is { } difference
                ? new ServerCheck.Mismatch(difference)
                : new ServerCheck.Match();
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            return new ServerCheck.Unavailable(
                $"{loser.Instance} cannot be identified: {ConnectionErrors.Describe(fault)}.",
                deadline.HasExpired ? ProbeFailure.TimedOut : ProbeFailureClassifier.Classify(fault, "").Failure
            );
        }
    }

    /// <summary>Makes a possible action impossible unless the server is the one in the plan.</summary>
    public async ValueTask<ActionAvailability> ConfirmAsync(ActionAvailability action, CancellationToken cancellation)
    {
        if (action is not ActionAvailability.Possible)
            return action;
        return await CheckAsync(cancellation) switch
        {
            ServerCheck.Mismatch other => new ActionAvailability.Impossible(other.Why, CheckCluster),
            ServerCheck.Unavailable silent => new ActionAvailability.Impossible(silent.Why, "Check its log."),
            _ => action,
        };
    }

    /// <summary>Makes the last check before the action. Returns the result of the fence if it must not act.</summary>
    public async Task<FenceResult?> FindObstacleAsync(FenceRequest request, CancellationToken cancellation) =>
        await CheckAsync(cancellation) switch
        {
            ServerCheck.Mismatch other => new FenceResult.Refused(other.Why),
            ServerCheck.Unavailable silent => new FenceResult.Unknown($"Nothing was done. {silent.Why}"),
            _ => request.Objection() is { } objection ? new FenceResult.Refused(objection) : null,
        };

    /// <summary>Waits until the server has ended. One that is shutting down has not: its sessions can commit.</summary>
    /// <param name="mayBeSilent">True if the fence may have switched off the host, which then refuses nothing.</param>
    public async Task<bool> WaitForEndAsync(TimeSpan timeout, bool mayBeSilent, CancellationToken cancellation)
    {
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < timeout; )
        {
            switch (await CheckAsync(cancellation))
            {
                case ServerCheck.Mismatch or ServerCheck.Unavailable { Failure: ProbeFailure.Refused }:
                case ServerCheck.Unavailable { Failure: ProbeFailure.TimedOut or ProbeFailure.Unreachable }
                    when mayBeSilent:
                    return true;
            }
            await Task.Delay(Pause, time, cancellation);
        }
        return false;
    }
}

/// <summary>The comparison of the server at an address with the one in a plan.</summary>
internal abstract record ServerCheck
{
    public sealed record Match : ServerCheck;

    public sealed record Mismatch(string Why) : ServerCheck;

    public sealed record Unavailable(string Why, ProbeFailure? Failure) : ServerCheck;
}
