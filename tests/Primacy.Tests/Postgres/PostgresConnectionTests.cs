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
        var connections = await Task.WhenAll(
            queries.Select(_ =>
                PostgresConnection.OpenAsync(
                    WalEvidenceLab.Settings(servers.Lab, 1),
                    ProbeExtensions.GenerousTimeout,
                    Cancellation
                )
            )
        );
        servers.Lab.Freeze(1);

        foreach (var (query, opened) in queries.Zip(connections))
        {
            await using var connection = opened;
            Assert.Equal(2 * ProbeExtensions.GenerousTimeout, connection.SilenceMax);
            connection.SilenceMax = TimeSpan.FromMilliseconds(200);

            var error = await Assert.ThrowsAsync<ConnectionFailureException>(() =>
                query(connection).WaitAsync(ProbeExtensions.GenerousTimeout, Cancellation)
            );

            Assert.EndsWith("did not answer for 0.2 s", ConnectionErrors.Describe(error), StringComparison.Ordinal);
            Assert.Same(error, await Record.ExceptionAsync(() => connection.QueryAsync("ROLLBACK")));
        }
    }
}
