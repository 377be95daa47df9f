namespace Primacy.Web.Pages;

/// <summary>The page of one cluster.</summary>
internal sealed record ClusterPage(string Name, int Hours, PageContent Content, DateTimeOffset Now)
{
    public long NowMilliseconds => Now.ToUnixTimeMilliseconds();

    public string EventsUrl => $"{Links.ToCluster(Name)}/events?hours={Hours}";
}
