using Microsoft.Extensions.Logging;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Storage;
using Xunit;

namespace Primacy.Tests.Storage;

/// <summary>Sharing of silences, acknowledgements and maintenance windows between replicas.</summary>
public sealed class SharedMutesTests : IDisposable
{
    static readonly Actor Anna = new("anna", "token", "127.0.0.1");

    readonly TemporaryDirectory _directory = new();
    readonly LogLines _log = new();
    readonly List<SqliteJournal> _journals = [];

    static Incident Split { get; } = TestIncidents.Firing("orders");

    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    public void Dispose()
    {
        foreach (var journal in _journals)
            journal.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void Mutes_of_one_replica_apply_to_the_other_with_author_and_reason()
    {
        var (one, other) = (Start("one"), Start("other"));
        var silence = Silence(one);
        var known = Done(one.Acts.Acknowledge(Split.Key, Now.AddHours(1), "I am on it", Anna));
        var window = Window();
        Done(one.Acts.ScheduleMaintenance(window, Anna));

        other.Shared.Read(one.Shared.Wanted());

        Assert.Equal([silence], other.Acts.Mutes.Silences);
        Assert.Equal([window], other.Acts.Mutes.Windows);
        var received = Assert.Single(other.Acts.Mutes.Acknowledgements);
        Assert.Equal(
            (known.By, known.Reason, known.At, known.Until),
            (received.By, received.Reason, received.At, received.Until)
        );
        Assert.True(received.Covers(Split));
        Assert.Empty(received.Incident.Verdict.Evidence);
    }

    [Fact]
    public void Received_mutes_are_stored_and_known_ones_are_not_written_again()
    {
        var (one, other) = (Start("one"), Start("other"));
        Silence(one);
        Done(one.Acts.Acknowledge(Split.Key, Now.AddHours(1), "I am on it", Anna));
        var text = one.Shared.Wanted();
        other.Shared.Read(text);

        Assert.Same(text, other.Shared.Wanted());
        one.Shared.Read(text);
        Assert.Same(text, one.Shared.Wanted());
        Assert.Equal(other.Acts.Mutes, _journals[1].Mutes.Load());
    }

    [Fact]
    public void Received_mutes_are_in_the_audit_log()
    {
        var (one, other) = (Start("one"), Start("other"));
        var silence = Silence(one);
        other.Shared.Read(one.Shared.Wanted());
        other.Shared.Read(one.Shared.Wanted());

        var entry = Assert.Single(other.Acts.ReadAudit(null, 9));
        Assert.Equal((silence.CreatedBy, "replica"), (entry.Actor.Name, entry.Actor.AuthenticatedBy));
        Assert.Equal(("silence.add", silence.Id), (entry.Action, entry.Target));
    }

    [Fact]
    public void Mutes_ended_at_one_replica_end_at_the_other()
    {
        var (one, other) = (Start("one"), Start("other", Split with { Key = "orders/multiple-primaries/other" }));
        var silence = Silence(one);
        Done(one.Acts.Acknowledge(Split.Key, Now.AddHours(1), "I am on it", Anna));
        other.Shared.Read(one.Shared.Wanted());

        Done(other.Acts.ExpireSilence(silence.Id, "done", Anna));
        Done(other.Acts.Unacknowledge("orders/multiple-primaries/other", "not mine", Anna));
        one.Shared.Read(other.Shared.Wanted());

        Assert.Equal(MutePhase.Expired, one.Acts.Mutes.Silences[0].PhaseAt(Now));
        Assert.Equal(MutePhase.Expired, one.Acts.Mutes.Acknowledgements[0].PhaseAt(Now));
    }

    [Fact]
    public void Mutes_ended_during_an_outage_are_shared_afterwards()
    {
        var (one, other) = (Start("one"), Start("other"));
        var silence = Silence(one);
        var before = one.Shared.Wanted();
        other.Shared.Read(before);
        one.Shared.Read(before);
        Done(one.Acts.ExpireSilence(silence.Id, "done", Anna));
        var late = Silence(other);

        var after = one.Shared.Wanted();
        Assert.NotEqual(before, after);
        other.Shared.Read(after);
        one.Shared.Read(other.Shared.Wanted());

        Assert.Equal([silence.Id, late.Id], one.Acts.Mutes.Silences.Select(each => each.Id));
        Assert.Equal([MutePhase.Expired, MutePhase.Active], Phases(one));
        Assert.Equal([MutePhase.Expired, MutePhase.Active], Phases(other));
    }

    [Theory]
    [InlineData("")]
    [InlineData("{")]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("""{"silences":[null],"acknowledgements":[],"windows":[]}""")]
    [InlineData("""{"silences":[],"acknowledgements":[null],"windows":[null]}""")]
    [InlineData("""{"silences":null,"acknowledgements":[],"windows":[]}""")]
    [InlineData(
        """{"silences":[],"acknowledgements":[],"windows":[{"id":"w","cluster":"c","from":"x","until":"y","by":"","reason":""}]}"""
    )]
    public void Invalid_shared_text_mutes_nothing_and_is_replaced(string text)
    {
        var one = Start("one");
        one.Shared.Read(text);
        Assert.Equal(Mutes.None, one.Acts.Mutes);
        Silence(one);
        var other = Start("other");
        other.Shared.Read(one.Shared.Wanted());
        Assert.Single(other.Acts.Mutes.Silences);
    }

    [Fact]
    public void Mutes_that_end_last_are_shared_if_there_are_too_many()
    {
        var (one, other) = (Start("one"), Start("other"));
        for (var hours = 1; hours <= 500; hours++)
            Silence(one, hours);

        var text = one.Shared.Wanted()!;
        other.Shared.Read(text);

        Assert.InRange(text.Length, 40_000, 80_000);
        var ends = other.Acts.Mutes.Silences.Select(each => each.EndsAt).ToArray();
        Assert.InRange(ends.Length, 100, 499);
        Assert.Equal(one.Acts.Mutes.Silences.Select(each => each.EndsAt).OrderDescending().Take(ends.Length), ends);
        Assert.Contains(_log.All, line => line.Contains("that replicas can share", StringComparison.Ordinal));
        one.Shared.Read(text);
        Assert.Equal(text, one.Shared.Wanted());
    }

    [Fact]
    public void Replicas_with_too_many_mutes_do_not_overwrite_each_other_forever()
    {
        var (one, other) = (Start("one"), Start("other"));
        for (var hours = 1; hours <= 500; hours++)
            Silence(one, hours);
        var text = one.Shared.Wanted();
        other.Shared.Read(text);
        for (var hours = 1; hours <= 5; hours++)
            Silence(other, hours);
        Replica[] both = [one, other];

        for (var turn = 0; turn < 20; turn++)
        {
            foreach (var replica in both)
                replica.Shared.Read(text);
            text = both[turn % 2].Shared.Wanted();
        }

        Assert.All(both, replica => replica.Shared.Read(text));
        Assert.All(both, replica => Assert.Equal(text, replica.Shared.Wanted()));
    }

    Replica Start(string name, Incident? incident = null)
    {
        var journal = SqliteJournal.Open(_directory[name], TimeProvider.System);
        _journals.Add(journal);
        var acts = new MuteService(
            journal.Mutes,
            new ActiveMutes(_ => []),
            key => key == (incident ?? Split).Key ? incident ?? Split : null,
            _ => [],
            TimeProvider.System,
            new Logger<MuteService>(_log)
        );
        return new Replica(acts, new SharedMutes(acts, TimeProvider.System, new Logger<SharedMutes>(_log)));
    }

    static Silence Silence(Replica at, int hours = 1)
    {
        var now = Now;
        return Done(
            at.Acts.AddSilence(
                new Silence
                {
                    Id = Guid.NewGuid().ToString(),
                    Matchers = [new Matcher("cluster", "orders"), new Matcher("verdict", ".*", IsRegex: true)],
                    StartsAt = now,
                    EndsAt = now.AddHours(hours),
                    CreatedBy = Anna.Name,
                    Comment = "the switch is replaced",
                    CreatedAt = now,
                },
                Anna
            )
        );
    }

    static MaintenanceWindow Window() =>
        new()
        {
            Id = "w1",
            Cluster = "orders",
            From = Now,
            Until = Now.AddHours(3),
            By = "anna",
            Reason = "patches",
        };

    static IEnumerable<MutePhase> Phases(Replica replica) =>
        replica.Acts.Mutes.Silences.OrderBy(each => each.CreatedAt).Select(each => each.PhaseAt(Now));

    static T Done<T>(OperationResult<T> result) => Assert.IsType<OperationResult<T>.Succeeded>(result).Value;

    sealed record Replica(MuteService Acts, SharedMutes Shared);
}
