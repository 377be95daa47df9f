using Primacy.Postgres;

namespace Primacy.Metrics.Scraping;

/// <summary>A server to scrape.</summary>
/// <param name="Cluster">Its cluster; empty for a server that is not configured.</param>
internal sealed record ScrapeTarget(string Cluster, string Server, string Host, ConnectionSettings Connection)
{
    const int PortDefault = 5432;

    static readonly TimeSpan ConnectTimeoutDefault = TimeSpan.FromSeconds(2);

    public TimeSpan ConnectTimeout => Connection.ConnectTimeout ?? ConnectTimeoutDefault;

    /// <summary>True if it belongs to a configured cluster and is therefore monitored.</summary>
    public bool IsConfigured => Cluster.Length > 0;

    public IEnumerable<(string Name, string Value)> Labels =>
        IsConfigured ? [("cluster", Cluster), ("server", Server)] : [("server", Server)];

    /// <summary>The unique name, as server names are only unique within their cluster.</summary>
    public string FullName => $"{Cluster}/{Server}";

    /// <summary>
    /// True if a requested target refers to this server: by name, with or without its cluster, or by "db1:5432", "db1"
    /// or a URL as in postgres_exporter. Only host and port of a URL are compared.
    /// </summary>
    public bool Matches(string target)
    {
        if (target == Server || target == FullName)
            return true;
        var text = target.Contains("://", StringComparison.Ordinal) ? target : $"postgresql://{target}";
        return Uri.TryCreate(text, UriKind.Absolute, out var uri)
            && uri.Scheme is "postgresql" or "postgres"
            && string.Equals(uri.Host.Trim('[', ']'), Host, StringComparison.OrdinalIgnoreCase)
            && (uri.IsDefaultPort ? PortDefault : uri.Port) == Connection.Port;
    }
}
