using System.Collections.Concurrent;
using Primacy.Notifications;

namespace Primacy.Tests.Notifications;

/// <summary>A notifier whose first attempt ends on request of the test; all others succeed at once.</summary>
sealed class ManualNotifier : INotifier
{
    readonly ConcurrentQueue<string> _received = new();

    /// <summary>Runs continuations synchronously, within <see cref="CompleteFirst"/>.</summary>
    readonly TaskCompletionSource<DeliveryOutcome> _first = new();
    bool _isDisposed;

    /// <summary>Clusters of the received incidents, in order.</summary>
    public IReadOnlyList<string> Received => [.. _received];

    public bool IsDisposed => Volatile.Read(ref _isDisposed);

    public void CompleteFirst() => _first.TrySetResult(DeliveryOutcome.Accepted);

    /// <summary>Ends the first attempt with an exception, which only a bug would cause.</summary>
    public void FailFirst(Exception fault) => _first.SetException(fault);

    public Task<DeliveryOutcome> DeliverAsync(Delivery delivery)
    {
        _received.Enqueue(delivery.Event.Incident.Cluster);
        return _received.Count == 1 ? _first.Task : Task.FromResult(DeliveryOutcome.Accepted);
    }

    public void Dispose() => Volatile.Write(ref _isDisposed, true);

    public sealed record Options(ManualNotifier Notifier) : ReceiverOptions
    {
        public override INotifier Open(NotifierContext context) => Notifier;
    }
}
