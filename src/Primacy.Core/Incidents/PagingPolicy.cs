using Primacy.Analysis;
using Primacy.Losses;

namespace Primacy.Incidents;

/// <summary>
/// Decides what is sent about a firing incident, by comparing its digest with what was told before. The journal's
/// events, the ledger's, each receiver's notifications and acknowledgements all follow from it.
/// </summary>
internal static class PagingPolicy
{
    /// <summary>The alert and one update. With the resolution and three about a loss, a receiver gets six.</summary>
    const int SplitFindingsMax = 2;

    /// <summary>What has happened, and what needs a person. An event's third page is about its loss.</summary>
    const int PagesMax = 2;

    /// <summary>Returns a page or an update; null if there is no news.</summary>
    /// <param name="told">Null if nothing was told yet.</param>
    public static Notice? Decide(Told? told, Incident incident)
    {
        var now = new Digest(incident);
        return FindReason(told, now) is { } reason
            ? new(incident, reason, now.Severity is Severity.Critical && CallsPerson(reason, told, now))
            : null;
    }

    /// <summary>
    /// Returns an incident as a receiver knows it. One that became critical while it was muted ends as the warning
    /// that was sent, because receivers identify an alert by its labels.
    /// </summary>
    /// <param name="sent">The incident in each notification that the receiver has had.</param>
    public static Incident AsTold(Incident incident, IReadOnlyList<Incident> sent) =>
        incident is { Phase: IncidentPhase.Resolved, WasWarning: true }
        && sent is [.., { Verdict.Severity: Severity.Warning }]
            ? incident with
            {
                Verdict = incident.Verdict with { IsUnconfirmed = true },
                WasWarning = false,
            }
            : incident;

    /// <summary>
    /// An incident pages once, and again only if it gets worse or needs a person. What Primacy merely finds out about
    /// an event is an update once that has had its pages. A further fault always pages, and so does the
    /// opposite advice.
    /// </summary>
    static bool CallsPerson(NoticeReason reason, Told? told, Digest now) =>
        reason switch
        {
            // The fence has ended the danger, and the split's own page has already called a person.
            NoticeReason.ActionNeeded when now is { Repair.Phase: RepairPhase.Declined, IsContained: true } => false,
            NoticeReason.ActionNeeded or NoticeReason.Worse => told!.Pages < PagesMax || IsFurtherFault(told, now),
            _ => reason is NoticeReason.Alert,
        };

    static bool IsFurtherFault(Told told, Digest now) =>
        now.Loss is not null
        || (told.Last.Keep is not null && now.Keep is not null && now.Keep != told.Last.Keep)
        || (now.Repair is { Phase: not RepairPhase.Declined } report && report.NeedsPerson())
        || HasSpread(told, now);

    /// <summary>Checks for a further server at risk, or for one whose fence no longer holds.</summary>
    static bool HasSpread(Told told, Digest now) =>
        now.Endangered.Except(told.Endangered).Any()
        || now.Leaking.Except(told.Last.Leaking).Any()
        || IsOpenAgain(told.Last, now);

    static NoticeReason? FindReason(Told? told, Digest now)
    {
        if (told is null || IsOtherAlert(told, now))
            return NoticeReason.Alert;
        if (!HasChanged(told, now))
            return null;
        if (NeedsPerson(told, now))
            return NoticeReason.ActionNeeded;
        // Writes already fail, whichever members come and go meanwhile.
        if (!now.IsOutage && IsWorse(told, now))
            return NoticeReason.Worse;
        if (now.Repair is { Phase: RepairPhase.Announced })
            return NoticeReason.Veto;
        if (now.IsSplit && IsSuperfluous(told, now))
            return null;
        return HasNewAdvice(told.Last, now) ? NoticeReason.Advice : NoticeReason.Progress;
    }

    /// <summary>
    /// Checks whether an incident has outgrown its acknowledgement. That takes less than a further page, because the
    /// person would otherwise get no update either.
    /// </summary>
    public static bool EndsAcknowledgement(Told told, Digest now) =>
        IsOtherAlert(told, now)
        || IsWorse(told, now)
        || now.Primaries.Except(told.Last.Primaries).Any()
        || (told.Last.Keep is not null && now.Keep != told.Last.Keep)
        || HasDivergedFurther(told.Last, now)
        || (now.HaveWritesEnded && !told.Last.HaveWritesEnded)
        || (now.Clients.AwaitAddress && !told.Last.Clients.AwaitAddress);

    /// <summary>Checks whether more servers or more data are at risk, or earlier advice no longer holds.</summary>
    static bool IsWorse(Told told, Digest now)
    {
        var last = told.Last;
        if (now.Loss is { } loss)
            return loss.MissingBeyondMerges > 0 && last.Loss is { MissingBeyondMerges: 0 };
        return HasSpread(told, now) || now.Withdraws(last) || (!told.IsFenced && HasMoreToLose(told.LastCompared, now));
    }

    static bool IsOtherAlert(Told told, Digest now) => now.Code != told.Last.Code || now.Severity > told.Last.Severity;

    /// <summary>
    /// The first cause tells the operator what to do, while later ones come and go with the answers of a manager.
    /// Members that come and go do not matter either, unless more of them than ever lack replication.
    /// </summary>
    static bool HasChanged(Told told, Digest now)
    {
        var last = told.Last;
        if (now.Repair is not null || told.HasCauseAfter(now) != told.HasCause)
            return true;
        return now.Code switch
        {
            VerdictCode.Blind => false,
            VerdictCode.ReplicationBroken => now.Subjects.Count > told.MostSubjects,
            VerdictCode.LostCommits => last.Loss is { } known && now.Loss is { } loss && HasChanged(known, loss),
            _ => now.Subjects != last.Subjects
                || now.Primaries != last.Primaries
                || now.Leaking.Except(last.Leaking).Any()
                || now.Clients != last.Clients
                || (now.HaveWritesEnded && !last.HaveWritesEnded)
                // An operator's choice is notified as the progress of its repair.
                || (now.Advice is not { Basis: RecommendationBasis.Chosen } && HasOtherFindings(last, now)),
        };
    }

    /// <summary>WAL without transactions of clients does not matter.</summary>
    static bool HasOtherFindings(Digest last, Digest now) =>
        now.Advice?.Favourite != last.Advice?.Favourite
        || (now.Advice is not null && HasNewAdvice(last, now))
        || (last.IsKindProven, now.IsKindProven) is (false, true)
        || (!now.LosesNothing && (last.LosesNothing || !now.Pairs.SequenceEqual(last.Pairs)));

    /// <summary>
    /// The receivers of a split have had its notifications, so only the command for saved rows, and their first count,
    /// are news to them.
    /// </summary>
    static bool HasChanged(Loss known, Loss next) =>
        (next.HasSavedCopy() && !known.HasSavedCopy())
        || (known.IsReminder && next.IsCutOff)
        || OutgrowsMerge(known, next)
        || (
            next.Branch.Split is null
                ? next.News != known.News
                : next.Export is not null && next.IsCounted && !known.IsCounted
        );

    /// <summary>
    /// After a merge, the operator expects only its held transactions to be missing. So a higher count is news if it is
    /// the first to exceed the merged export, or comes with the first longer one.
    /// </summary>
    static bool OutgrowsMerge(Loss known, Loss next) =>
        known.MergedExportCommits is { } merged
        && next.MissingBeyondMerges > 0
        && next.HasMoreCommitsThan(known)
        && (
            known.MissingBeyondMerges == 0
            || (next.Export?.Commits > merged && (known.Export?.Commits).MayBeAtMost(merged))
        );

    static bool NeedsPerson(Told told, Digest now) =>
        (now.Repair?.NeedsPerson() is true && !IsReported(told, now.Repair))
        || (now.Loss is { Copies.Failure: not null } && told.Last.Loss is { Copies.Failure: null });

    /// <summary>A final failure has asked for a person already, so the refusal after it adds nothing.</summary>
    static bool IsReported(Told told, RepairProgress report) =>
        report == told.LastRepair
        || (report.Phase is RepairPhase.Declined && told.LastRepair is { Phase: RepairPhase.Failed, IsRetried: false });

    /// <summary>The verdict in the report of a lifted fence is from the poll before, and still shows it.</summary>
    static bool IsOpenAgain(Digest last, Digest now) =>
        now is { IsSplit: true, Repair.Phase: RepairPhase.Lifted }
        || (now.IsKindProven is not null && last.IsContained && !now.IsContained);

    /// <summary>The first result for an unknown risk is not worse.</summary>
    static bool HasMoreToLose(Digest? compared, Digest now) =>
        compared is not null
        && now is { IsCompared: true, LosesNothing: false }
        && (
            compared.LosesNothing
            || (!compared.Pairs.Contains(DivergenceState.Unknown) && HasDivergedFurther(compared, now))
        );

    static bool HasDivergedFurther(Digest known, Digest now) =>
        !now.LosesNothing && CountDiverged(now) > CountDiverged(known);

    static int CountDiverged(Digest split) => split.Pairs.Count(state => state is DivergenceState.Diverged);

    static bool HasNewAdvice(Digest last, Digest now) =>
        now.Advice is { IsPending: false }
            ? last.Advice is null or { IsPending: true } || (now.Keep is not null && last.Keep is null)
            : now.IsSplitAtAddress != last.IsSplitAtAddress || (now.HasSilentRival && !last.HasSilentRival);

    /// <summary>A receiver gets the changes of a split's state or advice, and not each step or finding.</summary>
    static bool IsSuperfluous(Told told, Digest now)
    {
        var last = told.Last;
        return now.Repair switch
        {
            { Phase: RepairPhase.Fencing or RepairPhase.Fenced } => told.IsFenced && last.Repair is not null,
            { Phase: RepairPhase.Failed or RepairPhase.Declined } report => IsReported(told, report),
            not null => false,
            null when told.IsFenced => true,
            null when last.Primaries.Except(now.Primaries).Any() => false,
            null when told.LastRepair is not null => !HasOtherAdvice(),
            null => told.Count >= SplitFindingsMax && !HasOtherAdvice() && !HasOtherPreference(),
        };

        bool HasOtherAdvice() =>
            now.Advice is not { IsPending: true } && (now.Keep != last.Keep || HasDivergedFurther(last, now));

        bool HasOtherPreference() =>
            now.Advice is not { IsPending: true }
            && (
                last.Advice is { IsPending: true }
                || now.Advice?.Favourite != last.Advice?.Favourite
                || now.LosesNothing != last.LosesNothing
            );
    }
}
