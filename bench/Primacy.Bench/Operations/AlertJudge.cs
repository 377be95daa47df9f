using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Compares the critical alerts with what has happened to the clients.</summary>
internal sealed class AlertJudge(Site site)
{
    public const int PageSeconds = 15;

    /// <summary>Call it at the end of an outage. A short one needs no alert.</summary>
    public void CheckOutageIsPaged(double start)
    {
        var seconds = (FindOutage(start)?.At ?? Timeline.Now) - start;
        site.Note($"the outage was paged or over after {seconds:0.0} s");
        site.Judge.Require(seconds <= PageSeconds, $"late: an outage had no critical alert for {seconds:0} s");
    }

    /// <summary>Waits for the first alert about an outage that begins now.</summary>
    public async Task CheckCauseIsNamedAsync(string cause)
    {
        var start = Timeline.Now;
        await site.Hosts.UntilAsync(() => FindOutage(start) is not null, "the outage is paged");
        var sentence = FindOutage(start)!.Text.Split(". ")[0];
        site.Judge.Require(sentence.Contains(cause, StringComparison.Ordinal), $"cause: the alert says '{sentence}'");
    }

    /// <summary>Call it after a fault in which no client has lost a commit.</summary>
    public void CheckNoLossIsPaged(double start)
    {
        var loss = PagedSince(start).FirstOrDefault(one => one.IsLoss);
        site.Judge.Require(loss is null, $"false: no client has lost a commit, but an alert says '{loss?.Text}'");
    }

    /// <summary>Call it after a split in which the customers have worked on the other primary.</summary>
    public void CheckIsNotAdvised(string idle, double start)
    {
        var advice = PagedSince(start)
            .FirstOrDefault(one => one.Description.Contains($"Keep {idle}", StringComparison.Ordinal));
        site.Judge.Require(advice is null, $"advice: {idle} has no customers, but an alert says '{advice?.Text}'");
    }

    ReceivedAlert? FindOutage(double start) => PagedSince(start).FirstOrDefault(one => one.Name == "NoPrimary");

    IEnumerable<ReceivedAlert> PagedSince(double start) =>
        site.Receiver.Alerts.Where(one => one is { IsFiring: true, IsCritical: true } && one.At > start);
}
