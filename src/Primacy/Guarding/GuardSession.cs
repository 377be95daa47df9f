using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Guarding;

/// <summary>The guard's loop on one session: read, decide by <see cref="GuardState"/>, act, report.</summary>
internal sealed class GuardSession(
    GuardedServer server,
    ClusterOptions members,
    GuardFiles files,
    GuardLog log,
    TimeProvider time
) : IAsyncDisposable
{
    readonly long _start = time.GetTimestamp();
    GuardState _state = new();
    Surroundings? _surroundings;
    HeldCommits? _held;
    GuardStatus? _shown;

    /// <summary>Returns when the server shuts down and no client is left, because it waits for this session.</summary>
    public async Task RunAsync(CancellationToken cancellation)
    {
        // An earlier guard may have ended between its ALTER SYSTEM and the reload.
        if (files.HasOwnRestraint)
            await server.Session.QueryAsync("SELECT pg_reload_conf()");
        while (await server.ReadAsync(Now) is var local && (local.HasClients || files.ReadyLockFile is not null))
        {
            log.Observe(local.Reading);
            (_state, var step) = _state.Next(await CompleteAsync(local, cancellation));
            _surroundings?.Ask(_state.Asks);
            await TryAsync(step, cancellation);
            var status = log.HasFault ? null : log.Status;
            if (status != _shown)
                await server.ShowAsync(_shown = status);
            await Task.Delay(GuardState.Interval, time, cancellation);
        }
    }

    public ValueTask DisposeAsync() => _surroundings?.DisposeAsync() ?? ValueTask.CompletedTask;

    TimeSpan Now() => time.GetElapsedTime(_start);

    /// <summary>Adds what the server's query does not show.</summary>
    async Task<GuardReading> CompleteAsync(ServerReading local, CancellationToken cancellation)
    {
        var reading = local.Reading with { IsReleasedByPerson = files.IsReleased };
        if (reading.Role is ServerRole.Standby)
            return reading;
        _surroundings ??= new(await server.IdentifyAsync(members.Name), members, Now, time);
        // A person may have ended the hold in psql. Under a fence, the waiting commits get errors.
        if (reading.Restraint is Restraint.None && _held is not null)
            await _held.EndAsync();
        _held = reading.Restraint is Restraint.Hold ? _held ?? new(server, reading.At, time) : null;
        return reading with
        {
            Members = await _surroundings.GetResponsesAsync(server.Session),
            Leader = _surroundings.Leader,
            IsHoldBypassed = _held is not null && await _held.FollowAsync(local, cancellation),
        };
    }

    /// <summary>A step that fails is decided again with the next reading, which keeps the voices.</summary>
    async Task TryAsync(GuardStep step, CancellationToken cancellation)
    {
        try
        {
            await CarryOutAsync(step, cancellation);
            log.Works();
            log.Report(step);
        }
        catch (Exception fault) when (fault is GuardException or ServerErrorException { Severity: "ERROR" })
        {
            log.Fails(fault.Message);
        }
    }

    async Task CarryOutAsync(GuardStep step, CancellationToken cancellation)
    {
        switch (step.Action)
        {
            case GuardAction.Hold:
                await server.HoldAsync(_state.StandbyNames, cancellation);
                break;
            case GuardAction.Release:
                // Written down first: a commit must not be acknowledged while it is marked as waiting.
                await (_held?.EndAsync() ?? Task.CompletedTask);
                await server.ReleaseAsync(cancellation);
                break;
            case GuardAction.Fence:
                await (await OpenFenceAsync()).SetAsync(isOwn: step.Cause is GuardCause.Bypass, cancellation);
                break;
            case GuardAction.MaintainFence:
                await (await OpenFenceAsync()).MaintainAsync(cancellation);
                break;
            case GuardAction.Lift:
                await (await OpenFenceAsync()).LiftAsync(cancellation);
                break;
            case GuardAction.Arm:
                files.Arm();
                break;
        }
    }

    async Task<GuardFence> OpenFenceAsync() => new(members, await server.IdentifyAsync(members.Name), time);
}
