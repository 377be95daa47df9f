using Xunit;

[assembly: AssemblyFixture(typeof(Primacy.Tests.Kubernetes.ControlPlaneFixture))]

namespace Primacy.Tests.Kubernetes;

/// <summary>
/// A control plane shared by all tests that do not stop it. It starts on first use, and each test gets its own
/// namespace.
/// </summary>
public sealed class ControlPlaneFixture : IAsyncDisposable
{
    readonly SemaphoreSlim _gate = new(1, 1);
    ControlPlane? _plane;
    int _namespaces;

    /// <summary>Returns the control plane; skips the test if the programs are not available.</summary>
    internal async Task<ControlPlane> StartedAsync()
    {
        var cancellation = TestContext.Current.CancellationToken;
        await _gate.WaitAsync(cancellation);
        try
        {
            return _plane ??= await ControlPlane.StartAsync();
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <summary>Creates a namespace for one test.</summary>
    internal async Task<string> NamespaceAsync()
    {
        var plane = await StartedAsync();
        var name = $"test-{Interlocked.Increment(ref _namespaces)}";
        await plane.CreateNamespaceAsync(name);
        return name;
    }

    public async ValueTask DisposeAsync()
    {
        if (_plane is { } plane)
            await plane.DisposeAsync();
        _gate.Dispose();
    }
}
