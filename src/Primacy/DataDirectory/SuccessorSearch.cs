using System.Globalization;
using Primacy.Evidence;
using Primacy.Guarding;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>Asks the other members of a cluster whether the server on this host has been replaced.</summary>
/// <param name="system">The system identifier of that server.</param>
/// <param name="own">Its timeline.</param>
/// <param name="port">Its port, by which it is recognised among the members while it is stopped; else null.</param>
internal sealed class SuccessorSearch(
    string system,
    TimelineId own,
    string? port,
    ClusterOptions cluster,
    TimeProvider time
)
{
    /// <summary>
    /// Needs no privileges. The control data of a server that was just promoted still has its old timeline.
    /// </summary>
    const string Sql = """
        WITH recovery AS MATERIALIZED (SELECT pg_is_in_recovery() AS standby)
        SELECT system_identifier::text, standby::text,
               CASE WHEN standby THEN greatest(timeline_id, min_recovery_end_timeline,
                                               (SELECT received_tli FROM pg_stat_wal_receiver))
                    ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8 END::text,
               (SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming'),
               (SELECT setting FROM pg_settings WHERE name = 'primary_conninfo'), current_setting('cluster_name')
          FROM recovery, pg_control_system(), pg_control_checkpoint(), pg_control_recovery()
        """;

    /// <summary>Returns the answers of all members but the stopped server.</summary>
    public async Task<MemberAnswer[]> AskAsync(CancellationToken cancellation)
    {
        var all = await Task.WhenAll(cluster.Instances.Select(one => AskAsync(one, cancellation)));
        var answers = all.OfType<MemberAnswer>().ToArray();
        var roles = MemberRoles.Reconcile(Array.ConvertAll(answers, one => (one.Role, one.Timeline)));
        return [.. answers.Zip(roles, (one, role) => one with { Role = role })];
    }

    /// <summary>
    /// Returns the successor if the standbys agree. One that none of them follows may have been promoted by mistake.
    /// </summary>
    public static MemberAnswer? FindUndisputed(MemberAnswer[] answers)
    {
        var primaries = Array.FindAll(answers, one => one.Role is MemberRole.Successor or MemberRole.OtherPrimary);
        if (primaries is not [{ Role: MemberRole.Successor } successor])
            return null;
        var standbys = Array.FindAll(answers, one => one.Role is MemberRole.Standby or MemberRole.FollowsSuccessor);
        var isFollowed = standbys is [] || standbys.Any(one => one.Timeline == successor.Timeline);
        return isFollowed && standbys.All(one => one.Timeline <= successor.Timeline) ? successor : null;
    }

    /// <summary>Returns the answer of one member, without regard to the others; null for the stopped server.</summary>
    public async Task<MemberAnswer?> AskAsync(InstanceOptions instance, CancellationToken cancellation)
    {
        var (name, member) = (instance.Instance.Id, instance.Connection);
        using var deadline = new Deadline(cluster.Timeout, time, cancellation);
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(member, cluster.Timeout, deadline.Token);
            var row = await connection.QueryRowAsync(Sql);
            var timeline = uint.Parse(row[2] ?? "", CultureInfo.InvariantCulture);
            var isStandby = row[1] is "true";
            var streamsAs = row[3] is { } conninfo ? NameOfReceiver(conninfo, row[4] ?? "", row[5]) : null;
            if (isStandby && streamsAs is null)
                timeline = Math.Max(timeline, await ReadReplayedTimelineAsync(name, member, cancellation));
            var state = isStandby ? null : await ProbeAsync(name, cancellation);
            var role = MemberRoles.Of(row[0] == system, isStandby, timeline > own.Value, state is { IsFenced: true });
            var text = role switch
            {
                MemberRole.Foreign => "belongs to another cluster",
                MemberRole.FollowsSuccessor => $"follows a primary on timeline {timeline}",
                MemberRole.Standby => "is a standby",
                MemberRole.Fenced => "is a fenced primary",
                _ => $"is a primary on timeline {timeline}",
            };
            return Answer(role, text) with { Timeline = timeline, State = state, StreamsAs = streamsAs };
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            cancellation.ThrowIfCancellationRequested();
            var failure = ProbeFailureClassifier.Classify(fault, "").Failure;
            return $"{member.Port}" == port && await HostAddresses.IsOfThisHostAsync(member.Host, deadline.Token)
                ? null
                : Answer(MemberRole.Unknown, $"does not respond: {ConnectionErrors.Describe(fault)}") with
                {
                    Failure = deadline.HasExpired ? ProbeFailure.TimedOut : failure,
                };
        }

        MemberAnswer Answer(MemberRole role, string text) => new(name, member, role, $"{name} {text}");
    }

    /// <summary>
    /// Returns the name under which a standby streams. Its WAL receiver's connection string has no quotes, and lacks
    /// the default name after a change of the timeline, so it only adds a name from the environment.
    /// </summary>
    static string NameOfReceiver(string shown, string configured, string? clusterName) =>
        Conninfo.Find(configured, "application_name")
        ?? Conninfo.Find(shown, "application_name")
        ?? (clusterName is [_, ..] ? clusterName : "walreceiver");

    /// <summary>The control data of a standby shows a new timeline late. Returns 0 without REPLICATION.</summary>
    async Task<uint> ReadReplayedTimelineAsync(
        InstanceId name,
        ConnectionSettings member,
        CancellationToken cancellation
    )
    {
        await using var server = new ComparedServer(name, member, cluster.Timeout, time);
        await server.IdentifyAsync(cancellation);
        return server.Info?.Timeline?.Value ?? 0;
    }

    /// <summary>Probes a member as the service does, so that both agree on whether it is fenced.</summary>
    async Task<ServerState?> ProbeAsync(InstanceId name, CancellationToken cancellation)
    {
        var alone = cluster with { Instances = [.. cluster.Instances.Where(one => one.Instance.Id == name)] };
        await using var probes = new ClusterProbes(alone, new AdmissionControl(time), time);
        await probes.ProbeAllAsync(Timeout.InfiniteTimeSpan, cancellation);
        return probes.Newest.FirstOrDefault()?.State;
    }
}

/// <param name="Text">The member's name and role, as a sentence without a full stop.</param>
internal sealed record MemberAnswer(InstanceId Id, ConnectionSettings Connection, MemberRole Role, string Text)
{
    public uint Timeline { get; init; }

    /// <summary>The state of a primary; null for other members, or if the probe has failed.</summary>
    public ServerState? State { get; init; }

    /// <summary>The application_name with which a standby streams; null if it does not, or if that is hidden.</summary>
    public string? StreamsAs { get; init; }

    /// <summary>The reason why its role is unknown; else null.</summary>
    public ProbeFailure? Failure { get; init; }

    /// <summary>Whether it shows that the stopped server would be a second primary.</summary>
    public bool IsRival =>
        Role is MemberRole.FollowsSuccessor or MemberRole.Successor or MemberRole.OtherPrimary or MemberRole.Foreign;
}
