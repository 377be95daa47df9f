using System.Globalization;
using System.Net;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Guarding;

/// <summary>The guard's session on the server of its host. It lasts until that server stops.</summary>
internal sealed class GuardedServer(InstanceOptions member, PostgresConnection session, TimeProvider time)
    : IAsyncDisposable
{
    /// <summary>The guard has nothing else to do while its server is overloaded.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The snapshot is older than the replies, so a commit that a standby has released is never seen without its reply.
    /// Programs that only store WAL report no replay, and subscribers have a database. An application_name has neither
    /// tabs nor line breaks.
    /// </summary>
    const string ReadingSql = $"""
        SELECT pg_is_in_recovery(), current_setting('synchronous_standby_names'), txid_current_snapshot(),
               CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn() END,
               EXTRACT(EPOCH FROM clock_timestamp() - max(query_start) FILTER (
                   WHERE strpos(left(query, 64), '{SessionQueries.ServiceVoice}') > 0 AND NOT {SessionQueries.IsGuard}
                     AND query_start <= clock_timestamp())),
               string_agg(concat_ws(E'\t', application_name, pid || ' ' || reply_time, write_lsn < sent_lsn), E'\n')
                   FILTER (WHERE replay_lsn IS NOT NULL AND datid IS NULL
                             AND application_name <> '{SessionParameters.WalReaderName}'),
               string_agg(backend_xid::text, ' ') FILTER (WHERE wait_event = 'SyncRep'),
               bool_or(backend_xid IS NOT NULL AND {SessionQueries.IsApplication}),
               bool_or({SessionQueries.IsApplication}),
               bool_or(query = $${SessionQueries.SuccessorNotice}$$ AND query_start > now() - interval '2 s'
                       AND {SessionQueries.IsPrivileged}),
               bool_or(strpos(left(query, 64), '{SessionQueries.Clearance}') > 0 AND NOT {SessionQueries.IsGuard}
                       AND query_start > now() - interval '2 s')
          FROM pg_stat_get_activity(NULL) LEFT JOIN pg_stat_get_wal_senders() USING (pid)
        """;

    readonly PreparedQuery _reading = new("reading", ReadingSql);

    /// <summary>The entry of this server among the members.</summary>
    public InstanceOptions Member => member;

    public PostgresConnection Session => session;

    /// <summary>Logs in at the member that is the server in a data directory.</summary>
    /// <param name="lockFile">The lines of that server's postmaster.pid.</param>
    /// <exception cref="GuardException">No member is that server, or the role lacks privileges.</exception>
    public static async Task<GuardedServer> OpenAsync(
        ClusterOptions cluster,
        string[] lockFile,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var (directory, port) = (lockFile[1], lockFile[3]);
        // DNS may be on the other side of the partition.
        var candidates = cluster
            .Instances.Where(one => $"{one.Connection.Port}" == port)
            .OrderByDescending(one => one.Connection.IsSocket || IPAddress.TryParse(one.Connection.Host, out _));
        foreach (var member in candidates)
        {
            using var deadline = new Deadline(cluster.Timeout, time, cancellation);
            if (
                await HostAddresses.IsOfThisHostAsync(member.Connection.Host, deadline.Token)
                && await TryOpenAsync(member, directory, time, cancellation) is { } server
            )
                return server;
        }
        throw new GuardException($"the members lack this server: add an address of this host, with the port {port}");
    }

    /// <summary>Returns null if another server responds there.</summary>
    static async Task<GuardedServer?> TryOpenAsync(
        InstanceOptions member,
        string directory,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        // Waiting clients can fill the server. The guard leaves one that shuts down by itself, as a probe does.
        var parameters = new SessionParameters(SessionKind.Queries, Timeout, Timeout)
        {
            IsProbe = true,
            EntersFullServer = true,
        };
        var session = await PostgresConnection.OpenAsync(member.Connection, parameters, time, cancellation);
        GuardedServer? server = null;
        try
        {
            await session.QueryAsync(ProbeQuery.DisableTimeouts);
            var access = await DatabaseAccess.ReadAsync(session, member.Connection, []);
            if (!access.MaySet)
                throw new GuardException(
                    $"the role {access.Role} may not change synchronous_standby_names. "
                        + (
                            access.RemedyBySettings("the primary")
                            ?? "It must be a superuser, ALTER SYSTEM must be allowed, and the server's command line must not set it"
                        )
                );
            if (await session.QueryRowAsync("SHOW data_directory") is [var own] && own == directory)
                server = new(member, session, time);
            return server;
        }
        finally
        {
            if (server is null)
                await session.DisposeAsync();
        }
    }

    /// <param name="clock">Returns the time of the reading.</param>
    public async Task<ServerReading> ReadAsync(Func<TimeSpan> clock)
    {
        var row = (await session.QueryAsync(_reading)).Rows[0];
        var reading = new GuardReading(clock(), row[0] is "t" ? ServerRole.Standby : ServerRole.Primary, row[1]!)
        {
            ServiceAge = row[4] is { } age
                ? TimeSpan.FromSeconds(double.Parse(age, CultureInfo.InvariantCulture))
                : null,
            Standbys = [.. Split(row[5], '\n').Select(line => line.Split('\t')).Select(ToStandby)],
            IsSuccessorSeenByService = row[9] is "t",
            IsClearedByService = row[10] is "t",
            HasWriters = row[7] is "t",
        };
        EquatableArray<uint> waiting =
        [
            .. Split(row[6], ' ').Select(id => uint.Parse(id, CultureInfo.InvariantCulture)),
        ];
        return new(
            reading,
            TransactionSnapshot.Parse(row[2]!) ?? throw MessageFraming.UnexpectedRow(),
            row[3] is { } flushed ? Lsn.Parse(flushed) : default,
            waiting,
            row[8] is "t"
        );

        static string[] Split(string? text, char separator) => text?.Split(separator) ?? [];

        static ConnectedStandby ToStandby(string[] parts) => new(parts[0], parts[1], parts is [_, _, "t"]);
    }

    public Task<RepairTarget> IdentifyAsync(string cluster) =>
        ServerIdentityCheck.IdentifyAsync(session, cluster, member.Instance);

    /// <summary>Shows the guard to the service; null for a guard that does not work.</summary>
    public Task ShowAsync(GuardStatus? status) =>
        session.QueryAsync(
            $"SET application_name = '{(status is null ? SessionQueries.GuardName : GuardSessionName.Of(status))}'"
        );

    /// <param name="standbys">The names of the standbys that may confirm the commits.</param>
    /// <exception cref="GuardException">The setting has no effect.</exception>
    public async Task HoldAsync(IEnumerable<string> standbys, CancellationToken cancellation)
    {
        var hold = new HoldSettings((await SettingsFence.ReadFormerAsync(session)).StandbyNames);
        var present = await StandbyNamesSetting.ReadAsync(session);
        // The service or a person may have set a fence since the reading.
        if (FenceSettings.Parse(present) is not null)
            return;
        if (await ChangeAsync(hold.SetStatement(present, standbys), isHeld: true, cancellation))
            return;
        // It would otherwise take effect with a later reload.
        await session.QueryAsync(hold.ReleaseStatement);
        throw NotReloaded();
    }

    /// <summary>Ends the hold, unless a fence has replaced it since the reading.</summary>
    /// <exception cref="GuardException">The setting has no effect.</exception>
    public async Task ReleaseAsync(CancellationToken cancellation)
    {
        if (
            HoldSettings.Parse(await StandbyNamesSetting.ReadAsync(session)) is { } hold
            && !await ChangeAsync(hold.ReleaseStatement, isHeld: false, cancellation)
        )
            throw NotReloaded();
    }

    public ValueTask DisposeAsync() => session.DisposeAsync();

    Task<bool> ChangeAsync(string statement, bool isHeld, CancellationToken cancellation) =>
        new StandbyNamesSetting(session, time, cancellation).ChangeAsync(
            [statement],
            value => HoldSettings.Parse(value) is not null == isHeld
        );

    static GuardException NotReloaded() => new("the server did not reload its configuration: see its log");
}

/// <summary>The result of the guard's query.</summary>
/// <param name="Reading">The part of the reading that the server shows.</param>
/// <param name="Flushed">The end of a primary's durable WAL.</param>
/// <param name="Waiting">The transactions whose commit waits for a standby.</param>
internal sealed record ServerReading(
    GuardReading Reading,
    TransactionSnapshot Snapshot,
    Lsn Flushed,
    EquatableArray<uint> Waiting,
    bool HasClients
);

/// <summary>The guard cannot work, for a reason that is given to the user.</summary>
internal sealed class GuardException(string message) : Exception(message);
