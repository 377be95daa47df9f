using Primacy.DataDirectory;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Guarding;

/// <summary>Asks one member for its role, as the guard at a start does, and keeps its latest response.</summary>
/// <param name="own">The guarded primary.</param>
/// <param name="clock">Returns the time of a response.</param>
internal sealed class MemberQuestion(
    InstanceOptions member,
    RepairTarget own,
    ClusterOptions cluster,
    Func<TimeSpan> clock,
    TimeProvider time
)
{
    const string HasRepmgrSql = "SELECT EXISTS (SELECT FROM pg_extension WHERE extname = 'repmgr')";

    const string RepmgrPrimarySql = """
        SELECT min(node_id) FROM repmgr.nodes WHERE type = 'primary' AND active
        HAVING count(*) = 1 AND EXISTS (SELECT FROM repmgr.nodes WHERE type = 'witness')
        """;

    readonly SuccessorSearch _search = new($"{(long)own.System.Value}", own.Timeline, port: null, cluster, time);
    volatile Latest? _latest = new(new(At: null));

    /// <summary>True if a witness has just named a primary, which is to be compared with this server's table.</summary>
    public bool HasRecentWitness =>
        _latest is { NamedPrimary: not null, Response.At: var at } && clock() - at < GuardState.Silence;

    bool IsWitness => _latest is { Response.IsWitness: true };

    /// <summary>Returns the node that repmgr's table names as the primary; null unless it also has a witness.</summary>
    public static async Task<string?> ReadRepmgrPrimaryAsync(PostgresConnection session) =>
        await session.QueryRowAsync(HasRepmgrSql) is ["t"]
        && (await session.QueryAsync(RepmgrPrimarySql)).Rows is [[var id]]
            ? id
            : null;

    /// <summary>Returns the latest response; null if the member is the guarded server under another name.</summary>
    /// <param name="repmgrPrimary">The result of <see cref="ReadRepmgrPrimaryAsync"/> on the guarded server.</param>
    public MemberResponse? GetResponse(string? repmgrPrimary) =>
        _latest is var (response, named)
            ? response with
            {
                NamesThisPrimary = named is not null && named == repmgrPrimary,
            }
            : null;

    public async Task AskAsync(CancellationToken cancellation)
    {
        if (_latest is null || (IsWitness && await TryAsWitnessAsync(cancellation)))
            return;
        if (
            await _search.AskAsync(member, cancellation) is not { } answer
            || answer.Failure is { IsDown: false, IsRejection: false }
        )
            return;
        if (answer.State?.StartedAt == own.StartedAt)
            _latest = null;
        else if (answer.Role is not MemberRole.Foreign || !await TryAsWitnessAsync(cancellation))
            _latest = new(
                new(clock(), answer.Role, answer.Timeline)
                {
                    IsDown = answer.Failure is { IsDown: true },
                    StreamsAs = answer.StreamsAs,
                    IsWitness = IsWitness,
                }
            );
    }

    /// <summary>A witness is a server of its own, with a copy of repmgr's table.</summary>
    async Task<bool> TryAsWitnessAsync(CancellationToken cancellation)
    {
        using var deadline = new Deadline(cluster.Timeout, time, cancellation);
        try
        {
            await using var session = await PostgresConnection.OpenAsync(
                member.Connection,
                cluster.Timeout,
                deadline.Token
            );
            if (await ReadRepmgrPrimaryAsync(session) is not { } primary)
                return false;
            _latest = new(new(clock(), MemberRole.Foreign) { IsWitness = true }, primary);
            return true;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            return IsWitness;
        }
    }

    /// <param name="NamedPrimary">The node that a witness names as the primary.</param>
    sealed record Latest(MemberResponse Response, string? NamedPrimary = null);
}
