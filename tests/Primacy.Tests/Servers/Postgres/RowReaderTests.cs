using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Postgres;

public sealed class RowReaderTests
{
    [Fact]
    public async Task ReadAll_AfterErrorAndUnreadRows_ConnectionStaysUsable()
    {
        var cancellation = TestContext.Current.CancellationToken;
        await using var servers = await ProbeLab.StartAsync();
        await servers.RunAsync(
            1,
            "ALTER ROLE primacy SET datestyle = German; ALTER ROLE primacy SET timezone = 'Asia/Kolkata'"
        );
        await using var connection = await PostgresConnection.OpenAsync(
            servers.Settings(1),
            ProbeExtensions.GenerousTimeout,
            cancellation
        );
        var reader = new RowReader(connection);

        await Assert.ThrowsAsync<ServerErrorException>(async () =>
            await reader.ReadAllAsync("SELECT 1 / n FROM generate_series(-3, 3) AS n").CountAsync(cancellation)
        );
        var first = await reader
            .ReadAllAsync("SELECT generate_series(7, 99999)")
            .Select(row => row.GetInt32(0))
            .FirstAsync(cancellation);
        var times = await reader
            .ReadAllAsync("SELECT to_timestamp(unnest(ARRAY[0, 1.25]))")
            .Select(row => row.GetTime(0))
            .ToArrayAsync(cancellation);

        Assert.Equal(7, first);
        Assert.Equal([DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddSeconds(1.25)], times);
    }
}
