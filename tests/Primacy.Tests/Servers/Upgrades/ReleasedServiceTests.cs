using System.Text.RegularExpressions;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>The service runs as a release was set up, with only the addresses replaced.</summary>
public sealed partial class ReleasedServiceTests : IAsyncLifetime
{
    readonly ServiceLab _servers = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask InitializeAsync() => _servers.InitializeAsync();

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    [Theory]
    [MemberData(nameof(ReleaseSample.SplitsOnServers), MemberType = typeof(ReleaseSample))]
    public async Task Service_WithConfigurationStateAndEnvironmentOfEarlierRelease_NotifiesOfASplit(string release)
    {
        var (sample, lab) = (new ReleaseSample(release), _servers.Lab);
        await using var receiver = await RecordingReceiver.Start();
        using var directory = new TemporaryDirectory();
        using var state = new TemporaryDirectory();
        sample.ExtractState(state);
        File.Copy(sample["config/anna.token"], directory["anna.token"]);
        var configuration = Address()
            .Replace(
                await File.ReadAllTextAsync(sample["config/primacy.yaml"], Cancellation),
                match =>
                    match.Value[0] switch
                    {
                        'l' => "listen: 127.0.0.1:0",
                        'h' => $"{receiver.Url}",
                        'p' => $"port={string.Join(',', lab.Instances.Select(one => one.Port))}",
                        // The released state has an acknowledged incident of the cluster with the old name.
                        _ => "name: orders",
                    }
            );
        await File.WriteAllTextAsync(directory["primacy.yaml"], configuration, Cancellation);
        await lab.ExecuteAsync(1, $"ALTER ROLE postgres PASSWORD '{lab.Password}'", Cancellation);
        await _servers.CaughtUpAsync(2);
        await _servers.CaughtUpAsync(3);
        using var service = TestService.StartProgramIn(
            [("PGPASSWORD", lab.Password), ("PGSSLMINPROTOCOLVERSION", "TLSv1.3"), ("PGGSSDELEGATION", "1")],
            ["--config", directory["primacy.yaml"], "--state", state.Path]
        );
        await service.ReadyAsync();

        await lab.PromoteAsync(2, Cancellation);

        await service.HoldsAsync(
            () =>
                Task.FromResult(
                    receiver.Bodies.Any(body => body.Contains("orders/multiple-primaries", StringComparison.Ordinal))
                ),
            "the split is notified"
        );
    }

    [GeneratedRegex(@"listen: \S+|http://[^""]+|port=[\d,]+|name: base")]
    private static partial Regex Address();
}
