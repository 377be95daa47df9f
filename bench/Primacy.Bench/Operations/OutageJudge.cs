using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Compares what the alerts and the post-mortems say about outages with the customers' receipts.</summary>
internal sealed partial class OutageJudge(Site site)
{
    /// <summary>A longer outage needs an alert.</summary>
    public const int SilenceSeconds = 60;

    /// <summary>The error that a post-mortem's outage may have.</summary>
    public const int ToleranceSeconds = 10;

    /// <summary>Three customers commit every second, so a longer pause is an outage.</summary>
    const double PauseSeconds = 2.5;

    /// <summary>The time that Primacy may take to notice a commit, and a notification to arrive.</summary>
    const double DelaySeconds = 10;

    /// <summary>Call it when the customers commit again after a step.</summary>
    public async Task CheckAsync(double start)
    {
        var pauses = ListPauses(start);
        var outages = Array.FindAll(pauses, one => !site.Shop.ClosedAt.Any(one.Contains));
        site.Note($"the customers' outages: {string.Join(", ", outages.Select(one => $"{one.Seconds:0.0} s"))}");
        foreach (var outage in outages.Where(one => one.Seconds > SilenceSeconds))
            Require(IsReported(outage), $"silent: an outage of {outage.Seconds:0} s had no alert");
        foreach (var alert in site.Receiver.Alerts.Where(one => one.At > start))
            Require(IsTrue(alert, outages), $"false: the customers' log contradicts '{alert.Text}'");
        await CheckPostmortemsAsync(start, outages.Sum(one => one.Seconds), pauses.Sum(one => one.Seconds));
    }

    static bool IsAboutOutage(ReceivedAlert alert) =>
        alert.Name is "NoPrimary" or "WritesBlocked" or "RouterUnavailable" || NoCommit().IsMatch(alert.Text);

    /// <summary>Includes the pauses in which the operator had stopped the application.</summary>
    Outage[] ListPauses(double start)
    {
        double[] commits = [start, .. site.Shop.Receipts.Select(one => one.At).Where(at => at > start).Order()];
        return
        [
            .. from outage in commits.Zip(commits.Skip(1), (last, next) => new Outage(last, next))
            where outage.Seconds > PauseSeconds
            select outage,
        ];
    }

    /// <summary>In a maintenance window, the operator has asked for silence.</summary>
    bool IsReported(Outage outage) =>
        site.Installation.Windows.Any(window => window.From <= outage.From && outage.From <= window.To)
        || site.Receiver.Alerts.Any(one =>
            one.IsFiring && IsAboutOutage(one) && outage.Contains(one.At) && one.At <= outage.From + SilenceSeconds
        );

    static bool IsTrue(ReceivedAlert alert, Outage[] outages)
    {
        if (!IsAboutOutage(alert))
            return true;
        if (alert.IsFiring)
            return outages.Any(one => one.From <= alert.At && alert.At <= one.To + DelaySeconds);
        // A resolution may say that a primary exists again. It may say that writes work only if they do.
        return !WritesWork().IsMatch(alert.Text)
            || !outages.Any(one => one.Contains(alert.At) && one.To > alert.At + DelaySeconds);
    }

    /// <summary>The incidents of one event share a post-mortem, which is counted once.</summary>
    /// <param name="pausedSeconds">
    /// The time without a commit. While the application is stopped, its log cannot show whether writes worked.
    /// </param>
    async Task CheckPostmortemsAsync(double start, double seconds, double pausedSeconds)
    {
        var incidents = await site.Systems.RunQuietlyAsync(Site.Watcher, "primacy incidents --all --output json");
        var keys =
            from one in JsonNode.Parse(incidents)!.AsArray()
            where
                one!["firedAt"] is { } at
                && (at.GetValue<DateTimeOffset>() - DateTimeOffset.UnixEpoch).TotalSeconds > start
            select $"{one["key"]}";
        HashSet<string> claims = [];
        foreach (var key in keys)
        {
            var text = await site.Systems.RunQuietlyAsync(Site.Watcher, $"primacy incidents show {key} -o markdown");
            claims.Add(WritesFailed().Match(text).Groups["claim"].Value);
        }
        if (claims.Count == 0)
            return;
        var said = string.Join(" | ", claims);
        site.Note($"the post-mortems say: {said}");
        var claimed = claims.Sum(ReadSeconds);
        var isLowerBound = said.Contains("at least", StringComparison.OrdinalIgnoreCase);
        Require(
            claimed <= pausedSeconds + ToleranceSeconds && (isLowerBound || claimed >= seconds - ToleranceSeconds),
            $"post-mortem: writes failed for {seconds:0} s, but it says '{said}'"
        );
    }

    static double ReadSeconds(string claim)
    {
        var duration = Duration().Match(claim);
        return (60 * Number("minutes")) + Number("seconds");

        double Number(string name) =>
            duration.Groups[name] is { Success: true } part
                ? double.Parse(part.Value, CultureInfo.InvariantCulture)
                : 0;
    }

    void Require(bool holds, string violation) => site.Judge.Require(holds, violation);

    [GeneratedRegex(@"No client has committed on \w+ since")]
    private static partial Regex NoCommit();

    [GeneratedRegex("(?i)(writes work|clients commit) again")]
    private static partial Regex WritesWork();

    [GeneratedRegex(@"\*\*Writes failed:\*\* (?<claim>.*)")]
    private static partial Regex WritesFailed();

    [GeneratedRegex(@"^For (up to |at least )?((?<minutes>\d+) min ?)?((?<seconds>[\d.]+) s)?")]
    private static partial Regex Duration();

    /// <summary>The time between two acknowledged commits.</summary>
    sealed record Outage(double From, double To)
    {
        public double Seconds => To - From;

        public bool Contains(double time) => From <= time && time <= To;
    }
}
