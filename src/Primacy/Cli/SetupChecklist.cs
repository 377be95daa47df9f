using System.Net;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Repair;
using Primacy.Repair.Readiness;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary>Tries what Primacy needs in a split, and prints a line for each point with its remedy.</summary>
internal sealed class SetupChecklist(ConsoleOutput screen, WatchOptions options, string configFile, TimeProvider time)
{
    public const string NoReceiver = "No alert is sent, because there is no receiver. Add 'notify: [{webhook: URL}]'.";

    const string ReadOnlyAdvice =
        "Primacy only alerts. To save lost rows and stop a second primary, run 'primacy init' with --repair protect.";

    /// <summary>The points that are always listed. Most others are only listed if they are open.</summary>
    static readonly string[] Points = ["rows", "fence", "rejoin"];

    bool _hasAlerted;

    /// <summary>The hooks that the last run has advised. They are installed after the set-up, on other hosts.</summary>
    public List<HookFault> HookFaults { get; } = [];

    /// <summary>True if the last run has found a reason, besides the hooks, why protection is only partial.</summary>
    public bool HasOtherGaps { get; private set; }

    /// <summary>The lines of the last run that begin with "missing".</summary>
    public List<string> Missing { get; } = [];

    /// <summary>False to send nothing to the receivers, including that of the heartbeat.</summary>
    public bool TriesReceivers { get; init; } = true;

    bool IsReady => Missing.Count == 0;

    /// <summary>Returns true if nothing is missing.</summary>
    /// <param name="firesAlert">True to fire a test incident until all have accepted one; else it only ends.</param>
    public async Task<bool> RunAsync(bool firesAlert, CancellationToken cancellation)
    {
        Missing.Clear();
        HookFaults.Clear();
        HasOtherGaps = false;
        if (TriesReceivers)
            await CheckReceiversAsync(firesAlert);
        else
            Write(Advice("alerts", "Nothing is sent without --apply. For a test alert, use 'primacy notify test'."));
        CheckLinks();
        var user = await CommandUser.FindAsync(configFile, cancellation);
        await using var services = RepairServices.CreateForChecks(options, user, time);
        foreach (var cluster in options.Clusters)
            await CheckAsync(cluster, services, cancellation);
        return IsReady;
    }

    async Task CheckReceiversAsync(bool firesAlert)
    {
        var tester = new ReceiverTester(time) { IsQuiet = !firesAlert || _hasAlerted };
        var notifications = options.Notifications;
        tester.Use([.. ReceiverNames.Named(options.Webhooks), .. notifications.Receivers], notifications.ExternalUrl);
        var results = (await tester.RunAsync(null, Environment.UserName))!.ToLookup(one => one.Receiver);
        if (tester.Names is [])
            Write(Advice("alerts", NoReceiver));
        foreach (var name in tester.Names)
            Write(
                results[name].LastOrDefault() switch
                {
                    null => Advice("alerts", $"{name} is not tried, as that would page. Use 'primacy notify test'."),
                    { IsAccepted: true } => new("alerts", true, $"{name} has accepted a test."),
                    var failed => new("alerts", false, $"{name} {failed.Answer}. Correct it in the configuration."),
                }
            );
        _hasAlerted |= IsReady;
        if (notifications.Heartbeat is { } heartbeat)
            Write(
                await Heartbeat.TryAsync(heartbeat, time) is { } fault
                    ? new("heartbeat", false, $"The heartbeat fails: {fault}.")
                    : new("heartbeat", true, "Its receiver has accepted a request.")
            );
    }

    async Task CheckAsync(ClusterOptions cluster, IServiceProvider services, CancellationToken cancellation)
    {
        var check = services.GetRequiredService<RepairReadinessCheck>();
        var context = services.GetRequiredService<RepairPolicy>().ReadContext(cluster.Name);
        var refusals = await Task.WhenAll(
            cluster.Instances.Select(one => LoginCheck.RunAsync(cluster, one.Connection, cancellation))
        );
        var snapshot = await ObserveAsync(cluster, cancellation);
        var view = snapshot.View;
        var answering = view.Members.Count(member => member.State is not null);
        screen.Line($"{cluster.Name}: {answering} of {cluster.Instances.Count} servers respond");
        var refused = cluster.Instances.Select(one => one.Instance.Id).Zip(refusals).ToDictionary();
        var logins = view.Members.Select(one =>
            refused[one.Id]?.Detail ?? (one.State is null ? one.NoAnswerReason : null)
        );
        var readiness = await check.RunAsync(view, cluster.Repair is not RepairMode.Observe, cancellation);
        var found = readiness
            .Members.Zip(logins)
            .SelectMany(pair =>
                (pair.Second is { } problem ? [new("login", false, problem)] : Select(cluster, pair.First)).Select(
                    point => (pair.First.Instance, Point: point)
                )
            )
            .ToLookup(one => one.Point.Name);
        var isReadOnly = options.Splits.PolicyOf(cluster).IsReadOnly;
        var points = isReadOnly ? [] : Points;
        foreach (var name in points.Prepend("login").Union(found.Select(group => group.Key)))
        {
            var open = found[name].Where(one => !one.Point.IsMet).GroupBy(one => one.Point, one => one.Instance);
            foreach (var same in open)
                Write(same.Key with { Detail = $"{string.Join(", ", same)}: {same.Key.Detail}" });
            if (!open.Any() && found.Contains(name) && name is not ("record" or "rewind" or "retention"))
                Write(found[name].Last().Point);
            if (!found.Contains(name) && points.Contains(name))
                Write(
                    cluster.Repair is RepairMode.Observe && name is not "rows"
                        ? Advice(name, "Repairs are off. To turn them on, run 'primacy init' with --repair.")
                        : Advice(name, "This is checked once the roles can log in.")
                );
        }
        if (isReadOnly)
            Write(Advice("mode", ReadOnlyAdvice));
        foreach (var report in view.Evidence.ManagerReports.Where(one => one.Error is not null && answering > 0))
            Write(
                new("manager", false, $"{report.DisplayName} {report.Error}.")
                {
                    IsOptional = cluster.Repair is not RepairMode.Protect,
                }
            );
        foreach (var address in AddressStatus.OfAll(view).Where(_ => view.Primaries.Count > 0))
            Write(Describe(address));
        WriteProtection(
            new(view, snapshot.Assessment.Headline, context, readiness, check.SavesRows(cluster.Name))
            {
                Policy = cluster.Policy.Analysis,
            }
        );
        if (cluster.Repair is RepairMode.Protect && IsReady)
            RepairReadinessOutput.WriteOutlook(screen, readiness.Outlook);
    }

    /// <summary>Primacy has found the other kinds of address itself, so they never stop the set-up.</summary>
    static RepairRequirement Describe(AddressStatus address)
    {
        var remedy = address.State switch
        {
            AddressState.Works => "",
            AddressState.LoginRejected => " Admit Primacy's role there, or name another login in 'writeAddresses'.",
            _ => " Correct that, or the setting 'writeAddresses'.",
        };
        return new("address", address.State is AddressState.Works, $"{address.Summary}{remedy}")
        {
            IsOptional = address.Report.Origin is not AddressOrigin.Configured,
        };
    }

    /// <summary>Lists what the status would report. A missing login explains why a member is unchecked.</summary>
    void WriteProtection(ProtectionFacts facts)
    {
        var state = ProtectionState.Of(facts);
        var isExplained = !IsReady;
        foreach (var gap in state.ClusterGaps.Where(one => !isExplained || one.Name is not ProtectionGaps.Unverified))
            Write(gap.ToRequirement());
        HookFaults.AddRange(state.Gaps.Select(gap => gap.Hook).OfType<HookFault>());
        HasOtherGaps |= state.Level is ProtectionLevel.Partly && state.Gaps.Any(gap => gap.Hook is null);
    }

    /// <summary>Returns the points of a member. A dry run stands for the rejoin, which fails if that does.</summary>
    IEnumerable<RepairRequirement> Select(ClusterOptions cluster, MemberRepairReadiness member) =>
        from one in member.Requirements
        let isOff = cluster.Repair is RepairMode.Observe
        where !isOff || one.Name is "rows" or "record" or "members"
        where one.Name is "members" || !options.Splits.PolicyOf(cluster).IsReadOnly
        where one.Name is not "rejoin" || !member.Requirements.Any(other => other.Name is RejoinDryRun.Name)
        where one is not ({ Name: "host", IsOptional: true } or { Name: "rescue" })
        select one with
        {
            Name = one.Name is RejoinDryRun.Name ? "rejoin" : one.Name,
            IsOptional = one.IsOptional || (isOff && one.Name is "record"),
        };

    /// <summary>A manager that is only late once is not reported.</summary>
    async Task<ClusterSnapshot> ObserveAsync(ClusterOptions cluster, CancellationToken cancellation)
    {
        var first = await new SingleCheck().RunAsync(cluster, time, cancellation);
        return first.View.Evidence.ManagerReports.Any(one => one.Error is not null || one.SilentMembers.Count > 0)
            ? await new SingleCheck().RunAsync(cluster, time, cancellation)
            : first;
    }

    void CheckLinks()
    {
        if (
            options is { Notifications.ExternalUrl: { IsLoopback: true } page, Listen.Address: var address }
            && !IPAddress.IsLoopback(address)
        )
            Write(
                Advice("links", $"Links in alerts lead to {page}. Set 'externalUrl' to the address that people use.")
            );
    }

    void Write(RepairRequirement point)
    {
        var state = point.State;
        if (point is { IsMet: false, IsOptional: false })
            Missing.Add(ConsoleOutput.Sanitize($"{point.Name}: {point.Detail.Replace('\n', ' ')}"));
        foreach (var (index, line) in point.Detail.Split('\n').Index())
        {
            var label = $"{(index == 0 ? $"  {state, -8} {point.Name}" : ""), -21}";
            // Further lines are copied into a file or into psql, unless they are sentences.
            if (index == 0 || line.EndsWith('.'))
                screen.Sentences(ConsoleOutput.Sanitize(line), label);
            else
                screen.Line(label + ConsoleOutput.Sanitize(line));
        }
    }

    static RepairRequirement Advice(string name, string detail) => new(name, false, detail) { IsOptional = true };
}
