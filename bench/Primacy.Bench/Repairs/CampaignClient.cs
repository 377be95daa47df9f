using Npgsql;
using Primacy.Lab;

namespace Primacy.Bench.Repairs;

/// <summary>
/// Writes unique marks to one server, reconnects after every error, and remembers each acknowledged commit. It uses the
/// server's socket, so that it stays on its side of a partition.
/// </summary>
internal sealed class CampaignClient
{
    readonly List<(string Mark, DateTime At)> _commits = [];
    readonly Task _work;
    volatile bool _isStopped;

    public CampaignClient(LabCluster lab, int number) => _work = Task.Run(() => WriteAsync(lab, number));

    public static async Task<object?> ExecuteAsync(LabCluster lab, int number, string sql)
    {
        await using var connection = Connect(lab, number);
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    /// <summary>Returns the commits with their times by the server's clock.</summary>
    public async Task<IReadOnlyList<(string Mark, DateTime At)>> StopAsync()
    {
        _isStopped = true;
        await _work;
        return _commits;
    }

    static NpgsqlConnection Connect(LabCluster lab, int number) =>
        new(
            $"Host={lab.Instances[number - 1].SocketDirectory};Port={lab.Instances[number - 1].RealPort};"
                + $"Username={LabCluster.ShopRole};Database={LabCluster.ShopDatabase};Pooling=false"
        );

    async Task WriteAsync(LabCluster lab, int number)
    {
        while (!_isStopped)
        {
            try
            {
                await using var connection = Connect(lab, number);
                await connection.OpenAsync();
                while (!_isStopped)
                {
                    var mark = Guid.NewGuid().ToString("N");
                    await using var insert = new NpgsqlCommand(
                        $"INSERT INTO marks VALUES ('{mark}') RETURNING clock_timestamp()",
                        connection
                    );
                    _commits.Add((mark, (DateTime)(await insert.ExecuteScalarAsync())!));
                    await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System);
                }
            }
            catch (NpgsqlException)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(250), TimeProvider.System);
            }
        }
    }
}
