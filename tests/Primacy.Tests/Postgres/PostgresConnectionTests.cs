using Microsoft.Extensions.Time.Testing;
using Primacy.Postgres;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Postgres;

public sealed class PostgresConnectionTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>The last statement is larger than the buffers of the sockets.</summary>
    [Fact]
    public async Task Query_ServerFreezes_FailsWithoutDeadlineOfTheCaller()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        Func<PostgresConnection, Task>[] queries =
        [
            connection => connection.QueryAsync("SELECT 1"),
            connection => new RowReader(connection).ReadAllAsync("SELECT 1").CountAsync(Cancellation).AsTask(),
            connection => connection.QueryAsync($"SELECT '{new string('x', 32 << 20)}'"),
        ];
        var time = new FakeTimeProvider();
        var connections = await Task.WhenAll(
            queries.Select(_ =>
                PostgresConnection.OpenAsync(
                    WalEvidenceLab.Settings(servers.Lab, 1),
                    SessionKind.Queries,
                    ProbeExtensions.GenerousTimeout,
                    time,
                    Cancellation
                )
            )
        );
        servers.Lab.Freeze(1);

        foreach (var (query, opened) in queries.Zip(connections))
        {
            await using var connection = opened;
            var running = query(connection);
            time.Advance(2 * ProbeExtensions.GenerousTimeout);

            var error = await Assert.ThrowsAsync<ConnectionFailureException>(() =>
                running.WaitAsync(ProbeExtensions.GenerousTimeout, Cancellation)
            );

            Assert.EndsWith("did not answer for 40 s", ConnectionErrors.Describe(error), StringComparison.Ordinal);
            Assert.Same(error, await Record.ExceptionAsync(() => connection.QueryAsync("ROLLBACK")));
        }
    }
}
