using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>
/// Compares the statements of the alerts and the post-mortems about writes with the customers' receipts, and those
/// about new sessions with the visitors' logins.
/// </summary>
internal sealed partial class OutageJudge(Site site)
{
    /// <summary>A longer outage needs a critical page.</summary>
    public const int UnpagedSeconds = 30;

    /// <summary>A longer outage needs an alert that reports it, even if a split has been paged.</summary>
    public const int SilenceSeconds = 60;

    /// <summary>The error that a post-mortem's outage may have.</summary>
    public const int ToleranceSeconds = 10;

    /// <summary>Each router has commits and a login every second, so a longer pause is an outage.</summary>
    const double PauseSeconds = 2.5;

    /// <summary>The time that Primacy may take to notice a commit, and a notification to arrive.</summary>
    const double DelaySeconds = 10;

    /// <summary>For each outage that was paged, the seconds from its first failed write to the page.</summary>
    public List<(string Step, double Seconds)> Delays { get; } = [];

    /// <summary>The periods in which a pooler had no connection for Primacy's role.</summary>
    public List<(double From, double To)> Starvations { get; } = [];

    /// <summary>Call it when the customers commit again after a step.</summary>
    public async Task CheckAsync(double start)
    {
        var (outages, failedLogins) = (ListOutages(start), ListOutages(start, ofLogins: true));
        site.Note($"the customers' outages: {string.Join(", ", outages.AsEnumerable())}");
        site.Note($"the visitors' outages: {string.Join(", ", failedLogins.AsEnumerable())}");
        foreach (var outage in outages.Where(one => !IsInWindow(one)))
        {
            Require(outage.Seconds <= UnpagedSeconds || IsPaged(outage), $"unpaged: {outage} had no page in time");
            Require(outage.Seconds <= SilenceSeconds || IsReported(outage), $"silent: {outage} had no alert");
        }
        foreach (var alert in site.Receiver.Alerts.Where(one => one.At > start))
        {
            var claims = ClientClaim.ListIn(alert);
            foreach (var claim in claims.Where(one => !IsTrue(one, alert, start)))
                Require(false, $"false: the customers' log contradicts '{claim.Sentence}' in {alert.Name}");
            var isAboutLogins = claims is not [] && Array.TrueForAll(claims, one => one.IsAboutLogins);
            Require(isAboutLogins || IsTrue(alert, outages), $"false: the customers' log contradicts '{alert.Text}'");
            var outage = Array.Find(outages, one => IsResolvedEarly(alert, one));
            Require(outage is null, $"resolved: {alert.Name} has ended during {outage}");
        }
        foreach (var outage in Join(outages))
            NoteDelay(outage);
        await CheckPostmortemsAsync(start);
    }

    /// <summary>Joins the outages that overlap, at whichever router they are.</summary>
    static List<Outage> Join(Outage[] outages)
    {
        List<Outage> joined = [];
        foreach (var outage in outages.OrderBy(one => one.From))
        {
            if (joined is [.., var last] && outage.From <= last.To)
                joined[^1] = last with { To = Math.Max(last.To, outage.To) };
            else
                joined.Add(outage);
        }
        return joined;
    }

    static bool IsAboutOutage(ReceivedAlert alert) =>
        alert.Name is "NoPrimary" or "WritesBlocked" or "RouterUnavailable" || NoCommit().IsMatch(alert.Text);

    Outage[] ListOutages(double start, bool ofLogins = false) =>
        Array.FindAll(ListPauses(start, ofLogins), one => !site.Shop.ClosedAt.Any(one.Contains));

    /// <summary>Includes the pauses in which the operator had stopped the application.</summary>
    Outage[] ListPauses(double start, bool ofLogins = false) =>
        [.. site.Routers.SelectMany(router => ListPauses(start, router.Kind, ofLogins))];

    IEnumerable<Outage> ListPauses(double start, RouterKind router, bool ofLogins)
    {
        // A login that hangs ends only with its timeout, so the last pause may still be open.
        var successes = ofLogins
            ? site.Shop.Logins.Where(one => one.Router == router).Select(one => one.At).Append(Timeline.Now)
            : site.Shop.Receipts.Where(one => one.Router == router).Select(one => one.At);
        double[] times = [start, .. successes.Where(at => at > start).Order()];
        return times
            .Zip(times.Skip(1), (last, next) => new Outage(last, next, router))
            .Where(one => one.Seconds > PauseSeconds);
    }

    /// <summary>In a maintenance window, the operator has asked for silence.</summary>
    bool IsInWindow(Outage outage) =>
        site.Installation.Windows.Any(window => window.From <= outage.From && outage.From <= window.To);

    bool IsReported(Outage outage) =>
        site.Receiver.Alerts.Any(one =>
            one.IsFiring && IsAboutOutage(one) && outage.Contains(one.At) && one.At <= outage.From + SilenceSeconds
        );

    bool IsPaged(Outage outage) => HasOpenPage(outage.From) || FindPage(outage)?.At <= outage.From + UnpagedSeconds;

    /// <summary>A page about lost commits is about the past, so it does not count.</summary>
    ReceivedAlert? FindPage(Outage outage) =>
        site.Alerts.PagedSince(outage.From).FirstOrDefault(one => !one.IsLoss && one.At <= outage.To + DelaySeconds);

    /// <summary>The updates of a page are not critical themselves.</summary>
    bool HasOpenPage(double time) =>
        site
            .Receiver.Alerts.Where(one => one.At <= time)
            .GroupBy(one => one.Incident)
            .Any(same => same.Last() is { IsFiring: true, IsLoss: false } && same.Any(one => one.IsCritical));

    /// <summary>
    /// Checks for the end of a page after which a write has failed, in an outage that Primacy could know of. A page
    /// about something else may end while another one stays open.
    /// </summary>
    bool IsResolvedEarly(ReceivedAlert alert, Outage outage) =>
        alert is { IsFiring: false, IsLoss: false }
        && BelongsToPage(alert)
        && (IsAboutOutage(alert) || !HasOpenPage(alert.At))
        && outage.From + DelaySeconds < alert.At
        && site.Shop.Failures.Any(one =>
            one.Router == outage.Router && alert.At < one.SentAt && one.SentAt < outage.To
        );

    bool BelongsToPage(ReceivedAlert alert) =>
        site.Receiver.Alerts.Any(one => one.Incident == alert.Incident && one.IsCritical);

    /// <summary>A write that hangs counts from the moment at which it was sent.</summary>
    void NoteDelay(Outage outage)
    {
        if (HasOpenPage(outage.From) || FindPage(outage) is not { } page)
            return;
        var failures = site.Shop.Failures.Select(one => one.SentAt).Where(outage.Contains);
        Delays.Add((site.Step, page.At - failures.DefaultIfEmpty(outage.From).Min()));
        site.Note($"{page.Name} was paged {Delays[^1].Seconds:0.0} s after the first failed write");
    }

    /// <summary>A sentence must hold at each router that it names, and otherwise at any of them.</summary>
    bool IsTrue(ClientClaim claim, ReceivedAlert alert, double start)
    {
        // A warning may report Primacy's own logins, but a page needs those of the clients.
        if (
            claim.IsAboutLogins
            && !BelongsToPage(alert)
            && Starvations.Exists(one =>
                start <= one.From && one.From <= alert.At && (!alert.IsFiring || alert.At <= one.To + DelaySeconds)
            )
        )
            return true;
        if (!alert.IsFiring)
            return ReadSeconds(claim.Sentence) <= SumPauses(start, claim.IsAboutLogins) + ToleranceSeconds;
        var outages = ListOutages(start, claim.IsAboutLogins);
        var failing = outages.Where(one => one.Explains(alert)).Select(one => one.Router).ToHashSet();
        return failing.Count > 0 && failing.IsSupersetOf(site.Routers.Where(claim.Names).Select(one => one.Kind));
    }

    double SumPauses(double start, bool ofLogins) => Join(ListPauses(start, ofLogins)).Sum(one => one.Seconds);

    static bool IsTrue(ReceivedAlert alert, Outage[] outages)
    {
        if (!IsAboutOutage(alert))
            return true;
        if (alert.IsFiring)
            return outages.Any(one => one.Explains(alert));
        // A resolution may say that a primary exists again. It may say that writes work only if they do.
        return !WritesWork().IsMatch(alert.Text)
            || !outages.Any(one => one.Contains(alert.At) && one.To > alert.At + DelaySeconds);
    }

    /// <summary>
    /// The incidents of one event share a post-mortem, which is counted once. It also covers an outage that has ended
    /// shortly before, so it is compared with the customers' log from the start that it states.
    /// </summary>
    async Task CheckPostmortemsAsync(double start)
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
        var since = claims.Select(ReadStart).Append(start).Min()!.Value;
        var seconds = Join(ListOutages(since)).Sum(one => one.Seconds);
        // While the application is stopped, its log cannot show whether writes worked.
        var pausedSeconds = SumPauses(since, ofLogins: false);
        var claimed = claims.Sum(ReadSeconds);
        var claimedOfLogins = claims.Where(one => OnlyLogins().IsMatch(one)).Sum(ReadSeconds);
        var isLowerBound = said.Contains("at least", StringComparison.OrdinalIgnoreCase);
        Require(
            claimed - claimedOfLogins <= pausedSeconds + ToleranceSeconds
                && (isLowerBound || claimed >= seconds - ToleranceSeconds),
            $"post-mortem: writes failed for {seconds:0} s, but it says '{said}'"
        );
        var loginSeconds = SumPauses(since, ofLogins: true);
        Require(
            claimedOfLogins <= loginSeconds + ToleranceSeconds,
            $"post-mortem: logins failed for {loginSeconds:0} s, but it says '{said}'"
        );
    }

    static double? ReadStart(string claim) =>
        Start().Match(claim) is { Success: true, Value: var time }
            ? DateTimeOffset
                .Parse(time, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal)
                .ToUnixTimeSeconds()
            : null;

    static double ReadSeconds(string claim)
    {
        var duration = Duration().Match(claim);
        return (60 * Number("minutes")) + Number("seconds");

        double Number(string name) =>
            duration.Groups[name] is { Success: true } part
                ? double.Parse(part.Value, CultureInfo.InvariantCulture)
                : 0;
    }

    void Require(bool holds, string violation) => site.Alerts.Require(holds, violation);

    [GeneratedRegex(@"No client has committed on \w+ since")]
    private static partial Regex NoCommit();

    [GeneratedRegex("(?i)(writes work|clients commit) again")]
    private static partial Regex WritesWork();

    [GeneratedRegex(@"\*\*Writes failed:\*\* (?<claim>.*)")]
    private static partial Regex WritesFailed();

    [GeneratedRegex("(?i)new (connections|sessions)")]
    private static partial Regex OnlyLogins();

    [GeneratedRegex(@"(?<=(from|since) )\d{4}-\d\d-\d\d \d\d:\d\d:\d\d")]
    private static partial Regex Start();

    [GeneratedRegex(@"(^For|failed for) (up to |at least )?((?<minutes>\d+) min ?)?((?<seconds>[\d.]+) s)?")]
    private static partial Regex Duration();

    /// <summary>The time between two acknowledged commits, or two logins, through a router.</summary>
    sealed record Outage(double From, double To, RouterKind Router)
    {
        public double Seconds => To - From;

        public bool Contains(double time) => From <= time && time <= To;

        public bool Explains(ReceivedAlert alert) => From <= alert.At && alert.At <= To + DelaySeconds;

        public override string ToString() => $"an outage of {Seconds:0.0} s at {Router}";
    }
}
