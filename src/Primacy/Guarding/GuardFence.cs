using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Fencing;

namespace Primacy.Guarding;

/// <summary>The service's fence by SQL, for the server of a guard.</summary>
internal sealed class GuardFence(ClusterOptions cluster, RepairTarget server, TimeProvider time)
{
    readonly SqlFence _fence = new(new ServerLookup(() => [cluster]), time);

    /// <param name="isOwn">True for a fence that the guard will lift again.</param>
    /// <exception cref="GuardException">The server may still acknowledge commits.</exception>
    public async Task SetAsync(bool isOwn, CancellationToken cancellation)
    {
        var result = await _fence.FenceNowAsync(server, NoObjection, cancellation, isOfGuard: isOwn);
        if (((result as FenceResult.Refused)?.Reason ?? (result as FenceResult.Unknown)?.Reason) is { } reason)
            throw new GuardException($"the fence has failed: {reason}");
    }

    public async Task MaintainAsync(CancellationToken cancellation)
    {
        if (await _fence.MaintainAsync(server, NoObjection, cancellation))
            await _fence.TightenAsync(server, NoObjection, cancellation);
    }

    /// <exception cref="GuardException">The fence is still there.</exception>
    public async Task LiftAsync(CancellationToken cancellation)
    {
        if (await _fence.LiftAsync(server, opensAll: false, NoObjection, cancellation) is { } reason)
            throw new GuardException($"the fence was not lifted: {reason}");
    }

    static string? NoObjection() => null;
}
