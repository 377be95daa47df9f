using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Kubernetes;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Notifications.Messages;

namespace Primacy.Timelines;

/// <summary>The start of a post-mortem: how long writes failed and why, what was lost, and what came back.</summary>
internal static class EventSummary
{
    const int TablesMax = 8;
    const int IncidentsMax = 5;

    /// <summary>Returns nothing for an incident that is only a warning.</summary>
    public static IReadOnlyList<SummaryLine> Of(
        IncidentGroup group,
        IReadOnlyList<ShownLoss> losses,
        IReadOnlyList<IncidentEvent> events,
        EventObservations observed,
        DateTimeOffset now
    )
    {
        var outage = WriteOutage.Of(group, observed, now);
        if (outage is null && !group.Splits.Any() && !group.Losses.Any())
            return [];
        SummaryLine[] lines =
        [
            new("Writes failed", DescribeOutage(outage, now) + DescribeOpenSessions(group)),
            .. EventCause.Describe(group, events),
            .. group.Failovers.TakeLast(IncidentsMax).Select(one => DescribeFailover(one, group, observed)),
            .. group.Splits.TakeLast(IncidentsMax).Select(split => DescribeSplit(split, now)),
            .. DescribeFences(group, events),
            .. DescribeLosses(group, losses),
            .. DescribeUnwatched(group, observed, now),
        ];
        return
        [
            .. lines.Select(one => one with { Text = TextSanitizer.ToSingleLine(one.Text, ObservedEntries.TextMax) }),
        ];
    }

    /// <summary>Returns the command that lists each lost row; null unless it can run at this service now.</summary>
    /// <param name="namesLoss">True if the command must still mean this loss after later ones.</param>
    public static string? FindReportCommand(ShownLoss shown, bool namesLoss)
    {
        var incident = shown.Incident;
        if (
            shown.Precondition is not null
            || incident.Loss is not { Outcome: null or { Kind: LossEnding.Merged or LossEnding.Accepted } } loss
            || (loss.LocalExport is null && loss.FindSource() is not LossSource.Service)
        )
            return null;
        var (program, cluster) = (OwnPod.Current?.Program ?? "primacy", incident.Cluster);
        var selection = namesLoss ? $" --loss {incident.Key}" : "";
        return $"{program} recover {cluster}{selection} --dry-run --output html > {cluster}.html";
    }

    static string DescribeOutage(WriteOutage? outage, DateTimeOffset now)
    {
        if (outage is not { Periods: [{ From: var from }, ..] and [.., { Until: var until }] })
            return "No outage was observed.";
        var total = Duration(outage.Length) + (outage.Periods.Count > 1 ? $" in {outage.Periods.Count} periods" : "");
        return outage.Bound switch
        {
            _ when until == now => $"For at least {total} so far, since {HumanReadable.Utc(from)}.",
            OutageBound.Exact => $"For {total}, {Period(from, until)}, between two commits of clients.",
            OutageBound.UpTo => $"For up to {total}, {Period(from, until)}, when a client committed again.",
            _ => $"For at least {total}, {Period(from, until)}. Clients may have been unable to write for longer.",
        };
    }

    static string DescribeOpenSessions(IncidentGroup group) =>
        !group.Failovers.Any()
        && group.Outages.Any()
        && group.Outages.All(one => WritesBlocked.SparesOpenSessions(one.Verdict))
            ? " That concerns new connections: open sessions may have kept writing."
        : group.Outages.Any(one => one.Verdict.Has(CauseCode.WritesContinue))
            ? " In a part of that time, only new connections failed."
        : "";

    static SummaryLine DescribeFailover(Incident failover, IncidentGroup group, EventObservations observed)
    {
        var verdict = failover.Verdict;
        // The record that ends a split has the time of that end. The split outlasts the stored views.
        var promotedAt = group.FailoversWithoutSplit.Contains(failover)
            ? failover.LastSeen
            : group
                .Splits.SelectMany(split => split.Verdict.Split?.Sides ?? [])
                .LastOrDefault(side => verdict.Primaries.Contains(side.Instance))
                ?.PromotedAt;
        var time = (observed.Find(failover)?.Time, promotedAt) switch
        {
            ({ From: var from, Until: var until }, _) when from < until =>
                $"between {HumanReadable.Utc(from)} and {HumanReadable.Utc(until)}",
            ({ From: var at }, _) => $"at {HumanReadable.Utc(at)}",
            (_, { } seen) => $"by {HumanReadable.Utc(seen)}",
            _ => "at an unknown time",
        };
        var cause = verdict.Find(CauseCode.PromotionReported)?.Sentence is { } reported ? $" {reported}" : "";
        return new(
            "Failover",
            $"{HumanReadable.List(verdict.Primaries)} took over from {HumanReadable.List(verdict.Subjects)} "
                + $"{time}.{cause}"
        );
    }

    /// <summary>A loss can stay open for days, in which an outage of Primacy hides nothing of the event.</summary>
    static IEnumerable<SummaryLine> DescribeUnwatched(
        IncidentGroup group,
        EventObservations observed,
        DateTimeOffset now
    )
    {
        var course = group
            .Members.Where(one => one.Loss is null)
            .Select(one => new Period(one.Since, one.ResolvedAt ?? now))
            .ToList();
        return observed
            .Unwatched.Where(gap => course.Exists(gap.Overlaps))
            .Take(IncidentsMax)
            .Select(gap => new SummaryLine(
                "Not watched",
                $"Primacy was not watching for up to {Duration(gap.Length)}, {Period(gap.From, gap.Until)}, "
                    + "or could not store what it saw."
            ));
    }

    static SummaryLine DescribeSplit(Incident split, DateTimeOffset now)
    {
        var course = split.ResolvedAt is null
            ? $"have been primaries for {HumanReadable.Elapsed(now - split.Since)}, "
                + $"since {HumanReadable.Utc(split.Since)}"
            : $"were primaries for {HumanReadable.Elapsed(split.LastSeen - split.Since)}, "
                + Period(split.Since, split.LastSeen);
        var kept = split.Kept is { } one ? $" {one} was kept." : "";
        return new("Split", $"{HumanReadable.List(split.Verdict.Subjects)} {course}.{kept}");
    }

    /// <summary>Only the replica that has fenced a server has the time.</summary>
    static IEnumerable<SummaryLine> DescribeFences(IncidentGroup group, IEnumerable<IncidentEvent> events)
    {
        var reported =
            from one in events
            where one.Incident.Repair is { Phase: RepairPhase.Fenced, Subject: not null }
            select (Server: one.Incident.Repair!.Subject!, Time: $" at {HumanReadable.Utc(one.At)}");
        var observed =
            from split in @group.Splits
            from side in split.Verdict.Split?.Sides ?? []
            where side.IsFenced
            select (Server: side.Instance.Name, Time: "");
        return reported
            .UnionBy(observed, one => one.Server)
            .Select(one => new SummaryLine("Fence", $"{one.Server} was fenced{one.Time}."));
    }

    /// <summary>Until the loser of an open split has an entry with its count, the split has the newer facts.</summary>
    static IEnumerable<SummaryLine> DescribeLosses(IncidentGroup group, IReadOnlyList<ShownLoss> losses)
    {
        var settled = losses.Where(one => !one.IsDisputed).Select(one => one.Incident).ToList();
        if (
            group.Splits.LastOrDefault() is not { ResolvedAt: null } split
            || settled.Exists(one => one.Loss!.Branch.Split == split.Key)
        )
            return settled.SelectMany(DescribeLoss).DefaultIfEmpty(DescribeUnrecordedLoss(group));
        return settled
            .Where(one => one.Loss is { Outcome: null } or { IsCounted: true })
            .SelectMany(DescribeLoss)
            .Append(DescribeUnrecordedLoss(group));
    }

    static SummaryLine DescribeUnrecordedLoss(IncidentGroup group) =>
        new(
            "Lost",
            group.Splits.LastOrDefault() switch
            {
                null when group.Losses.Any() => "Not known until the split is decided.",
                null => "No loss is recorded.",
                { ResolvedAt: null, Verdict: { Recommendation: PrimaryRecommendation.Keep keep } verdict }
                    when SplitLoss.Of(verdict, keep.Instance) is { Count: > 0 } loss =>
                    $"{(loss.IsFinal ? "" : "At least ")}{HumanReadable.Count(loss.Count, "transaction")}, "
                        + $"if {keep.Instance} is kept.",
                { ResolvedAt: null } => "Not known until the split is decided.",
                var split => IncidentStatus.Of(split).Headline,
            }
        );

    static IEnumerable<SummaryLine> DescribeLoss(Incident incident)
    {
        var (loss, status) = (incident.Loss!, IncidentStatus.Of(incident));
        if (!loss.IsCounted || loss.Outcome?.Kind is LossEnding.Restored)
        {
            var isRestored = loss.Outcome?.Kind is LossEnding.Restored;
            yield return new(
                "Lost",
                isRestored ? $"Nothing is left to recover here. {status.Headline}" : status.Headline
            );
            yield break;
        }
        var amount = (loss.IsExact ? "" : "At least ") + HumanReadable.Count(loss.Transactions ?? 0, "transaction");
        var times = loss.Count.Period is { } period ? $", committed {Period(period.First, period.Last)}" : "";
        yield return new("Lost", $"{amount} of {loss.Instance}{times}.");
        if (loss.Count.Tables.Count > 0)
            yield return new("Tables", DescribeTables(loss.Count.Tables));
        yield return new("Came back", DescribeMerges(loss));
        if (loss.Outcome is null)
            yield return new("Still open", status.Headline);
        else if (loss.Outcome.Kind is LossEnding.Accepted)
            yield return new("Closed", status.Headline);
    }

    static string DescribeTables(EquatableArray<LostTable> tables)
    {
        var largest = tables.OrderByDescending(one => one.Inserted + one.Updated + one.Deleted).Take(TablesMax);
        var rest = tables.Count > TablesMax ? $"; and {tables.Count - TablesMax} more" : "";
        return $"{string.Join("; ", largest.Select(Describe))}{rest}.";

        static string Describe(LostTable table) =>
            $"{table.Name} in {table.Database}: "
            + ListCounts((table.Inserted, "inserted"), (table.Updated, "updated"), (table.Deleted, "deleted"));
    }

    static string DescribeMerges(Loss loss)
    {
        if (loss.Merges is [])
            return "Nothing was merged.";
        var others = ListCounts(
            (loss.Merges.Sum(one => one.Held), "held back or undone"),
            (loss.Merges.Sum(one => one.Skipped), "entered again or skipped by a decision")
        );
        return $"{HumanReadable.Count(loss.Merges.Sum(one => one.Carried), "transaction")}, "
            + $"as of {HumanReadable.Utc(loss.Merges.Max(one => one.At))}."
            + (others is "" ? "" : $" Not applied: {others}.");
    }

    static string ListCounts(params (long Count, string Word)[] counts) =>
        string.Join(", ", counts.Where(one => one.Count > 0).Select(one => $"{one.Count} {one.Word}"));

    /// <summary>"33 s", "6 min 12 s", "2 h 0 min 5 s".</summary>
    static string Duration(TimeSpan time) =>
        time.TotalMinutes < 2
            ? HumanReadable.Elapsed(time)
            : $"{(time.TotalHours < 1 ? "" : $"{(long)time.TotalHours} h ")}{time.Minutes} min {time.Seconds} s";

    static string Period(DateTimeOffset from, DateTimeOffset until)
    {
        var (first, last) = (HumanReadable.Utc(from), HumanReadable.Utc(until));
        if (first == last)
            return $"at {first}";
        return from.UtcDateTime.Date == until.UtcDateTime.Date
            ? $"from {from.UtcDateTime:yyyy-MM-dd HH:mm:ss} to {until.UtcDateTime:HH:mm:ss} UTC"
            : $"from {first} to {last}";
    }
}

/// <summary>A statement of a post-mortem's summary, for people.</summary>
internal sealed record SummaryLine(string Name, string Text);
