using Primacy.Monitoring;
using Primacy.Topology;
using Primacy.Web.Pages;
using Xunit;

namespace Primacy.Tests.Web;

public sealed class RoleTimelineTests
{
    static readonly DateTimeOffset Now = new(2026, 3, 1, 6, 0, 0, TimeSpan.Zero);

    static readonly TimeSpan GapMax = TimeSpan.FromSeconds(75);

    [Fact]
    public void Timeline_ShortOverlapOfPrimaries_IsVisibleInADay()
    {
        var timeline = Draw(24, Looks(("a", 0, ObservedRole.Primary), ("b", 0, ObservedRole.Standby)), Burst());

        var overlap = Assert.Single(timeline.Overlaps);
        Assert.InRange(overlap.Width, 0.1, 1);
        Assert.Contains("05:00:00 UTC", overlap.Title, StringComparison.Ordinal);
        Assert.Contains(timeline.Rows[1].Bars, bar => bar.Tone == "as-primary" && bar.Width >= 0.1);
        Assert.Contains("There were two primaries at once.", timeline.Description, StringComparison.Ordinal);
    }

    [Fact]
    public void Timeline_GapInHistory_IsDrawnAsUnknown()
    {
        var timeline = Draw(
            6,
            [.. Looks(("a", 0, ObservedRole.Primary)).Where(look => (Now - look.At).TotalHours is > 3 or < 2)]
        );

        Assert.Equal(["as-primary", "as-nothing", "as-primary"], timeline.Rows[0].Bars.Select(bar => bar.Tone));
        Assert.InRange(timeline.Rows[0].Bars[1].Width, 16, 17);
    }

    [Fact]
    public void Timeline_NewPostgresTimeline_IsMarkedAndListed()
    {
        var timeline = Draw(
            6,
            [
                .. Looks(("a", 0, ObservedRole.Primary))
                    .Select(look =>
                        look with
                        {
                            Members =
                            [
                                look.Members[0] with
                                {
                                    Timeline = new TimelineId(look.At < Now.AddHours(-3) ? 4u : 5u),
                                },
                            ],
                        }
                    ),
            ]
        );

        var change = Assert.Single(timeline.Rows[0].TimelineChanges);
        Assert.Equal("5", change.Text);
        Assert.InRange(change.At, 49.9, 50.1);
        Assert.Equal(
            new RoleChange(
                "2026-03-01 03:00:00 UTC",
                "a from primary on timeline 4 to primary on timeline 5",
                "/clusters/orders/then?at=2026-03-01T03:00:00.0000000Z"
            ),
            Assert.Single(timeline.Changes)
        );
    }

    [Fact]
    public void Timeline_FrequentChanges_AreMergedBySeverity()
    {
        ClusterRoles[] flapping =
        [
            .. Enumerable
                .Range(0, 8000)
                .Select(i => new ClusterRoles(
                    Now.AddSeconds(-86_000 + i * 10),
                    [
                        .. Enumerable
                            .Range(0, 40)
                            .Select(n => new InstanceRole(
                                new($"n{n}"),
                                (i + n) % 2 == 0 ? ObservedRole.Unreachable : ObservedRole.Standby,
                                null
                            )),
                    ]
                )),
        ];

        var timeline = Draw(24, flapping);

        Assert.InRange(timeline.Rows.Sum(lane => lane.Bars.Count), 24, 500);
        Assert.All(timeline.Rows, lane => Assert.Contains(lane.Bars, bar => bar.Tone == "as-unseen"));
        Assert.Contains("20 more instances", timeline.Note, StringComparison.Ordinal);
        Assert.InRange(timeline.Changes.Count, 1, 30);
    }

    [Theory]
    [InlineData(10, "20 seconds", 50)]
    [InlineData(90, "90 seconds", 0)]
    [InlineData(300, "5 minutes", 0)]
    [InlineData(1200, "20 minutes", 0)]
    [InlineData(5400, "90 minutes", 0)]
    [InlineData(9000, "2.5 hours", 0)]
    [InlineData(21_540, "6 hours", 0.2)]
    public void Timeline_ShortHistory_StartsAtFirstObservation(int seconds, string window, double start)
    {
        var timeline = Draw(
            6,
            [new ClusterRoles(Now.AddSeconds(-seconds), [new(new("a"), ObservedRole.Primary, null)])]
        );

        Assert.Equal(window, timeline.WindowText);
        Assert.InRange(timeline.Rows[0].Bars[0].Start, start, start + 0.2);
        Assert.Equal(window == "6 hours" ? null : "No earlier history is stored.", timeline.Note);
        Assert.NotEmpty(timeline.Ticks);
    }

    [Fact]
    public void Timeline_NoHistory_ShowsText()
    {
        Assert.Equal("No observation of this cluster is stored for the last 6 h.", Draw(6).EmptyText);
    }

    static RoleTimeline Draw(int hours, params IReadOnlyList<ClusterRoles>[] looks) =>
        RoleTimeline.Of(
            "orders",
            new RecordedRoles([.. looks.SelectMany(part => part).OrderBy(look => look.At)], IsTruncated: false),
            hours,
            (Now, GapMax)
        );

    /// <summary>Returns an observation for each half minute of the last six hours.</summary>
    static ClusterRoles[] Looks(params (string Name, uint Timeline, ObservedRole As)[] seen) =>
        [
            .. Enumerable
                .Range(0, 720)
                .Select(i => new ClusterRoles(
                    Now.AddHours(-6).AddSeconds(30 * i),
                    [
                        .. seen.Select(one => new InstanceRole(
                            new(one.Name),
                            one.As,
                            one.Timeline == 0 ? null : new TimelineId(one.Timeline)
                        )),
                    ]
                )),
        ];

    /// <summary>Returns observations with two primaries for three seconds, at five o'clock.</summary>
    static ClusterRoles[] Burst() =>
        [
            new(
                Now.AddHours(-1),
                [new(new("a"), ObservedRole.Primary, null), new(new("b"), ObservedRole.Primary, null)]
            ),
            new(
                Now.AddHours(-1).AddSeconds(3),
                [new(new("a"), ObservedRole.Primary, null), new(new("b"), ObservedRole.Standby, null)]
            ),
        ];
}
