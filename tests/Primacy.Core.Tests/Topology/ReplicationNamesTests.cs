using Xunit;

namespace Primacy.Topology;

/// <summary>Names by which the standbys of a primary are matched to members.</summary>
public sealed class ReplicationNamesTests
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("b", null, true)]
    [InlineData("db-b.internal", null, true)]
    [InlineData("orders_replica", null, true)]
    [InlineData("unknown", null, false)]
    [InlineData("walreceiver", "10.0.0.2", true)]
    [InlineData("walreceiver", null, false)]
    [InlineData("pg_receivewal", "10.0.0.2", false)]
    public void Standby_is_matched_by_ID_host_application_name_or_address(
        string applicationName,
        string? address,
        bool isKnown
    )
    {
        var link = new StandbyLink(applicationName, address, "streaming", "async", null);
        var primary = Answering("a", "db-a.internal", State(ServerRole.Primary) with { Standbys = [link] });
        var standby = Answering(
            "b",
            "db-b.internal",
            State(ServerRole.Standby) with
            {
                Address = "10.0.0.2",
                Upstream = new("streaming", "orders-rw", 5432, "orders_replica", null, null),
            }
        );
        foreach (var map in Maps(primary, standby))
        {
            Assert.Equal(isKnown ? "a" : null, map.SenderTo(standby)?.Id.Name);
            Assert.Equal(isKnown ? "a" : null, map.UpstreamOf(standby)?.Id.Name);
        }
    }

    [Fact]
    public void Ambiguous_application_name_matches_no_member()
    {
        var link = new StandbyLink("walreceiver_1", null, "streaming", "async", null);
        var primary = Answering("a", "db-a.internal", State(ServerRole.Primary) with { Standbys = [link] });
        Member[] standbys =
        [
            .. "bcd".Select(name =>
                Answering(
                    $"{name}",
                    $"db-{name}.internal",
                    State(ServerRole.Standby) with
                    {
                        Upstream = new("streaming", "orders-rw", 5432, "walreceiver_1", null, null),
                    }
                )
            ),
        ];
        foreach (var count in (int[])[1, 2, 3])
        {
            foreach (var map in Maps([primary, .. standbys[..count]]))
                Assert.Equal(count == 1 ? "a" : null, map.SenderTo(standbys[count - 1])?.Id.Name);
        }
    }

    [Theory]
    [InlineData("walreceiver")]
    [InlineData("15/main")]
    public void Standbys_with_the_same_name_are_matched_by_address(string name)
    {
        var link = new StandbyLink(name, "10.0.0.3", "streaming", "async", null);
        var primary = Answering("a", "10.0.0.1", State(ServerRole.Primary) with { Standbys = [link] });
        var state = State(ServerRole.Standby) with { Upstream = new("streaming", "db1", 5432, name, null, null) };
        var other = Answering("b", "10.0.0.2", state with { Address = "10.0.0.2" });
        var listed = Answering("c", "10.0.0.3", state with { Address = "10.0.0.3" });

        foreach (var map in Maps(primary, other, listed))
            Assert.Equal((null, "a"), (map.UpstreamOf(other)?.Id.Name, map.UpstreamOf(listed)?.Id.Name));
    }

    [Fact]
    public void Standby_that_is_catching_up_does_not_count_as_streaming()
    {
        var link = new StandbyLink("b", null, "catchup", "async", null);
        var primary = Answering("a", "db-a.internal", State(ServerRole.Primary) with { Standbys = [link] });
        var standby = Answering(
            "b",
            "db-b.internal",
            State(ServerRole.Standby) with
            {
                Upstream = new("streaming", "orders-rw", 5432, null, null, null),
            }
        );
        var map = new ReplicationMap([primary, standby]);
        Assert.Null(map.UpstreamOf(standby));
        Assert.Null(map.SenderTo(standby));
    }

    [Fact]
    public void Unreachable_standby_is_matched_by_its_last_known_address()
    {
        var link = new StandbyLink("walreceiver", "10.0.0.2", "streaming", "async", null);
        var primary = Answering("a", "db-a.internal", State(ServerRole.Primary) with { Standbys = [link] });
        var lastKnown = new LastKnownState
        {
            Instance = new("b"),
            Role = ServerRole.Standby,
            System = new(7501),
            LsnAdvancedAt = Noon,
            RoleSince = Noon,
            SeenAt = Noon,
            Address = "10.0.0.2",
        };
        var standby = new Member(new Instance(new("b"), "db-b.internal", 5432), null, lastKnown);
        foreach (var map in Maps(primary, standby))
            Assert.Equal("a", map.SenderTo(standby)?.Id.Name);
    }

    [Theory]
    [InlineData("10.0.0.1")]
    [InlineData("db-1.internal")]
    public void Members_on_one_host_are_distinguished_by_port(string host)
    {
        var standby = Answering(
            "c",
            "db-c.internal",
            State(ServerRole.Standby) with
            {
                Upstream = new("streaming", host, 5433, null, null, null),
            }
        );
        var first = Answering("a", "db-1.internal", State(ServerRole.Primary) with { Address = "10.0.0.1" });
        var second = Answering("b", "db-1.internal", State(ServerRole.Primary) with { Address = "10.0.0.1" }, 5433);
        foreach (var map in Maps(first, second, standby))
            Assert.Equal("b", map.UpstreamOf(standby)?.Id.Name);
    }

    /// <summary>Creates the map with and without enough further members to use the index.</summary>
    static IEnumerable<ReplicationMap> Maps(params Member[] members)
    {
        yield return new([.. members]);
        var others = Enumerable
            .Range(0, 20)
            .Select(i => Answering($"other-{i}", $"other-{i}.internal", State(ServerRole.Standby)));
        yield return new([.. members, .. others]);
    }

    static ServerState State(ServerRole role) =>
        new()
        {
            Role = role,
            System = new(7501),
            StartedAt = Noon,
            Version = 180004,
        };

    static Member Answering(string name, string host, ServerState state, int port = 5432) =>
        new(
            new Instance(new(name), host, port),
            new Observation(new(name), Noon, TimeSpan.Zero, new ProbeOutcome.Answered(state)),
            null
        );
}

/// <summary>Optional properties of a server.</summary>
sealed record ServerOverrides(
    string? ReplicatesAs = null,
    string? Address = null,
    EquatableArray<StandbyLink>? Rows = null
);
