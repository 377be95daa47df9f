using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>One server for those tests of a class that neither stop nor configure it.</summary>
public sealed class SharedServer : IAsyncLifetime
{
    internal ProbeLab Servers { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Servers = await ProbeLab.StartAsync();

    public ValueTask DisposeAsync() => Servers.DisposeAsync();
}
