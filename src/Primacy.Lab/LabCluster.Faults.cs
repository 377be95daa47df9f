using Primacy.Lab.Networking;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab;

internal sealed partial class LabCluster
{
    /// <summary>Promotes a standby, even if there is another primary.</summary>
    public async Task PromoteAsync(int number, CancellationToken cancellationToken = default)
    {
        var server = Answering(number);
        if (await IsPrimaryAsync(number, cancellationToken))
            throw new LabException($"{server.Instance.Name} is already a primary.");
        var sql = "SELECT pg_promote(wait => true, wait_seconds => 60)";
        if (!await QueryScalarAsync<bool>(number, sql, cancellationToken))
            throw new LabException(
                $"{server.Instance.Name} was not promoted within 60 s, see {server.Instance.LogFile}."
            );
        await Network.ChangeAsync(routes => routes.Release(number), cancellationToken);
    }

    /// <summary>Kills all processes of a server with SIGKILL, like a crash of its host.</summary>
    public Task KillAsync(int number, CancellationToken cancellationToken = default) =>
        ChangeServerAsync(Running(number), server => server.Processes.KillAsync(cancellationToken), cancellationToken);

    /// <summary>Stops a server with a fast shutdown.</summary>
    public Task StopAsync(int number, CancellationToken cancellationToken = default) =>
        ChangeServerAsync(Answering(number), server => server.StopAsync(cancellationToken), cancellationToken);

    /// <summary>Starts a server in its former role.</summary>
    public Task StartAsync(int number, CancellationToken cancellationToken = default)
    {
        var server = ServerOf(number);
        return server.Processes.Postmaster is not null
            ? throw new LabException($"{server.Instance.Name} is already running.")
            : ChangeServerAsync(server, stopped => stopped.StartAsync(cancellationToken), cancellationToken);
    }

    /// <summary>Suspends all processes of a server: connections stay open without a response.</summary>
    public void Freeze(int number) => Running(number).Processes.Freeze();

    public void Thaw(int number) => Running(number).Processes.Thaw();

    /// <summary>Disconnects an instance from clients and other servers. It keeps running.</summary>
    public Task PartitionAsync(int number, CancellationToken cancellationToken = default)
    {
        _ = ServerOf(number);
        return Network.ChangeAsync(routes => routes.Partition(number), cancellationToken);
    }

    /// <summary>
    /// Drops packets from one instance to another, in this direction only. <see cref="OneWayCut.Outside"/> is this
    /// machine. Requires network namespaces.
    /// </summary>
    public Task CutAsync(int from, int to, CancellationToken cancellationToken = default)
    {
        foreach (var end in (int[])[from, to])
            _ = end == OneWayCut.Outside ? null : ServerOf(end);
        if (from == to)
            throw new LabException("FROM and TO must be different.");
        return Network.ChangeAsync(routes => routes.Sever(new OneWayCut(from, to)), cancellationToken);
    }

    /// <summary>Reconnects an instance. Data in transit is delivered.</summary>
    public Task HealAsync(int number, CancellationToken cancellationToken = default)
    {
        _ = ServerOf(number);
        return Network.ChangeAsync(routes => routes.Heal(number), cancellationToken);
    }

    public async Task ChangeServerAsync(
        PostgresServer server,
        Func<PostgresServer, Task> change,
        CancellationToken cancellationToken
    )
    {
        using (await FileLock.TakeAsync(_directory.ServersLock, _time, cancellationToken))
            await change(server);
        await Network.RefreshAsync(cancellationToken);
    }

    public PostgresServer Running(int number)
    {
        var server = ServerOf(number);
        return server.Processes.AreRunning
            ? server
            : throw new LabException($"{server.Instance.Name} is stopped. Start it with: primacy lab start {number}");
    }

    public PostgresServer Answering(int number)
    {
        var server = Running(number);
        return server.Processes.AreFrozen
            ? throw new LabException($"{server.Instance.Name} is frozen. Resume it with: primacy lab thaw {number}")
            : server;
    }
}
