using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Primacy.Hosting;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Tests that background work neither precedes the start nor outlives the services that it uses.</summary>
public sealed class WatchHostTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();
    readonly List<string> _calls = [];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Start_PortInUse_StopsServicesBeforeDisposal()
    {
        using var taken = new TcpListener(IPAddress.Loopback, 0);
        taken.Start();

        await Assert.ThrowsAsync<IOException>(() => StartAsync(((IPEndPoint)taken.LocalEndpoint).Port));

        Assert.Equal(["start", "stop", "dispose"], _calls);
    }

    [Fact]
    public async Task Dispose_WhileRunning_StopsServicesFirst()
    {
        var host = await StartAsync(port: 0);

        await host.DisposeAsync();

        Assert.Equal(["start", "stop", "dispose"], _calls);
    }

    [Fact]
    public void BackgroundServices_AllWaitForTheStart() =>
        Assert.All(
            typeof(WatchHost).Assembly.GetTypes().Where(type => type.IsAssignableTo(typeof(IHostedService))),
            type => Assert.True(type.IsAssignableTo(typeof(DeferredService)), type.Name)
        );

    Task<WatchHost> StartAsync(int port)
    {
        var file = _directory["primacy.yaml"];
        File.WriteAllText(
            file,
            $$"""
            listen: 127.0.0.1:{{port}}
            state: state
            clusters: [{ name: north, host: 127.0.0.1, port: 1 }]
            """
        );
        return TestService.StartAsync(file, services => services.AddHostedService(_ => new ServiceSpy(_calls)));
    }

    sealed class ServiceSpy(List<string> calls) : IHostedService, IDisposable
    {
        public Task StartAsync(CancellationToken cancellationToken) => Record("start");

        public Task StopAsync(CancellationToken cancellationToken) => Record("stop");

        public void Dispose() => calls.Add("dispose");

        Task Record(string call)
        {
            calls.Add(call);
            return Task.CompletedTask;
        }
    }
}
