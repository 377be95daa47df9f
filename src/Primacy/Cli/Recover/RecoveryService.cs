using System.Text.Json.Serialization.Metadata;
using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Merge;
using Primacy.Merge.Decisions;
using Primacy.Saving.Copies;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>The requests of a recovery to the service. A failure throws a <see cref="RecoveryException"/>.</summary>
internal sealed partial class RecoveryService(CommandCall call, string cluster)
{
    /// <summary>The service reads every database before it answers.</summary>
    static readonly TimeSpan RefreshTimeout = TimeSpan.FromMinutes(2);

    readonly string _path = $"/api/v1/clusters/{Uri.EscapeDataString(cluster)}";

    public string Cluster => cluster;

    /// <summary>Returns null if no cluster is named, or if the command can do without a service that fails.</summary>
    /// <param name="hasFile">True if a configuration file supplies the TLS settings.</param>
    public static async Task<RecoveryService?> ConnectAsync(CommandCall call, bool hasFile)
    {
        if (call.GetValue(RecoverOptions.Cluster) is not { } cluster)
            return null;
        var service = new RecoveryService(call, cluster);
        var needsNoCopy = RecoverOptions.HasFrom(call) || call.GetValue(RecoverOptions.Undo);
        try
        {
            // This checks the name of the cluster and the right to approve, before anything is asked.
            await service.ReadAnswersAsync();
            return needsNoCopy ? service : await service.SelectSiteAsync();
        }
        catch (RecoveryException fault) when (needsNoCopy)
        {
            if (!PrimaryFinder.IsHostGiven(call))
                throw new RecoveryException(
                    $"{fault.Message} To do without the service, add --primary 'host=HOST'.",
                    fault
                );
            call.Report(
                ConsoleOutput.Sanitize($"continuing without the service and its kept decisions: {fault.Message}")
            );
            if (!hasFile)
                call.Report(
                    "the cluster's TLS settings are unknown, so only those of --primary apply. If the cluster verifies "
                        + "certificates, add --config FILE, or add sslmode and sslrootcert to --primary"
                );
            return null;
        }
    }

    /// <summary>Returns the only primary that is not fenced. A split could lose the rows again.</summary>
    public async Task<InstanceReport> FindPrimaryAsync()
    {
        var report = await ReadLeadingSiteAsync();
        var open = report.Instances.Where(one => report.Primaries.Contains(one.Name) && one.Fenced != true).ToArray();
        return open switch
        {
            [var primary] => primary,
            [] => throw new RecoveryException(
                $"{cluster} has no primary that accepts writes: see 'primacy explain {cluster}'"
            ),
            _ => throw new RecoveryException(
                $"{cluster} has {open.Length} primaries: end the split first, with 'primacy plan {cluster}'"
            ),
        };
    }

    /// <summary>
    /// Returns why nothing may be written on a primary while the application uses another one; null if it does not.
    /// The rows would be where no client reads them, on a server that may be given up.
    /// </summary>
    public async Task<string?> FindOtherUsedServerAsync(PrimaryLogin primary)
    {
        var addresses = (await ReadSiteAsync(LeadingSite)).Addresses ?? [];
        if (
            addresses.FirstOrDefault(one => one.WritableStartedAt is { } start && start != primary.StartedAt)
            is not { } used
        )
            return null;
        var way =
            used.Instance is { } member && member != primary.Name
                ? $"leads to {member}"
                : "lately led to another server";
        return $"the application's address {used.Address} {way}, which accepts writes, and not to {primary.Name}. "
            + $"End that split first: see 'primacy status {LeadingSite}'. If {primary.Name} is the primary to keep, "
            + $"stop the other one, lead the address to {primary.Name}, and repeat this.";
    }

    /// <summary>An undecided split or an outdated primary has no loss yet, but "no open loss" would hide one.</summary>
    public async Task RequireNoUndecidedSplitAsync()
    {
        var report = await ReadLeadingSiteAsync();
        if (report.Verdict == VerdictCode.OutdatedPrimary.Slug)
            throw RefuseOutdated(report.Cluster);
        if (report.Primaries.Count < 2)
            return;
        var kept = await FindPrimaryAsync();
        if (report.Keep != kept.Name)
            throw new RecoveryException(
                $"{cluster} is still split, and {kept.Name} is not decided as the primary to keep. "
                    + $"Choose one with 'primacy plan {cluster} --keep NAME', approve that plan, and repeat this."
            );
        if (report.Split?.Sides.Any(side => side.Instance != kept.Name && !side.Exact) is true)
            throw new RecoveryException(
                $"{cluster} is still split, and its exact fork is not known: see 'primacy plan {cluster}'"
            );
    }

    /// <summary>Returns the steps that are left beside the open losses. Errors only leave out steps.</summary>
    /// <param name="isEmpty">True if there was nothing to merge.</param>
    public async Task<List<string>> ListRemainingAsync(bool isEmpty)
    {
        List<string> steps = [];
        var report = await TryGetAsync(_path, ApiJson.Compact.ClusterReport);
        if (report is { Primaries.Count: > 1 })
            steps.Add($"The split is not over yet. See how to end it: primacy plan {cluster}");
        foreach (var site in report?.Sites ?? [])
        {
            if (
                await TryGetAsync(LossesOf(site), ApiJson.Compact.IReadOnlyListLossReport) is { } open
                && open.Any(IsUnmerged)
            )
                steps.Add($"The site {site} has an open loss, too. Get its rows back: primacy recover {site}");
        }
        var dismissed = isEmpty
            ? await TryGetAsync("/api/v1/dismissals", ApiJson.Compact.IReadOnlyListLossReport)
            : null;
        foreach (var loss in (dismissed ?? []).Where(one => one.Cluster == cluster))
            steps.AddRange($"A dismissed loss: {loss.State.Headline}", DismissCommand.AdviseUndo(loss));
        return steps;

        Task<T?> TryGetAsync<T>(string path, JsonTypeInfo<T> type)
            where T : class => call.Api.RequestAsync(ServiceRequest.Get(path) with { Errors = TextWriter.Null }, type);
    }

    /// <summary>Returns the open losses, also those that an undo or a lost merge has just opened again.</summary>
    public async Task<IReadOnlyList<LossReport>> ListLossesAsync()
    {
        try
        {
            return await RefreshLossesAsync();
        }
        catch (RecoveryException fault)
        {
            call.Report(ConsoleOutput.Sanitize($"warning: the list of losses may be outdated: {fault.Message}"));
            return await RequestAsync(ServiceRequest.Get(LossesOf(cluster)), ApiJson.Compact.IReadOnlyListLossReport);
        }
    }

    /// <summary>Has the service read the merges on the primary, and returns the losses that are open then.</summary>
    public Task<IReadOnlyList<LossReport>> RefreshLossesAsync() =>
        RequestAsync(
            new(HttpMethod.Post, $"{_path}/losses/refresh") { Timeout = RefreshTimeout },
            ApiJson.Compact.IReadOnlyListLossReport
        );

    /// <summary>Reports a commit. A failure is only a warning, as with a service before version 0.7.</summary>
    public async Task AuditAsync(CommittedMerge merge)
    {
        var (environment, type) = (call.Services.Environment, ApiJson.Compact.CommittedMerge);
        var account = environment.GetVariable("SUDO_USER") ?? environment.UserName;
        merge = merge with { Undo = call.GetValue(RecoverOptions.Undo), Account = account is "" ? null : account };
        try
        {
            await RequestAsync(ServiceRequest.Send(HttpMethod.Post, $"{_path}/merges", merge, type), type);
        }
        catch (RecoveryException fault)
        {
            var warning = $"warning: the changes in {merge.Database} are committed, but are not in the audit log";
            call.Report(ConsoleOutput.Sanitize($"{warning}: {fault.Message}"));
        }
    }

    public Task<ClusterReport> ReadClusterAsync() =>
        RequestAsync(ServiceRequest.Get(_path), ApiJson.Compact.ClusterReport);

    public Task<DecisionText> ReadAnswersAsync() =>
        RequestAsync(ServiceRequest.Get($"{_path}/decisions"), ApiJson.Compact.DecisionText);

    public Task WriteAnswersAsync(DecisionText answers) =>
        RequestAsync(
            ServiceRequest.Send(HttpMethod.Put, $"{_path}/decisions", answers, ApiJson.Compact.DecisionText),
            ApiJson.Compact.DecisionText
        );

    /// <summary>Unpacks the best copy of a loss into a directory, and returns that.</summary>
    public Task<string> DownloadAsync(LossReport loss, string directory)
    {
        var request = ExportDownload.CreateRequest($"{_path}/export?loss={Uri.EscapeDataString(loss.Key)}");
        return RequireAsync(errors => call.Api.SendAsync(request with { Errors = errors }, UnpackAsync));

        async Task<string> UnpackAsync(Stream body, CancellationToken stop)
        {
            const int NoSpace = 28;
            try
            {
                await ExportDownload.UnpackAsync(body, directory, stop);
                return directory;
            }
            catch (IOException fault) when (fault.HResult is NoSpace)
            {
                throw new BranchStorageException(
                    $"the disk of {directory} is full. Free some space there, and repeat this command. "
                        + ScratchDirectory.Location,
                    fault
                );
            }
        }
    }

    static RecoveryException RefuseOutdated(string site) =>
        new(
            $"the primary of {site} is outdated: see 'primacy explain {site}'. If the better copy is gone for good, "
                + "remove its server from the configuration, reload, and repeat this."
        );

    Task<T> RequestAsync<T>(ServiceRequest request, JsonTypeInfo<T> type)
        where T : class => RequireAsync(errors => call.Api.RequestAsync(request with { Errors = errors }, type));

    static async Task<T> RequireAsync<T>(Func<TextWriter, Task<T?>> send)
        where T : class
    {
        using var errors = new StringWriter();
        return await send(errors)
            ?? throw new RecoveryException(errors.ToString().Replace("primacy: ", "", StringComparison.Ordinal).Trim());
    }
}
