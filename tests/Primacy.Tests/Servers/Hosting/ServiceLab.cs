using Primacy.Lab;
using Primacy.Tests.Lab;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>
/// A cluster of three streaming servers, shared by the tests of a class. After each test, instance 1 must be the only
/// primary.
/// </summary>
public sealed class ServiceLab : IAsyncLifetime
{
    internal LabCluster Lab { get; private set; } = null!;

    public async ValueTask InitializeAsync() =>
        Lab = await LabCluster.StartAsync(new LabOptions { Name = $"service-{Guid.NewGuid().ToString("N")[..12]}" });

    public async ValueTask DisposeAsync() => await Lab.DisposeAsync();

    /// <summary>
    /// Waits until a standby has replayed all WAL of instance 1, because it receives none after its promotion.
    /// </summary>
    internal async Task CaughtUpAsync(int standby)
    {
        const string Sql = "SELECT pg_logical_emit_message(false, 'test', '')::text";
        var cancellation = TestContext.Current.CancellationToken;
        var written = await Lab.QueryScalarAsync<string>(1, Sql, cancellation);
        await LabPolling.UntilAsync(() =>
            Lab.QueryScalarAsync<bool>(standby, $"SELECT pg_last_wal_replay_lsn() >= '{written}'", cancellation)
        );
    }

    /// <summary>Writes a configuration with a receiver and an API token.</summary>
    internal async Task ConfigureAsync(TemporaryDirectory directory, RecordingReceiver receiver, string timeout = "2s")
    {
        var instances = string.Join(", ", Lab.Instances.Select(one => $"\"127.0.0.1:{one.Port}\""));
        var cancellation = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(directory["token"], WatchProcess.Token, cancellation);
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            notify: [{ webhook: {{receiver.Url}} }]
            web: { tokens: [{ name: tester, file: token }] }
            clusters:
              - { name: orders, instances: [{{instances}}], user: primacy, timeout: {{timeout}} }
            """,
            cancellation
        );
    }
}
