using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Compares the critical alerts with what has happened to the clients.</summary>
internal sealed class AlertJudge(Site site)
{
    public const int PageSeconds = 15;

    /// <summary>What has happened, what needs a person, and what was lost.</summary>
    public const int PagesMax = 3;

    /// <summary>The violations of the rules for alerts. They do no harm to the cluster, so the year goes on.</summary>
    public List<string> Violations { get; } = [];

    public void Require(bool holds, string violation)
    {
        if (holds)
            return;
        site.Note($"VIOLATION {violation}");
        Violations.Add($"{violation} (in {site.Step})");
    }

    /// <summary>Call it when an event is over.</summary>
    public void CheckPagesAreFew(double start)
    {
        string[] pages = [.. PagedSince(start).Select(one => one.Name)];
        Require(pages.Length <= PagesMax, $"noisy: one event has paged with {string.Join(", ", pages)}");
    }

    /// <summary>Call it at the end of an outage. A short one needs no alert.</summary>
    public void CheckOutageIsPaged(double start)
    {
        var seconds = (FindOutage(start)?.At ?? Timeline.Now) - start;
        site.Note($"the outage was paged or over after {seconds:0.0} s");
        Require(seconds <= PageSeconds, $"late: an outage had no critical alert for {seconds:0} s");
    }

    /// <summary>Waits for the first alert about an outage that begins now.</summary>
    public async Task CheckCauseIsNamedAsync(string cause)
    {
        var start = Timeline.Now;
        await site.Hosts.UntilAsync(() => FindOutage(start) is not null, "the outage is paged");
        var sentence = FindOutage(start)!.Text.Split(". ")[0];
        Require(sentence.Contains(cause, StringComparison.Ordinal), $"cause: the alert says '{sentence}'");
    }

    /// <summary>Call it after a fault that no customer has noticed.</summary>
    public void CheckNothingIsPaged(double start)
    {
        var page = PagedSince(start).FirstOrDefault();
        Require(page is null, $"false: all customers were served, but a page says '{page?.Text}'");
    }

    /// <summary>Call it after a fault in which a silent standby has made new sessions hang.</summary>
    public void CheckStandbyIsNamed(string standby, double start)
    {
        var vague = site.Receiver.Alerts.FirstOrDefault(one =>
            one is { IsFiring: true, Name: "WritesBlocked" }
            && one.At > start
            && !one.Text.Contains(standby, StringComparison.Ordinal)
        );
        Require(vague is null, $"cause: {standby} is silent, but an alert says '{vague?.Text}'");
    }

    /// <summary>Call it after a fault in which no client has lost a commit.</summary>
    public void CheckNoLossIsPaged(double start)
    {
        var loss = PagedSince(start).FirstOrDefault(one => one.IsLoss);
        Require(loss is null, $"false: no client has lost a commit, but an alert says '{loss?.Text}'");
    }

    /// <summary>Call it after a split in which the customers have worked on the other primary.</summary>
    public void CheckIsNotAdvised(string idle, double start)
    {
        var advice = PagedSince(start)
            .FirstOrDefault(one => one.Description.Contains($"Keep {idle}", StringComparison.Ordinal));
        Require(advice is null, $"advice: {idle} has no customers, but an alert says '{advice?.Text}'");
    }

    ReceivedAlert? FindOutage(double start) => PagedSince(start).FirstOrDefault(one => one.Name == "NoPrimary");

    public IEnumerable<ReceivedAlert> PagedSince(double start) =>
        site.Receiver.Alerts.Where(one => one is { IsFiring: true, IsCritical: true } && one.At > start);
}
