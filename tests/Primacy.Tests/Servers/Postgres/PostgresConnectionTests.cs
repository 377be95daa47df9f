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
    public async Task Query_ResultOfManyLargeRows_IsRejected()
    {
        await using var lab = await ProbeLab.StartAsync();
        await using var connection = await PostgresConnection.OpenAsync(
            lab.Settings(1),
            ProbeExtensions.GenerousTimeout,
            TestContext.Current.CancellationToken
        );

        var error = await Assert.ThrowsAsync<ConnectionFailureException>(() =>
            connection.QueryAsync("SELECT repeat('x', 1000000) FROM generate_series(1, 17)")
        );

        Assert.Contains("more than 16777216 bytes", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Queries_SentTogether_GetTheirOwnAnswers_AndCommandsStopAtAnError()
    {
        await using var lab = await ProbeLab.StartAsync();
        var superuser = lab.Settings(1) with { User = "postgres" };
        await using var connection = await PostgresConnection.OpenAsync(
            superuser,
            ProbeExtensions.GenerousTimeout,
            Cancellation
        );

        var first = connection.QueryAsync("SELECT generate_series(1, 9000)");
        var rejected = connection.QueryAfterAsync(
            ["ALTER SYSTEM SET unknown = 1", "ALTER SYSTEM SET geqo_seed = 1"],
            "SELECT"
        );
        var accepted = connection.QueryAfterAsync(
            ["ALTER SYSTEM SET geqo = on", "ALTER SYSTEM SET geqo_effort = 5"],
            "SELECT name FROM pg_file_settings WHERE name ^@ 'geqo' ORDER BY 1"
        );
        var unread = connection.QueryAsync("SELECT generate_series(1, 10010)");
        var behindUnread = connection.QueryAsync("SELECT 1");

        Assert.Equal(9000, (await first).Rows.Count);
        await Assert.ThrowsAsync<ServerErrorException>(() => rejected);
        Assert.Equal(["geqo", "geqo_effort"], (await accepted).Rows.Select(row => row[0]));
        await Assert.ThrowsAsync<ConnectionFailureException>(() => unread);
        Assert.True(ConnectionErrors.IsExpected(await Assert.ThrowsAnyAsync<Exception>(() => behindUnread)));
    }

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

            Assert.EndsWith("did not respond for 40 s", ConnectionErrors.Describe(error), StringComparison.Ordinal);
            Assert.Same(error, await Record.ExceptionAsync(() => connection.QueryAsync("ROLLBACK")));
        }
    }
}
