using Npgsql;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab;

internal sealed partial class LabCluster
{
    static readonly TimeSpan StreamingTimeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Makes an instance a standby of the current primary with a new copy of the data; transactions that only this
    /// instance had are lost. Running standbys that follow it are copied, too, as they may have the same transactions.
    /// </summary>
    /// <returns>The primary, and all instances that were copied.</returns>
    public async Task<RejoinResult> RejoinAsync(
        int number,
        int? primaryNumber = null,
        CancellationToken cancellationToken = default
    )
    {
        var server = ServerOf(number);
        using var held = await FileLock.TakeAsync(_directory.ServersLock, _time, cancellationToken);
        var primary = await PrimaryForAsync(number, primaryNumber, cancellationToken);
        var routes = _directory.ReadRoutes();
        if (routes.IsPartitioned(number))
            throw new LabException(
                $"{server.Instance.Name} is partitioned. Reconnect it first: primacy lab heal {number}"
            );
        var followers = _servers
            .Where(other => other != primary && routes.UpstreamOf(other.Instance.Number) == number)
            .ToList();
        List<PostgresServer> copied = [server, .. followers.Where(IsReachable)];

        // The session holds the WAL of the backup until the copies stream.
        await using var session = await OpenAsync(primary.Instance.Number, cancellationToken);
        await CopyHotAsync(session, primary, copied, cancellationToken);
        await Network.ChangeAsync(
            present =>
                followers
                    .Append(server)
                    .Aggregate(
                        present.Release(primary.Instance.Number),
                        (changed, standby) => changed.Follow(standby.Instance.Number, primary.Instance.Number)
                    ),
            cancellationToken
        );
        foreach (var follower in followers)
            PointTo(primary.Instance, follower.Instance);
        await Task.WhenAll(copied.Select(standby => standby.StartAsync(cancellationToken)));
        await Network.RefreshAsync(cancellationToken);
        await StreamingAsync(primary, copied, cancellationToken);
        return new RejoinResult(primary.Instance, [.. copied.Select(standby => standby.Instance)]);
    }

    async Task<PostgresServer> PrimaryForAsync(int number, int? primaryNumber, CancellationToken cancellationToken)
    {
        if (primaryNumber == number)
            throw new LabException("An instance cannot be a standby of itself.");
        var others = _servers.Where(server => server.Instance.Number != number && IsReachable(server));
        var primaries = new List<PostgresServer>();
        foreach (var server in primaryNumber is { } chosen ? [Answering(chosen)] : others)
        {
            if (await IsPrimaryAsync(server.Instance.Number, cancellationToken))
                primaries.Add(server);
        }
        return primaries switch
        {
            [var primary] when IsReachable(primary) => primary,
            [var primary] => throw new LabException(
                $"{primary.Instance.Name} is partitioned, so it cannot be followed."
            ),
            [] when primaryNumber is { } chosen => throw new LabException(
                $"{LabInstance.NameOf(chosen)} is not a primary. Promote it first: primacy lab promote {chosen}"
            ),
            [] => throw new LabException("No other reachable instance is a primary. Promote or start one first."),
            _ => throw new LabException(
                $"{string.Join(" and ", primaries.Select(server => server.Instance.Name))} are primaries. "
                    + "Select one with --primary."
            ),
        };
    }

    Task<bool> IsPrimaryAsync(int number, CancellationToken cancellationToken) =>
        QueryScalarAsync<bool>(number, "SELECT NOT pg_is_in_recovery()", cancellationToken);

    bool IsReachable(PostgresServer server) =>
        server.Processes is { AreRunning: true, AreFrozen: false }
        && !_directory.ReadRoutes().IsPartitioned(server.Instance.Number);

    async Task CopyHotAsync(
        NpgsqlConnection connection,
        PostgresServer primary,
        IReadOnlyList<PostgresServer> copied,
        CancellationToken cancellationToken
    )
    {
        await Task.WhenAll(copied.Select(server => server.ClearAsync(cancellationToken)));
        string[] targets = [.. copied.Select(server => server.Instance.DataDirectory)];
        await BaseBackup.TakeAsync(connection, primary.Instance.DataDirectory, targets, _account, cancellationToken);
        foreach (var server in copied)
        {
            ServerConfiguration.Write(server.Instance, _account);
            MakeStandby(server.Instance, primary.Instance);
        }
    }

    void MakeStandby(LabInstance standby, LabInstance upstream)
    {
        PointTo(upstream, standby);
        ServerConfiguration.MakeStandby(standby, _account);
    }

    void PointTo(LabInstance upstream, LabInstance standby)
    {
        var (host, port) = Network.UpstreamAddress(upstream, standby);
        ServerConfiguration.PointTo(standby, host, port, Password, _account);
    }

    public async Task StreamingAsync(
        PostgresServer primary,
        IReadOnlyList<PostgresServer> standbys,
        CancellationToken cancellationToken
    )
    {
        const string Sql = "SELECT array_agg(application_name) FROM pg_stat_replication WHERE state = 'streaming'";
        await using var connection = await OpenAsync(primary.Instance.Number, cancellationToken);
        await using var command = new NpgsqlCommand(Sql, connection);
        string[] missing = [];
        var allStream = await Polling.UntilAsync(
            async () =>
            {
                var streaming = await command.ExecuteScalarAsync(cancellationToken) as string[] ?? [];
                missing = [.. standbys.Select(standby => standby.Instance.Name).Except(streaming)];
                return missing is [];
            },
            StreamingTimeout,
            _time,
            cancellationToken
        );
        if (allStream)
            return;
        var log = standbys.First(standby => standby.Instance.Name == missing[0]).Instance.LogFile;
        throw new LabException(
            $"{string.Join(", ", missing)} did not stream from {primary.Instance.Name} within "
                + $"{StreamingTimeout.TotalSeconds:0} s. Last lines of {log}:\n{LogTail.Read(log, lines: 12)}"
        );
    }

    /// <summary>Has a standby stop receiving WAL, until it is pointed to an upstream again.</summary>
    public async Task DetachAsync(int number, CancellationToken cancellationToken)
    {
        ServerConfiguration.ClearUpstream(Answering(number).Instance, _account);
        await ExecuteAsync(number, "SELECT pg_reload_conf()", cancellationToken);
        // A standby receives WAL until it has acted on its changed configuration.
        const string Sql = "SELECT NOT EXISTS (SELECT FROM pg_stat_wal_receiver)";
        var isDetached = await Polling.UntilAsync(
            async () => await QueryScalarAsync<bool>(number, Sql, cancellationToken),
            StreamingTimeout,
            _time,
            cancellationToken
        );
        if (!isDetached)
            throw new LabException(
                $"{ServerOf(number).Instance.Name} still receives WAL after {StreamingTimeout.TotalSeconds:0} s. "
                    + $"Look for the cause in {ServerOf(number).Instance.LogFile}."
            );
    }

    /// <summary>
    /// Points a standby to another upstream, or turns a stopped instance into a standby with its existing data, without
    /// a rewind.
    /// </summary>
    public async Task FollowAsync(int number, int upstream, CancellationToken cancellationToken = default)
    {
        var (server, followed) = (ServerOf(number), ServerOf(upstream));
        if (number == upstream)
            throw new LabException("An instance cannot be a standby of itself.");
        using (await FileLock.TakeAsync(_directory.ServersLock, _time, cancellationToken))
        {
            var isRunning = server.Processes.AreRunning;
            if (isRunning && await IsPrimaryAsync(number, cancellationToken))
                throw new LabException(
                    $"{server.Instance.Name} is a primary. Stop it first: primacy lab stop {number}"
                );
            MakeStandby(server.Instance, followed.Instance);
            await Network.ChangeAsync(routes => routes.Follow(number, upstream), cancellationToken);
            if (isRunning)
                await ExecuteAsync(number, "SELECT pg_reload_conf()", cancellationToken);
        }
    }
}
