using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Primacy.Configuration;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Readiness;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>A server whose name no longer resolves. A relay on the loopback interface stands for its address.</summary>
public sealed class DnsOutageTests
{
    const string Name = "db1.dns-outage.invalid";

    volatile bool _dnsFails;
    volatile int _serverPort;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Dns_Fails_TheLastAddressIsUsed_ButNotTrusted()
    {
        await using var own = await ProbeLab.StartAsync();
        await using var other = await ProbeLab.StartAsync();
        // It stays in place, so that the name never reaches the system's resolver.
        var usual = KnownAddresses.Shared.LookUp;
        KnownAddresses.Shared.LookUp = host => host is Name ? LookUpAsync() : usual(host);
        using var address = new TcpListener(IPAddress.Loopback, 0);
        address.Start();
        _serverPort = own.Settings(1).Port;
        _ = AcceptAsync(address);
        var settings = own.Settings(1) with { Host = Name, Port = ((IPEndPoint)address.LocalEndpoint).Port };
        await other.RunAsync(1, $"ALTER ROLE {settings.User} PASSWORD '{own.Lab.Password}'");
        await own.Probe(settings).ObserveStateAsync();

        _dnsFails = true;
        var probe = own.Probe(settings);
        await probe.ObserveStateAsync();
        Assert.Contains(await CheckReadinessAsync(settings), one => one is { Name: "dns", State: "advice" });

        _serverPort = other.Settings(1).Port;
        await own.KillAsync(1);
        await FailsAsync("now belongs to another database system");
        address.Stop();
        await FailsAsync("its last address 127.0.0.1 fails");

        _dnsFails = false;
        await Eventually.Holds(
            async () => (await probe.ObserveFailureAsync()).Failure is ProbeFailure.Refused,
            "the server counts as down"
        );

        Task FailsAsync(string detail) =>
            Eventually.Holds(
                async () =>
                    (await probe.ObserveAsync()).Outcome
                        is ProbeOutcome.Failed { Failure: ProbeFailure.NameNotFound } failed
                    && failed.Detail.Contains(detail, StringComparison.Ordinal),
                detail
            );
    }

    static async Task<EquatableArray<RepairRequirement>> CheckReadinessAsync(ConnectionSettings settings)
    {
        using var files = new TemporaryDirectory();
        var instance = new InstanceOptions(new Instance(new InstanceId("db1"), Name, settings.Port), settings);
        var options = new WatchOptions
        {
            Clusters =
            [
                new()
                {
                    Name = "orders",
                    Repair = RepairMode.Propose,
                    Instances = [instance],
                },
            ],
            StateDirectory = files.Path,
            Listen = null,
        };
        await using var service = await TestService.StartAsync(options);
        ClusterView? view = null;
        await Eventually.Holds(
            () => (view = service.Feed.Newest.GetValueOrDefault("orders")?.View) is { Primaries.Count: 1 },
            "the server responds"
        );
        var check = service.Services.GetRequiredService<RepairReadinessCheck>();
        return (await check.RunAsync(view!, runsCommands: false, Cancellation)).Members[0].Requirements;
    }

    Task<IPAddress[]> LookUpAsync() =>
        _dnsFails
            ? Task.FromException<IPAddress[]>(new SocketException((int)SocketError.TryAgain))
            : Task.FromResult<IPAddress[]>([IPAddress.Loopback]);

    /// <summary>Ends with an error when the listener stops.</summary>
    async Task AcceptAsync(TcpListener address)
    {
        while (true)
            _ = RelayAsync(await address.AcceptSocketAsync(Cancellation));
    }

    async Task RelayAsync(Socket accepted)
    {
        await using var client = new NetworkStream(accepted, ownsSocket: true);
        using var server = new TcpClient();
        await server.ConnectAsync(IPAddress.Loopback, _serverPort, Cancellation);
        var stream = server.GetStream();
        await Task.WhenAny(client.CopyToAsync(stream, Cancellation), stream.CopyToAsync(client, Cancellation));
    }
}
