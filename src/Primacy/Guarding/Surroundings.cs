using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;

namespace Primacy.Guarding;

/// <summary>The other members, the witnesses and the local Patroni, as the guard of a primary asks them.</summary>
internal sealed class Surroundings : IAsyncDisposable
{
    readonly MemberQuestion[] _members;
    readonly LeaderQuestion? _leader;
    readonly List<RepeatedQuestion> _questions;

    /// <param name="own">The guarded primary.</param>
    /// <param name="clock">Returns the time of a response.</param>
    public Surroundings(RepairTarget own, ClusterOptions cluster, Func<TimeSpan> clock, TimeProvider time)
    {
        var others = cluster.Instances.Where(one => !own.IsAt(one.Instance));
        _members = [.. others.Select(one => new MemberQuestion(one, own, cluster, clock, time))];
        _questions = [.. _members.Select(one => new RepeatedQuestion(one.AskAsync, time))];
        if (cluster.Managers.Patroni is { } patroni)
            _questions.Add(new((_leader = new(patroni, clock, time)).AskAsync, time));
    }

    public LeaderResponse? Leader => _leader?.Latest;

    /// <param name="isWanted">False to stop after the present questions.</param>
    public void Ask(bool isWanted) => _questions.ForEach(one => one.Continue(isWanted));

    /// <param name="own">The session on the guarded primary.</param>
    public async Task<EquatableArray<MemberResponse>> GetResponsesAsync(PostgresConnection own)
    {
        var primary = Array.Exists(_members, one => one.HasRecentWitness)
            ? await MemberQuestion.ReadRepmgrPrimaryAsync(own)
            : null;
        return [.. _members.Select(one => one.GetResponse(primary)).OfType<MemberResponse>()];
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var question in _questions)
            await question.DisposeAsync();
        _leader?.Dispose();
    }
}
