using Primacy.Repair;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The overview of all clusters, unhealthy ones first.</summary>
/// <param name="Leadership">The role of this replica; null if there is only one.</param>
internal sealed record OverviewPage(OverviewQuery Query, PageContent Content, DateTimeOffset Now, string? Leadership)
{
    public long NowMilliseconds => Now.ToUnixTimeMilliseconds();

    public string EventsUrl => $"/events{Query.QueryString}";

    /// <summary>The address that browsers without JavaScript reload.</summary>
    public string SelfUrl => $"/{Query.QueryString}";
}

/// <summary>The number of clusters, and of those that are not healthy.</summary>
internal sealed record HealthCount(int Total, int Unhealthy)
{
    /// <summary>The title of the browser tab. The number comes first, because a tab shows only the beginning.</summary>
    public string Title => Unhealthy > 0 ? $"({Unhealthy}) Primacy" : "Primacy";

    public string Text =>
        this switch
        {
            { Total: 0 } => "",
            { Total: 1, Unhealthy: 0 } => "1 cluster, healthy",
            { Unhealthy: 0 } => $"{Total} clusters, all healthy",
            { Total: 1 } => "1 of 1 cluster not healthy",
            _ => $"{Unhealthy} of {Total} clusters not healthy",
        };
}

/// <summary>Remarks about the search and about unhealthy clusters that are not shown.</summary>
internal sealed record OverviewNotes(
    string Search,
    int Matching,
    int All,
    int UnhealthyNotShown,
    int UnhealthyNotMatching
)
{
    public IEnumerable<string> Sentences
    {
        get
        {
            if (All == 0)
                yield return "No cluster is monitored. Add one to the configuration and reload it.";
            if (UnhealthyNotShown > 0)
            {
                yield return $"{UnhealthyNotShown} more unhealthy "
                    + $"{(UnhealthyNotShown == 1 ? "cluster is" : "clusters are")} not shown: search for a name or a label.";
            }
            if (Search.Length > 0 && All > 0)
                yield return $"{Matching} of {All} clusters match the search.";
            if (UnhealthyNotMatching > 0)
            {
                yield return $"{UnhealthyNotMatching} unhealthy "
                    + $"{(UnhealthyNotMatching == 1 ? "cluster does" : "clusters do")} not match.";
            }
        }
    }
}

/// <summary>A healthy cluster on the overview.</summary>
internal sealed record ClusterTile(string Name, bool IsPending, ProtectionLevel? Protection)
{
    /// <summary>The class from which the style sheet takes the tile's colour and caption.</summary>
    public string? Tone => IsPending ? "awaited" : Protection?.Word;
}

/// <summary>The range of healthy clusters that is shown, with links to the others.</summary>
/// <param name="Pending">The number of clusters that wait for their first check, and so may not be healthy.</param>
internal sealed record HealthyClusterPager(
    OverviewQuery Query,
    int Count,
    int Pending,
    Range Shown,
    int Page,
    int Pages
)
{
    public string? PreviousUrl => Page > 1 ? $"/{Query.ForPage(Page - 1)}" : null;

    public string? NextUrl => Page < Pages ? $"/{Query.ForPage(Page + 1)}" : null;

    public string Text =>
        Count == 0 ? ""
        : Pending == 0 ? $"{Count} healthy{Part}"
        : $"{Count - Pending} healthy, {Pending} not checked yet{Part}";

    string Part => Pages > 1 ? $"; {Shown.Start.Value + 1} to {Shown.End.Value}" : "";
}

/// <summary>A search on the overview.</summary>
/// <param name="Search">The search text; empty for all clusters.</param>
/// <param name="Page">The page of the healthy clusters, starting at 1.</param>
internal sealed record OverviewQuery(string Search, int Page)
{
    const int SearchMax = 100;

    public string[] Words { get; } =
        Search.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    public static OverviewQuery Of(HttpRequest request)
    {
        var search = request.Query["q"].ToString().Trim();
        var page = HttpContextExtensions.ParseNumber(request.Query["page"]) ?? 1;
        return new OverviewQuery(search.Length > SearchMax ? search[..SearchMax] : search, Math.Max(1, page));
    }

    /// <summary>Returns the query string of a page, "?q=eu&amp;page=2", or an empty text.</summary>
    public string ForPage(int page)
    {
        var search = Search.Length == 0 ? null : $"q={Uri.EscapeDataString(Search)}";
        var number = page <= 1 ? null : $"page={page}";
        return (search, number) switch
        {
            (null, null) => "",
            ({ } one, { } other) => $"?{one}&{other}",
            var (one, other) => $"?{one ?? other}",
        };
    }

    public string QueryString => ForPage(Page);
}
