using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Saving.CatchUp;

/// <summary>The state of the listener for members, on which their catch-up hooks depend.</summary>
internal sealed class CatchUpListenerState
{
    volatile Listener _listener = new(null, null);

    /// <param name="fault">The reason why it does not listen; null if it does.</param>
    public void Set(CatchUpOptions? options, string? fault) => _listener = new(options, fault);

    public CatchUpAccess GetAccess(ClusterOptions cluster)
    {
        var (options, fault) = _listener;
        var remedy = $"Run: primacy hooks allow-catch-up {cluster.Name}";
        if (options is null || !cluster.RepairOptions.AllowsCatchUp)
            return new($"The configuration does not allow it. {remedy}", null);
        if (fault is not null)
            return new($"The service cannot listen at {options.Listen}: {fault}", null);
        var file = options.CredentialFileOf(cluster.Name);
        return CatchUpCredential.Read(file) is { } credential
            ? new(null, credential.Digest)
            : new($"The service cannot read {file}. {remedy}", null);
    }

    sealed record Listener(CatchUpOptions? Options, string? Fault);
}
