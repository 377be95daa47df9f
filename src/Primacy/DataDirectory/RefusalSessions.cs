using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>The guard's idle sessions on the other members; see <see cref="GuardStatement"/>.</summary>
/// <param name="port">The port of the stopped server.</param>
internal sealed class RefusalSessions(ClusterOptions cluster, int port) : IAsyncDisposable
{
    readonly PostgresConnection?[] _sessions = new PostgresConnection?[cluster.Instances.Count];

    /// <summary>Replaces each session by a new one, because its member may have restarted.</summary>
    public Task ShowAsync(GuardReason reason, CancellationToken cancellation) =>
        Task.WhenAll(
            cluster.Instances.Select(
                async (one, index) => await ReplaceAsync(index, await OpenAsync(one.Connection, reason, cancellation))
            )
        );

    public async Task CloseAsync()
    {
        for (var index = 0; index < _sessions.Length; index++)
            await ReplaceAsync(index, null);
    }

    public async ValueTask DisposeAsync() => await CloseAsync();

    async Task ReplaceAsync(int index, PostgresConnection? session)
    {
        if (Interlocked.Exchange(ref _sessions[index], session) is { } former)
            await former.DisposeAsync();
    }

    /// <summary>Returns null if the member does not respond, or if the session would count as a client.</summary>
    async Task<PostgresConnection?> OpenAsync(
        ConnectionSettings member,
        GuardReason reason,
        CancellationToken cancellation
    )
    {
        PostgresConnection? session = null;
        try
        {
            var login = member with { ApplicationName = "primacy" };
            session = await PostgresConnection.OpenAsync(login, cluster.Timeout, cancellation);
            // The connection of a full server is a WAL sender, whose slot a standby may need.
            if (!session.IsWalSender && await session.QueryRowAsync(GuardStatement.Of(reason, port)) is [_, "true"])
                return session;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            // The guard's message names the members that do not respond.
        }
        if (session is not null)
            await session.DisposeAsync();
        return null;
    }
}
