using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Finds the losses and the primary of a database that has several sites.</summary>
internal sealed partial class RecoveryService
{
    string? _leadingSite;

    /// <summary>The cluster in which the primary was last found.</summary>
    public string LeadingSite => _leadingSite ?? cluster;

    /// <summary>Returns the service for another site, if only that one is known to lack commits.</summary>
    async Task<RecoveryService> SelectSiteAsync()
    {
        var editsAnswers = call.GetValue(RecoverOptions.Answers) || call.GetValue(RecoverOptions.Forget) is not null;
        if (
            editsAnswers
            || call.GetValue(RecoverOptions.Loss) is not null
            || (await ReadSiteAsync(cluster)).Sites is not { } others
            || await HasLossAsync(cluster)
        )
            return this;
        foreach (var site in others)
        {
            if (!await HasLossAsync(site))
                continue;
            call.Report(ConsoleOutput.Sanitize($"the open loss of this database is at its site {site}"));
            return new(call, site);
        }
        return this;
    }

    /// <summary>Returns the report of the site that has a primary, or else that of this one.</summary>
    /// <exception cref="RecoveryException">Two sites may accept writes.</exception>
    async Task<ClusterReport> ReadLeadingSiteAsync()
    {
        List<ClusterReport> sites = [await ReadSiteAsync(cluster)];
        foreach (var other in sites[0].Sites ?? [])
            sites.Add(await ReadSiteAsync(other));
        var leading = sites.FindAll(site => site.Primaries.Count > 0);
        if (leading.Count > 1)
            throw new RecoveryException(
                $"{string.Join(" and ", leading.Select(site => site.Cluster))} are sites of one database, and more than "
                    + "one may accept writes. Stop the HA manager and all servers of the site to give up, without a "
                    + $"rewind, and repeat this. See 'primacy explain {cluster}'."
            );
        var found = leading is [var only] ? only : sites[0];
        if (found.Cluster != cluster && found.Verdict == VerdictCode.OutdatedPrimary.Slug)
            throw RefuseOutdated(found.Cluster);
        _leadingSite = found.Cluster;
        return found;
    }

    Task<ClusterReport> ReadSiteAsync(string site) =>
        RequestAsync(
            ServiceRequest.Get($"/api/v1/clusters/{Uri.EscapeDataString(site)}"),
            ApiJson.Compact.ClusterReport
        );

    /// <summary>Returns the open and the closed losses of this site, newest first.</summary>
    public Task<IReadOnlyList<LossReport>> ListAllLossesAsync() =>
        RequestAsync(ServiceRequest.Get($"{LossesOf(cluster)}&closed=true"), ApiJson.Compact.IReadOnlyListLossReport);

    async Task<bool> HasLossAsync(string site)
    {
        var losses = await RequestAsync(ServiceRequest.Get(LossesOf(site)), ApiJson.Compact.IReadOnlyListLossReport);
        return losses.Any(IsUnmerged);
    }

    public static string LossesOf(string site) => $"/api/v1/losses?cluster={Uri.EscapeDataString(site)}";

    static bool IsUnmerged(LossReport loss) => loss is { Merged: false } and ({ Commits: > 0 } or { Bytes: > 0 });
}
