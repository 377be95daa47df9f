using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>Identifies a server before and after a fence that stops it from the outside.</summary>
internal sealed class ServerStopCheck(ServerLookup lookup, TimeProvider time)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    public async Task<ServerCheck> CheckAsync(
        RepairTarget loser,
        ConnectionSettings? settings,
        CancellationToken cancellation
    )
    {
        if (settings is null)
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
    public async ValueTask<ActionAvailability> ConfirmAsync(
        ActionAvailability availability,
        RepairTarget loser,
        CancellationToken cancellation
    )
    {
        if (availability is not ActionAvailability.Possible)
            return availability;
        return await CheckAsync(loser, lookup.FindConnection(loser), cancellation) switch
        {
            ServerCheck.Mismatch other => new ActionAvailability.Impossible(
                other.Why,
                "Check the current state of the cluster."
            ),
            ServerCheck.Unavailable silent => new ActionAvailability.Impossible(silent.Why, "Check its log."),
            _ => availability,
        };
    }

    /// <summary>Makes the last check before the action. Returns the result of the fence if it must not act.</summary>
    public async Task<FenceResult?> FindObstacleAsync(
        FenceRequest request,
        ConnectionSettings? settings,
        CancellationToken cancellation
    ) =>
        await CheckAsync(request.Loser, settings, cancellation) switch
        {
            ServerCheck.Mismatch other => new FenceResult.Refused(other.Why),
            ServerCheck.Unavailable silent => new FenceResult.Unknown($"Nothing was done. {silent.Why}"),
            _ => request.Objection() is { } objection ? new FenceResult.Refused(objection) : null,
        };

    /// <summary>Waits until the server has ended. One that is shutting down has not: its sessions can commit.</summary>
    /// <param name="mayBeSilent">True if the fence may have switched off the host, which then refuses nothing.</param>
    public async Task<bool> WaitForEndAsync(
        RepairTarget loser,
        ConnectionSettings? settings,
        TimeSpan timeout,
        bool mayBeSilent,
        CancellationToken cancellation
    )
    {
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < timeout; )
        {
            switch (await CheckAsync(loser, settings, cancellation))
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
