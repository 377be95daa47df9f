using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Rejoin;

/// <summary>Asks the other members of a cluster whether a stopped primary has been replaced.</summary>
/// <param name="control">The control data of the stopped server.</param>
/// <param name="port">The port of the stopped server, by which it is recognised among the members.</param>
/// <param name="timeout">The time limit for each member.</param>
internal sealed class SuccessorSearch(ControlData control, string port, TimeSpan timeout, TimeProvider time)
{
    /// <summary>
    /// Needs no privileges. The control data of a server that was just promoted still has its old timeline.
    /// </summary>
    const string Sql = """
        WITH recovery AS MATERIALIZED (SELECT pg_is_in_recovery() AS standby)
        SELECT system_identifier::text, standby::text, current_setting('synchronous_standby_names'),
               CASE WHEN standby THEN greatest(timeline_id, min_recovery_end_timeline)
                    ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8 END::text,
               EXISTS (SELECT FROM pg_stat_replication)::text
          FROM recovery, pg_control_system(), pg_control_checkpoint(), pg_control_recovery()
        """;

    /// <summary>Returns the answers of all members but the stopped server.</summary>
    public async Task<MemberAnswer[]> AskAsync(
        IEnumerable<(string Name, ConnectionSettings Connection)> members,
        CancellationToken cancellation
    )
    {
        var all = await Task.WhenAll(members.Select(one => AskAsync(one.Name, one.Connection, cancellation)));
        var answers = all.OfType<MemberAnswer>().ToArray();
        // The standby of a primary that has lost shows no successor.
        var lost = answers.Where(one => one.Role is MemberRole.Fenced).Select(one => one.Timeline).ToArray();
        return Array.ConvertAll(answers, one => FollowsLoser(one) ? one with { Role = MemberRole.Standby } : one);

        bool FollowsLoser(MemberAnswer one) => one.Role is MemberRole.FollowsSuccessor && lost.Contains(one.Timeline);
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
        // A standby shows a new timeline only after it has written a page.
        var isFollowed = successor.HasFollowers || standbys.All(one => one.Timeline == successor.Timeline);
        return isFollowed && standbys.All(one => one.Timeline <= successor.Timeline) ? successor : null;
    }

    async Task<MemberAnswer?> AskAsync(string name, ConnectionSettings member, CancellationToken cancellation)
    {
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(member, timeout, deadline.Token);
            var row = await connection.QueryRowAsync(Sql);
            var timeline = uint.Parse(row[3] ?? "", CultureInfo.InvariantCulture);
            var isLater = timeline > control.Timeline.Value;
            var (role, text) = (row[0] == control.System, row[1] is "true") switch
            {
                (false, _) => (MemberRole.Unknown, "belongs to another cluster"),
                (_, true) when isLater => (MemberRole.FollowsSuccessor, $"follows a primary on timeline {timeline}"),
                (_, true) => (MemberRole.Standby, "is a standby"),
                _ when FenceSettings.Parse(row[2] ?? "") is not null => (MemberRole.Fenced, "is a fenced primary"),
                _ => (isLater ? MemberRole.Successor : MemberRole.OtherPrimary, $"is a primary on timeline {timeline}"),
            };
            return Answer(role, text) with { Timeline = timeline, HasFollowers = row[4] is "true" };
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            cancellation.ThrowIfCancellationRequested();
            return $"{member.Port}" == port && await IsThisHostAsync(member, deadline.Token)
                ? null
                : Answer(MemberRole.Unknown, $"does not answer: {ConnectionErrors.Describe(fault)}");
        }

        MemberAnswer Answer(MemberRole role, string text) => new(member, role, $"{name} {text}");
    }

    static async Task<bool> IsThisHostAsync(ConnectionSettings member, CancellationToken cancellation)
    {
        try
        {
            if (member.IsSocket || await HostAddresses.ResolveAsync(member.Host, cancellation) is not [var address, ..])
                return member.IsSocket;
            return IPAddress.IsLoopback(address)
                || NetworkInterface
                    .GetAllNetworkInterfaces()
                    .SelectMany(one => one.GetIPProperties().UnicastAddresses)
                    .Any(own => own.Address.Equals(address));
        }
        catch (Exception fault)
            when (fault is SocketException or NetworkInformationException or OperationCanceledException)
        {
            return false;
        }
    }
}

/// <summary>The role of a member, as it concerns a primary that is about to start.</summary>
internal enum MemberRole
{
    /// <summary>It does not answer, and may have any role.</summary>
    Unknown,
    Standby,

    /// <summary>A primary that has lost a split, and accepts no writes.</summary>
    Fenced,

    /// <summary>A standby on a later timeline.</summary>
    FollowsSuccessor,

    /// <summary>A primary on a later timeline.</summary>
    Successor,

    /// <summary>A primary on the same or an earlier timeline.</summary>
    OtherPrimary,
}

/// <param name="Text">The member's name and role, as a sentence without a full stop.</param>
internal sealed record MemberAnswer(ConnectionSettings Connection, MemberRole Role, string Text)
{
    public uint Timeline { get; init; }

    public bool HasFollowers { get; init; }
}
