using Primacy.Postgres;
using Primacy.Saving.Fetching;

namespace Primacy.Repair.Readiness;

/// <summary>Reads which hooks a member has.</summary>
internal sealed class HookCheck(ServerLookup lookup, TimeSpan timeout, TimeProvider time)
{
    /// <summary>Returns null if the member does not respond, which other requirements report.</summary>
    public async Task<MemberHooks?> RunAsync(RepairTarget member, CancellationToken cancellation)
    {
        if (lookup.FindCluster(member.Cluster) is not { } cluster || lookup.FindConnection(member) is not { } own)
            return null;
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            await using var files = await MemberFiles.OpenAsync(cluster, own, deadline.Token);
            return files is null
                ? new(member.Instance, HookState.Unknown, HookState.Unknown)
                : await files.ReadHooksAsync(member.Instance);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            return null;
        }
    }
}
