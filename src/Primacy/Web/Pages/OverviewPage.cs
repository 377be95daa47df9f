using System.Globalization;
using Primacy.Analysis;

namespace Primacy.Web.Pages;

/// <summary>The overview of all clusters, unhealthy ones first.</summary>
internal sealed record OverviewPage
{
    public required OverviewQuery Query { get; init; }

    public required PageContent Content { get; init; }

    public required DateTimeOffset Now { get; init; }

    /// <summary>The role of this replica; null if there is only one.</summary>
    public string? Leadership { get; init; }

    public long NowMilliseconds => Now.ToUnixTimeMilliseconds();

    public string EventsUrl => $"/events{Query.QueryString}";

    /// <summary>The address that browsers without JavaScript reload.</summary>
    public string SelfUrl => $"/{Query.QueryString}";
}

/// <summary>The number of clusters, and of those that are not healthy.</summary>
internal sealed record HealthCount(int Total, int Unhealthy)
{
    public static HealthCount Of(IEnumerable<Severity> clusters)
    {
        var (total, unhealthy) = (0, 0);
        foreach (var severity in clusters)
        {
            total++;
            unhealthy += severity is Severity.None ? 0 : 1;
        }
        return new HealthCount(total, unhealthy);
    }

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
internal sealed record OverviewNotes
{
    public required string Search { get; init; }

    public required int Matching { get; init; }

    public required int All { get; init; }

    public required int UnhealthyNotShown { get; init; }

    public required int UnhealthyNotMatching { get; init; }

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
internal sealed record ClusterTile(string Name, bool IsPending);

/// <summary>The range of healthy clusters that is shown, with links to the others.</summary>
internal sealed record HealthyClusterPager
{
    public required int Count { get; init; }

    /// <summary>The number of clusters that wait for their first check, and so are not known to be healthy.</summary>
    public required int Pending { get; init; }

    public required int From { get; init; }

    public required int To { get; init; }

    public required int Page { get; init; }

    public required int Pages { get; init; }

    /// <summary>The previous page; null on the first one.</summary>
    public string? PreviousUrl { get; init; }

    public string? NextUrl { get; init; }

    public string Text =>
        Count == 0 ? ""
        : Pending == 0 ? $"{Count} healthy{Part}"
        : $"{Count - Pending} healthy, {Pending} not checked yet{Part}";

    string Part => Pages > 1 ? $"; {From} to {To}" : "";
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
        return new OverviewQuery(
            search.Length > SearchMax ? search[..SearchMax] : search,
            int.TryParse(request.Query["page"], NumberStyles.None, CultureInfo.InvariantCulture, out var page)
                ? Math.Max(1, page)
                : 1
        );
    }

    /// <summary>Returns the query string of a page, "?q=eu&amp;page=2", or an empty text.</summary>
    public string ForPage(int page)
    {
        var search = Search.Length == 0 ? null : $"q={Uri.EscapeDataString(Search)}";
        var number = page <= 1 ? null : string.Create(CultureInfo.InvariantCulture, $"page={page}");
        return (search, number) switch
        {
            (null, null) => "",
            ({ } one, { } other) => $"?{one}&{other}",
            var (one, other) => $"?{one ?? other}",
        };
    }

    public string QueryString => ForPage(Page);
}
