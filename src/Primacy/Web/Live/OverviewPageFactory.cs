using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Repair.Automation;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>Creates live overview pages.</summary>
internal sealed class OverviewPageFactory(
    Overview overview,
    SnapshotFeed feed,
    ClusterStatusReader states,
    ActiveMutes mutes,
    TimeProvider time
)
{
    /// <summary>
    /// The number of unhealthy clusters that are shown with details; more of them are shown in one line each.
    /// </summary>
    public const int CardsMax = 8;

    public const int LinesMax = 24;

    /// <summary>Mutes also change with time.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(1);

    public PageRenderer CreateRenderer(OverviewQuery query)
    {
        OverviewSelection? part = null;
        var rendered = new Dictionary<string, Shown>();
        return isLive =>
        {
            var state = overview.GetState(isLive);
            if (part is null || part.State != state)
                part = OverviewSelection.Of(state, query);
            var newest = feed.Newest;
            var unhealthy = new List<PageFragment>(CardsMax + LinesMax);
            foreach (var (i, entry) in part.Unhealthy.Take(CardsMax + LinesMax).Index())
                unhealthy.Add(PieceOf(entry, newest.GetValueOrDefault(entry.Name), i < CardsMax, isLive));
            if (rendered.Count > CardsMax + LinesMax)
                rendered.Clear();
            return new PageContent(
                part.State.Health.Title,
                [part.HealthRegion, new("broken", unhealthy), .. part.OtherRegions]
            );
        };

        PageFragment PieceOf(OverviewEntry entry, ClusterSnapshot? snapshot, bool isLarge, bool isLive)
        {
            if (!isLive)
                return Make(entry, snapshot, isLarge, time.GetUtcNow());
            if (
                rendered.TryGetValue(entry.Name, out var before)
                && before.IsStill(entry, snapshot, isLarge, mutes.Mutes)
                && time.GetElapsedTime(before.At) < AgeMax
            )
                return before.Piece;
            var piece = Make(entry, snapshot, isLarge, null);
            rendered[entry.Name] = new Shown(entry, snapshot, isLarge, mutes.Mutes, time.GetTimestamp(), piece);
            return piece;
        }
    }

    PageFragment Make(OverviewEntry entry, ClusterSnapshot? snapshot, bool isLarge, DateTimeOffset? shown)
    {
        var state =
            snapshot is not null && states.Read(snapshot) is var (status, split, run)
                ? new StateSection(snapshot, status, split, run)
                : null;
        var loss = LossSection.FindLeading(snapshot);
        var mute = (loss?.Incident ?? state?.Incident) is { } incident
            ? mutes.FindMute(incident, time.GetUtcNow())
            : null;
        var card = new ClusterCard(entry, state, mute, isLarge, shown) { Loss = loss };
        return new PageFragment(entry.Name, () => Templates.Of(card));
    }

    /// <summary>A rendered card and the data that it was made of.</summary>
    sealed record Shown(
        OverviewEntry Entry,
        ClusterSnapshot? Snapshot,
        bool IsLarge,
        Mutes Mutes,
        long At,
        PageFragment Piece
    )
    {
        public bool IsStill(OverviewEntry entry, ClusterSnapshot? snapshot, bool isLarge, Mutes mutes) =>
            ReferenceEquals(Entry, entry)
            && ReferenceEquals(Snapshot, snapshot)
            && ReferenceEquals(Mutes, mutes)
            && IsLarge == isLarge;
    }
}

/// <summary>The part of the overview that a query selects. Valid until a cluster changes its place.</summary>
/// <param name="Unhealthy">Unhealthy clusters that match the search.</param>
/// <param name="OtherRegions">The regions below the unhealthy clusters.</param>
internal sealed record OverviewSelection(
    OverviewState State,
    IReadOnlyList<OverviewEntry> Unhealthy,
    PageRegion HealthRegion,
    IReadOnlyList<PageRegion> OtherRegions
)
{
    /// <summary>
    /// The size of the healthy clusters on a page in bytes. Together with the unhealthy ones, a page stays below 100
    /// KB.
    /// </summary>
    const int TileBytesMax = 36_000;

    /// <summary>The size of a tile without its name, which occurs three times.</summary>
    const int TileBytes = 52;

    public static OverviewSelection Of(OverviewState state, OverviewQuery query)
    {
        var (unhealthy, healthy) = (Matching(state.Unhealthy), Matching(state.Healthy));
        var pages = PagesOf(healthy);
        var page = Math.Clamp(query.Page, 1, Math.Max(1, pages.Count));
        var shown = pages.Count == 0 ? 0..0 : pages[page - 1];
        var more = new OverviewNotes(
            query.Search,
            Matching: unhealthy.Length + healthy.Length,
            All: state.Unhealthy.Count + state.Healthy.Count,
            UnhealthyNotShown: Math.Max(
                0,
                unhealthy.Length - OverviewPageFactory.CardsMax - OverviewPageFactory.LinesMax
            ),
            UnhealthyNotMatching: state.Unhealthy.Count - unhealthy.Length
        );
        var pending = healthy.Count(entry => entry.PendingSince is not null);
        var turn = new HealthyClusterPager(query, healthy.Length, pending, shown, page, pages.Count);
        return new OverviewSelection(
            state,
            unhealthy,
            new PageRegion("tally", [new PageFragment("tally", () => Templates.Of(state.Health))]),
            [
                new("more", [new PageFragment("more", () => Templates.Of(more))]),
                new("turn", [new PageFragment("turn", () => Templates.Of(turn))]),
                new("calm", [.. healthy[shown].Select(entry => entry.Tile)]),
            ]
        );

        OverviewEntry[] Matching(IReadOnlyList<OverviewEntry> entries) =>
            query.Words.Length == 0 ? [.. entries] : [.. entries.Where(entry => entry.Matches(query.Words))];
    }

    static int SizeOf(OverviewEntry tile) =>
        TileBytes + 3 * tile.Name.Length + (tile.Protection is null ? 0 : " class=\"protected\"".Length);

    /// <summary>Splits by size rather than by number, since names may be long.</summary>
    static List<Range> PagesOf(OverviewEntry[] healthy)
    {
        var pages = new List<Range>();
        var (start, bytes) = (0, 0);
        for (var i = 0; i < healthy.Length; i++)
        {
            bytes += SizeOf(healthy[i]);
            if (bytes > TileBytesMax && i > start)
            {
                pages.Add(start..i);
                (start, bytes) = (i, SizeOf(healthy[i]));
            }
        }
        if (start < healthy.Length)
            pages.Add(start..healthy.Length);
        return pages;
    }
}
