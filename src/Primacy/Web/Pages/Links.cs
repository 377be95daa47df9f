using System.Globalization;

namespace Primacy.Web.Pages;

/// <summary>Addresses of pages.</summary>
internal static class Links
{
    /// <summary>Returns the page of an incident. The slashes of its key separate path segments.</summary>
    public static string ToIncident(string key) =>
        $"/incidents/{string.Join('/', key.Split('/').Select(Uri.EscapeDataString))}";

    /// <summary>Returns the page of a cluster.</summary>
    public static string ToCluster(string cluster) => $"/clusters/{Uri.EscapeDataString(cluster)}";

    /// <summary>Returns the form that approves a cluster's repair plan.</summary>
    /// <param name="keep">The primary that the operator chose; null if the evidence decides.</param>
    public static string ToPlan(string cluster, string? keep) =>
        $"/plan?cluster={Uri.EscapeDataString(cluster)}" + (keep is null ? "" : $"&keep={Uri.EscapeDataString(keep)}");

    /// <summary>Returns the page that shows a cluster at a past time.</summary>
    /// <param name="incident">The incident that the page links back to; null for none.</param>
    public static string ToHistory(string cluster, DateTimeOffset at, string? incident) =>
        $"{ToCluster(cluster)}/then?at={Instant(at)}"
        + (incident is null ? "" : $"&incident={Uri.EscapeDataString(incident)}");

    public static string ToAcknowledge(string key) => $"/acknowledge?incident={Uri.EscapeDataString(key)}";

    public static string ToDownload(string key) => $"/download?incident={Uri.EscapeDataString(key)}";

    public static string ToDismiss(string key) => $"/dismiss?incident={Uri.EscapeDataString(key)}";

    public static string ToSilence(string cluster) => $"/silences?cluster={Uri.EscapeDataString(cluster)}#new";

    public static string ToReport(string key, string extension) =>
        $"/api/v1/incidents/{Uri.EscapeDataString(key)}/report{extension}";

    static string Instant(DateTimeOffset at) =>
        at.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fffffff'Z'", CultureInfo.InvariantCulture);
}
