using Primacy.Evidence;

namespace Primacy.Guarding;

/// <summary>Asks the local Patroni whether it is the leader, and keeps the latest such response.</summary>
/// <param name="clock">Returns the time of a response.</param>
internal sealed class LeaderQuestion(PatroniOptions patroni, Func<TimeSpan> clock, TimeProvider time) : IDisposable
{
    readonly PatroniHttpClient _api = new(patroni);
    volatile LeaderResponse? _latest;

    public LeaderResponse? Latest => _latest;

    /// <summary>Returns why Patroni does not respond, as the end of a sentence; null if it does.</summary>
    public async Task<string?> AskAsync(CancellationToken cancellation)
    {
        using var deadline = new Deadline(GuardState.Silence, time, cancellation);
        try
        {
            var type = PatroniJson.Default.PatroniStatus;
            var (status, own, _) = await _api.GetAsync(patroni.Urls[0], "leader", type, deadline.Token);
            if (status == 200 && own is { IsUnlocked: false, IsFailsafe: false, DcsLastSeen: { } cycle })
                _latest = new(clock(), cycle);
            return null;
        }
        catch (Exception fault) when (fault is ManagerClientException or OperationCanceledException)
        {
            return fault is ManagerClientException ? fault.Message : "does not respond";
        }
    }

    public void Dispose() => _api.Dispose();
}
