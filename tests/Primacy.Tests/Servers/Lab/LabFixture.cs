using Primacy.Lab;
using Primacy.Lab.Networking;
using Xunit;

namespace Primacy.Tests.Lab;

/// <summary>A lab of three instances that the tests of a class share.</summary>
public sealed class LabFixture : IAsyncLifetime
{
    internal LabCluster Lab { get; private set; } = null!;

    public async ValueTask InitializeAsync() =>
        Lab = await LabCluster.StartAsync(new LabOptions { Name = UniqueName() });

    public ValueTask DisposeAsync() => Lab.DisposeAsync();

    internal static string UniqueName() => $"test-{Random.Shared.GetHexString(8, lowercase: true)}";

    /// <summary>
    /// Returns the lab with instance 1 as its only primary, after repairing the changes of earlier tests.
    /// </summary>
    internal async Task<LabCluster> HealthyAsync()
    {
        foreach (var instance in (await Lab.StatusAsync()).Instances)
        {
            if (instance.IsPartitioned)
                await Lab.HealAsync(instance.Number);
            if (instance.State == InstanceState.Frozen)
                Lab.Thaw(instance.Number);
            if (instance.State == InstanceState.Down)
                await Lab.StartAsync(instance.Number);
        }
        if (!await Lab.QueryScalarAsync<bool>(1, "SELECT NOT pg_is_in_recovery()"))
            await Lab.PromoteAsync(1);
        foreach (var instance in (await Lab.StatusAsync()).Instances)
        {
            if (instance is { Number: > 1, IsStreaming: not true } or { Number: > 1, Upstream: not "node-1" })
                await Lab.RejoinAsync(instance.Number, primaryNumber: 1);
        }
        return Lab;
    }
}

internal static class LabPolling
{
    public static Task UntilAsync(Func<Task<bool>> condition) => Eventually.Holds(condition, "a state of the lab");

    /// <summary>Waits long enough that a working connection would have responded.</summary>
    public static async Task StaysSilentAsync(Task pending) =>
        await Assert.ThrowsAsync<TimeoutException>(() =>
            pending.WaitAsync(
                TimeSpan.FromMilliseconds(300),
                TimeProvider.System,
                TestContext.Current.CancellationToken
            )
        );
}

/// <summary>Skips tests of network namespaces without root or the required programs.</summary>
internal static class NetworkNamespaces
{
    public static void OrSkip()
    {
        try
        {
            NamespaceNetwork.Check();
        }
        catch (LabException reason)
        {
            Assert.Skip(reason.Message);
        }
    }
}
