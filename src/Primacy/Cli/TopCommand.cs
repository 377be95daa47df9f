using System.CommandLine;
using System.Globalization;
using Primacy.Analysis;
using Primacy.Web.Api;
using Primacy.Web.Pages;

namespace Primacy.Cli;

/// <summary><c>primacy top</c> shows an overview of all clusters on the terminal.</summary>
internal static class TopCommand
{
    static readonly Option<bool> Once = new("--once") { Description = "Print the overview once and exit." };

    const string Examples = """
        primacy top
            Show the clusters of the local service, updated every second. Quit with q or Ctrl-C.
        primacy top --url https://watcher:9432 --token-file ~/.primacy-token
            Show those of another service, which requires authentication.
        primacy top --once | mail -s 'The clusters this morning' dba@example.com
            Print the overview once, which is the default without a terminal.
        """;

    static readonly HelpSection Reading = new(
        "Layout",
        """
        Unhealthy clusters come first, the most severe at the top, with all servers. Healthy clusters follow, one line
        each, as space permits. If the service does not respond, the first line shows since when, and the last known
        state remains visible. 'primacy explain CLUSTER' shows the evidence for a verdict.
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand("top", "Show a live overview of all clusters.", Examples, Reading)
        {
            Arguments = { ClusterSelection.Cluster },
            Options = { ServiceConnection.Options, Once, SharedOptions.Output },
            Action = new CommandAction(RunAsync, services),
        };

    static Task<int> RunAsync(CommandCall call)
    {
        var isLive = ConsoleOutput.IsTerminal(call.Output) && !Console.IsInputRedirected && !call.GetValue(Once);
        return isLive && !call.IsJson ? WatchAsync(call) : ClusterSelection.ShowAsync(call, Write);
    }

    /// <summary>Writes all lines: without a terminal there is no height to fit.</summary>
    static void Write(ConsoleOutput screen, IReadOnlyList<ClusterReport> clusters)
    {
        foreach (var line in TopLayout.Lines(clusters, height: int.MaxValue))
            screen.Line(screen.Colored(line.Text, line.ColorKey));
    }

    static async Task<int> WatchAsync(CommandCall call)
    {
        var name = call.GetValue(ClusterSelection.Cluster);
        // On the live screen, a misspelt name would look like an outage of the service.
        if (name is not null && await ClusterSelection.ReadAsync(call, name, call.Error) is null)
            return ExitCodes.Failed;
        var (time, cancellation) = (call.Time, call.Cancellation);
        var url = call.GetRequiredValue(SharedOptions.Url);
        var socket = ServiceConnection.FindSocket(call.Arguments, url);
        var state = new TopState(socket?.ToString() ?? url.GetLeftPart(UriPartial.Authority), time);
        using var live = new LiveScreen(call.Output);
        try
        {
            while (true)
            {
                using var error = new StringWriter();
                var requested = time.GetTimestamp();
                var clusters = await ClusterSelection.ReadAsync(call, name, error);
                state.Update(clusters, error.ToString());
                // A slow service, for example one with thousands of clusters, is polled less often.
                var pause = TopState.PollDelay(time.GetElapsedTime(requested));
                if (await live.ShowAsync(height => state.Lines(height), pause, time, cancellation))
                    return ExitCodes.Success;
            }
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return ExitCodes.Success;
        }
    }
}

/// <summary>The last response of the service, and the time since which it has not responded.</summary>
internal sealed class TopState(string service, TimeProvider time)
{
    /// <summary>Clusters are probed continuously, so an older snapshot means that the service hangs.</summary>
    static readonly TimeSpan StaleAfter = TimeSpan.FromSeconds(30);

    static readonly TimeSpan MinPollDelay = TimeSpan.FromSeconds(1);

    IReadOnlyList<ClusterReport> _clusters = [];
    DateTimeOffset? _respondedAt;
    DateTimeOffset? _unavailableSince;
    DateTimeOffset _newest;
    DateTimeOffset _newestSince;
    string _fault = "";

    /// <summary>Returns the delay before the next request, so that requests take at most a tenth of the time.</summary>
    public static TimeSpan PollDelay(TimeSpan took) => took * 9 > MinPollDelay ? took * 9 : MinPollDelay;

    /// <summary>Stores a response, or the reason for its absence.</summary>
    public void Update(IReadOnlyList<ClusterReport>? clusters, string fault)
    {
        var now = time.GetUtcNow();
        if (clusters is null)
        {
            _unavailableSince ??= _respondedAt ?? now;
            _fault = ConsoleOutput.Sanitize(fault.Split('\n')[0]).Replace("primacy: ", "", StringComparison.Ordinal);
            return;
        }
        (_clusters, _respondedAt, _unavailableSince) = (clusters, now, null);
        var newest = clusters.Select(one => one.At).DefaultIfEmpty().Max();
        if (newest != _newest)
            (_newest, _newestSince) = (newest, now);
    }

    /// <summary>Returns the lines for a terminal of this height.</summary>
    public IReadOnlyList<TopLine> Lines(int height)
    {
        List<TopLine> lines = [Header()];
        if (_unavailableSince is { } since)
        {
            var staleHint = _respondedAt is null ? "" : " Showing the last known state.";
            lines.Add(new($"No response since {Clock(since)} UTC ({Ago(since)}): {_fault}{staleHint}", "critical"));
        }
        else if (time.GetUtcNow() - _newestSince > StaleAfter)
        {
            var text = $"The service has not completed a probe for {Ago(_newestSince)}. The current state is unknown.";
            lines.Add(new(text, "critical"));
        }
        if (_respondedAt is { })
            lines.AddRange(TopLayout.Lines(_clusters, Math.Max(1, height - lines.Count)));
        return lines;
    }

    TopLine Header() => new($"Primacy at {service}   {Clock(time.GetUtcNow())} UTC   q quits");

    string Ago(DateTimeOffset since) => HumanReadable.Elapsed(time.GetUtcNow() - since);

    static string Clock(DateTimeOffset at) => at.UtcDateTime.ToString("HH:mm:ss", CultureInfo.InvariantCulture);
}

/// <summary>A line of the overview.</summary>
/// <param name="Text">The sanitized text.</param>
/// <param name="ColorKey">The word that determines the colour; empty for none.</param>
internal readonly record struct TopLine(string Text, string ColorKey = "");

/// <summary>
/// Lays out the overview: unhealthy clusters first, in as much detail as the height allows, then one line for each
/// healthy cluster.
/// </summary>
internal static class TopLayout
{
    const int NameMax = 60;

    static readonly string[] Severities = ["critical", "warning", "info", "none"];

    public static IReadOnlyList<TopLine> Lines(IReadOnlyList<ClusterReport> clusters, int height)
    {
        if (clusters.Count == 0)
            return [new("The service has not probed any cluster yet.")];
        var sorted = clusters
            .Select(one =>
                one.State is { Verdict: { } shown } state
                    ? one with
                    {
                        Verdict = shown,
                        SubKind = null,
                        Severity = state.Severity ?? one.Severity,
                    }
                    : one
            )
            .OrderBy(one => Array.IndexOf(Severities, one.Severity))
            .ThenBy(one => one.Cluster, StringComparer.Ordinal)
            .ToArray();
        var unhealthy = sorted.Where(one => one.Severity != "none").ToArray();
        var lines = new List<TopLine>
        {
            new(new HealthCount(clusters.Count, unhealthy.Length).Text, unhealthy.Length == 0 ? "healthy" : ""),
        };
        AddUnhealthy(lines, unhealthy, unhealthy.Length < sorted.Length ? height - 1 : height);
        AddHealthy(lines, sorted[unhealthy.Length..], height);
        return lines;
    }

    /// <summary>Adds clusters with all their servers while the height allows it, then with fewer lines.</summary>
    static void AddUnhealthy(List<TopLine> lines, ClusterReport[] unhealthy, int height)
    {
        for (var i = 0; i < unhealthy.Length; i++)
        {
            var after = unhealthy.Length - i - 1;
            var room = height - lines.Count - after - (after > 0 ? 1 : 0);
            if (height - lines.Count < 2 && after > 0)
            {
                lines.Add(new(Count(after + 1, "more cluster is not healthy", "more clusters are not healthy"), "bad"));
                return;
            }
            var block = Block(unhealthy[i]);
            lines.AddRange(block.Take(room < block.Count ? Math.Max(1, Math.Min(room, 2)) : block.Count));
        }
    }

    static void AddHealthy(List<TopLine> lines, ClusterReport[] healthy, int height)
    {
        if (healthy.Length == 0)
            return;
        var room = height - lines.Count;
        var shown = healthy.Length <= room ? healthy.Length : Math.Max(0, room - 1);
        var nameWidth = healthy.Take(shown).Select(one => Name(one.Cluster).Length).DefaultIfEmpty().Max();
        foreach (var one in healthy.Take(shown))
        {
            var primary = one.Primaries.Count == 0 ? "none" : Name(one.Primaries[0]);
            var text = $"✓ {Name(one.Cluster).PadRight(nameWidth)}  primary {primary}  {Answering(one)}{Outcome(one)}";
            lines.Add(new(text, "healthy"));
        }
        if (shown < healthy.Length)
            lines.Add(new(Count(healthy.Length - shown, "more healthy cluster", "more healthy clusters")));
    }

    static List<TopLine> Block(ClusterReport cluster)
    {
        var kind = cluster.SubKind is { } sub ? $" ({(cluster.Split?.Proven is false ? "perhaps " : "")}{sub})" : "";
        var sign = cluster.Severity == "critical" ? "✖" : "⚠";
        var title = $"{sign} {Name(cluster.Cluster)}: {cluster.Verdict}{kind}";
        var age = cluster.Split is { } split
            ? $" for {HumanReadable.Elapsed(TimeSpan.FromSeconds(split.Seconds))}"
            : "";
        var state = cluster.State;
        List<TopLine> lines = [new(title + age, cluster.Severity), new($"  {ConsoleOutput.Sanitize(state.Headline)}")];
        var nameWidth = cluster.Instances.Select(one => Name(one.Name).Length).DefaultIfEmpty().Max();
        lines.AddRange(cluster.Instances.Select(one => Instance(cluster, one, nameWidth)));
        foreach (var obstacle in cluster.Failover.Obstacles)
            lines.Add(new($"  {Name(obstacle.Code)}: {ConsoleOutput.Sanitize(obstacle.Problem)}", "warning"));
        string?[] advice =
        [
            state.Detail,
            state.Next is null ? null : $"Next: {state.Next}{(state.Command is null ? "" : ": ")}{state.Command}",
        ];
        return [.. lines, .. advice.OfType<string>().Select(text => new TopLine($"  {ConsoleOutput.Sanitize(text)}"))];
    }

    static TopLine Instance(ClusterReport cluster, InstanceReport one, int nameWidth)
    {
        var side = cluster.Split?.Sides.FirstOrDefault(side => side.Instance == one.Name);
        var (mark, tone) =
            side is null || cluster.Keep is null ? ("", one.Role ?? "warning")
            : one.Name == cluster.Keep ? ("  keep", "good")
            : (one.Fenced is true ? "  fenced" : "  stop", "critical");
        var details = one.Role is { } role
            ? $"{role, -8} timeline {one.Timeline?.ToString(CultureInfo.InvariantCulture) ?? "?"} at {one.Lsn}"
                + (one.Clients is { } clients ? $", {HumanReadable.Clients(clients)}" : "")
                + (side?.ClientCommits is { } count ? $", {HumanReadable.Count(count, "commit")}" : "")
                + (one.Upstream is { } upstream ? $", follows {Name(upstream)}" : "")
            : $"no response: {ConsoleOutput.Sanitize(one.Detail is { Length: > 0 } reason ? reason : one.Failure ?? "not probed yet")}"
                + (one.LastRole is { } last ? $"; last seen as {last}" : "");
        return new($"    {Name(one.Name).PadRight(nameWidth)}  {details}{mark}", tone);
    }

    static string Outcome(ClusterReport cluster) =>
        cluster.Failover switch
        {
            _ when cluster.State is { Next: not null } state => $"  {ConsoleOutput.Sanitize(state.Headline)}",
            { Obstacles: [var first, ..] } readiness => $"  failover {Name(readiness.Status)}: {Name(first.Code)}",
            { Candidates: [var best, ..] } => $"  failover ready: {Name(best.Instance)}",
            _ => "",
        };

    static string Count(int count, string one, string many) => $"{count} {(count == 1 ? one : many)}";

    static string Answering(ClusterReport one) =>
        $"{one.Instances.Count(instance => instance.Role is { })}/{one.Instances.Count} responding";

    static string Name(string name)
    {
        var plain = ConsoleOutput.Sanitize(name);
        return plain.Length <= NameMax ? plain : $"{plain[..(NameMax - 1)]}…";
    }
}
