namespace Primacy.Web.Pages;

/// <summary>The page of one cluster.</summary>
internal sealed record ClusterPage
{
    public required string Name { get; init; }

    public required int Hours { get; init; }

    public required PageContent Content { get; init; }

    public required DateTimeOffset Now { get; init; }

    public long NowMilliseconds => Now.ToUnixTimeMilliseconds();

    public string EventsUrl => $"/clusters/{Uri.EscapeDataString(Name)}/events?hours={Hours}";
}
