using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class RoutingTests
{
    static readonly WebhookOptions Somewhere = new(new Uri("http://127.0.0.1:1"));
    static readonly IReadOnlySet<string> NoneNotified = new HashSet<string>();

    static readonly Dictionary<string, EquatableArray<ClusterLabel>> Clusters = new()
    {
        ["orders"] = [new ClusterLabel("team", "payments"), new ClusterLabel("site", "north")],
        ["orders-eu"] = [new ClusterLabel("team", "payments-eu")],
        ["stock"] = [],
    };

    [Fact]
    public void Without_routes_every_receiver_gets_every_event() =>
        Assert.Equal(["hook", "a", "b"], ReceiversFor(Routing(), TestIncidents.Firing("stock")));

    [Fact]
    public void Unnamed_receiver_gets_every_event_regardless_of_routes() =>
        Assert.Equal(
            ["hook"],
            ReceiversFor(
                Routing(new AlertRoute { Receivers = ["a"], Clusters = [new Glob("x")] }),
                TestIncidents.Firing("stock")
            )
        );

    [Fact]
    public void Receiver_gets_only_the_verdicts_it_supports()
    {
        var split = TestIncidents.Firing("stock");
        var blind = split with { Verdict = split.Verdict with { Code = VerdictCode.Blind } };
        var some = new Receiver("some", Somewhere) { Verdicts = [VerdictCode.MultiplePrimaries] };
        var routing = new Routing([some], ["some"], [], Clusters);

        Assert.Equal(["some"], ReceiversFor(routing, split));
        Assert.Empty(ReceiversFor(routing, blind));
        Assert.Empty(
            routing.ReceiversOf(
                TestIncidents.ResolvedEvent(TestIncidents.Resolved(blind)),
                new HashSet<string> { "some" }
            )
        );
    }

    [Theory]
    [InlineData("orders", "orders", true)]
    [InlineData("orders", "orders-eu", false)]
    [InlineData("orders*", "orders-eu", true)]
    [InlineData("*-eu", "orders-eu", true)]
    [InlineData("ORDERS", "orders", false)]
    [InlineData("stoc?", "stock", true)]
    public void Route_matches_clusters_by_name_pattern(string pattern, string cluster, bool isTold) =>
        Assert.Equal(
            isTold,
            ReceiversFor(
                    Routing(new AlertRoute { Receivers = ["a"], Clusters = [new Glob(pattern)] }),
                    TestIncidents.Firing(cluster)
                )
                .Contains("a")
        );

    [Theory]
    [InlineData("payments", "orders", true)]
    [InlineData("payments", "orders-eu", false)]
    [InlineData("payments*", "orders-eu", true)]
    [InlineData("*", "stock", false)]
    public void Route_matches_clusters_by_label(string pattern, string cluster, bool isTold) =>
        Assert.Equal(
            isTold,
            ReceiversFor(
                    Routing(
                        new AlertRoute { Receivers = ["a"], Labels = [new LabelPattern("team", new Glob(pattern))] }
                    ),
                    TestIncidents.Firing(cluster)
                )
                .Contains("a")
        );

    [Fact]
    public void Event_is_sent_to_the_receivers_of_all_matching_routes()
    {
        var routing = Routing(
            new AlertRoute { Receivers = ["a"], MinimumSeverity = Severity.Critical },
            new AlertRoute { Receivers = ["b"], Verdicts = [VerdictCode.Blind] },
            new AlertRoute { Receivers = ["b"], Clusters = [new Glob("stock")] }
        );

        Assert.Equal(["hook", "a"], ReceiversFor(routing, TestIncidents.Firing("orders")));
        Assert.Equal(["hook", "a", "b"], ReceiversFor(routing, TestIncidents.Firing("stock")));
        Assert.Equal(["hook", "b"], ReceiversFor(routing, Of(TestIncidents.Firing("orders"), VerdictCode.Blind)));
        Assert.Equal(
            ["hook"],
            ReceiversFor(routing, Of(TestIncidents.Firing("orders"), VerdictCode.ReplicationBroken))
        );
    }

    [Fact]
    public void Notified_receiver_gets_the_resolved_event_after_its_route_was_removed()
    {
        var routing = Routing(new AlertRoute { Receivers = ["b"] });
        var end = TestIncidents.ResolvedEvent(TestIncidents.Resolved(TestIncidents.Firing("orders")));

        Assert.Equal(["hook", "a", "b"], routing.ReceiversOf(end, new HashSet<string> { "a", "gone" }));
    }

    [Fact]
    public void Receiver_without_resolved_notifications_gets_none()
    {
        Receiver[] receivers = [new("a", Somewhere) { SendsResolved = false }, new("b", Somewhere)];
        var routing = new Routing(receivers, [], [], Clusters);
        var firing = TestIncidents.Firing("orders");

        Assert.Equal(["a", "b"], routing.ReceiversOf(TestIncidents.FiredEvent(firing), NoneNotified));
        Assert.Equal(
            ["b"],
            routing.ReceiversOf(
                TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)),
                new HashSet<string> { "a" }
            )
        );
    }

    [Fact]
    public void Shortest_repeat_interval_applies()
    {
        var routing = Routing(
            new AlertRoute { Receivers = ["a"], RepeatInterval = TimeSpan.FromHours(4) },
            new AlertRoute
            {
                Receivers = ["a"],
                RepeatInterval = TimeSpan.FromHours(1),
                MinimumSeverity = Severity.Critical,
            },
            new AlertRoute { Receivers = ["b"] }
        );
        var firing = TestIncidents.Firing("orders");

        Assert.Equal(TimeSpan.FromHours(1), routing.RepeatInterval("a", null, firing));
        Assert.Equal(TimeSpan.FromHours(4), routing.RepeatInterval("a", null, Of(firing, VerdictCode.Blind)));
        Assert.Equal(TimeSpan.FromMinutes(1), routing.RepeatInterval("a", TimeSpan.FromMinutes(1), firing));
        Assert.Null(routing.RepeatInterval("b", null, firing));
        Assert.Null(routing.RepeatInterval("a", null, TestIncidents.Firing("elsewhere")));
    }

    static Routing Routing(params AlertRoute[] routes) =>
        new([new("hook", Somewhere), new("a", Somewhere), new("b", Somewhere)], ["hook"], routes, Clusters);

    static IReadOnlyList<string> ReceiversFor(Routing routing, Incident incident) =>
        routing.ReceiversOf(TestIncidents.FiredEvent(incident), NoneNotified);

    static Incident Of(Incident incident, VerdictCode code) =>
        incident with
        {
            Verdict = incident.Verdict with { Code = code },
        };
}
