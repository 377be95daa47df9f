using System.Collections.Concurrent;
using Primacy.Lab;
using Primacy.Lab.Kubernetes;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>A Kubernetes lab for the tests of a class, with faster failover than the chart's defaults.</summary>
public sealed class KubernetesLabFixture : IAsyncLifetime
{
    static readonly TimeSpan Deadline = TimeSpan.FromSeconds(90);

    readonly SemaphoreSlim _gate = new(1, 1);
    readonly ProgressLog _progress = new();
    KubernetesLab? _lab;

    /// <summary>Skips the test if the control plane or repmgr is not available.</summary>
    internal static void SkipIfMissing()
    {
        Assert.SkipWhen(
            string.IsNullOrEmpty(Environment.GetEnvironmentVariable(ControlPlanePrograms.Variable)),
            $"no Kubernetes control plane: {ControlPlanePrograms.Variable} names none"
        );
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
    }

    /// <summary>Returns the lab; skips the test if the control plane or repmgr is not available.</summary>
    internal async Task<KubernetesLab> StartedAsync()
    {
        SkipIfMissing();
        var cancellation = TestContext.Current.CancellationToken;
        await _gate.WaitAsync(cancellation);
        try
        {
            var options = new KubernetesLabOptions { Reconnect = (2, 1) };
            return _lab ??= await KubernetesLab.StartAsync(options, _progress, cancellation);
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Waits until a condition holds. The error message of a timeout contains the log of the node.</summary>
    internal Task HoldsAsync(Func<Task<bool>> condition, string what) => HoldsAsync(condition, () => what);

    /// <inheritdoc cref="HoldsAsync(Func{Task{bool}}, string)"/>
    internal async Task HoldsAsync(Func<Task<bool>> condition, Func<string> what)
    {
        var holds = await Polling.UntilAsync(
            async () => await condition(),
            Deadline,
            TimeProvider.System,
            TestContext.Current.CancellationToken
        );
        Assert.True(holds, $"Waited {Deadline.TotalSeconds} s, but this did not become true: {what()}\n{_progress}");
    }

    /// <summary>Waits for a single primary with two streaming standbys and returns it.</summary>
    internal async Task<string> OnePrimaryAsync()
    {
        var (lab, cancellation) = (await StartedAsync(), TestContext.Current.CancellationToken);
        string? one = null;
        await HoldsAsync(
            async () => (one = await lab.OnePrimaryAsync(cancellation)) is not null,
            "there is one primary with two standbys"
        );
        return one!;
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (_lab is not null)
            await _lab.DisposeAsync();
        _gate.Dispose();
    }
}

/// <summary>Records progress messages in order.</summary>
sealed class ProgressLog : IProgress<string>
{
    readonly ConcurrentQueue<string> _sentences = new();

    public void Report(string value) => _sentences.Enqueue(value);

    public override string ToString() => string.Join('\n', _sentences);
}
