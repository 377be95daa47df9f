using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// The losses of one cluster: an entry for each abandoned branch, followed as an incident. Every method returns the
/// next ledger, with the changes to store and to notify.
/// </summary>
/// <param name="Incidents">
/// The open and closed incidents, oldest first. An entry that opens again gets a new one.
/// </param>
internal sealed record LossLedger(string Cluster, EquatableArray<Incident> Incidents, DateTimeOffset Now)
{
    public EquatableArray<LossChange> Changes { get; private init; }

    /// <summary>The newest incident of each branch.</summary>
    public IEnumerable<(Incident Incident, Loss Loss)> Entries
    {
        get
        {
            foreach (var incident in Incidents)
            {
                if (incident.Loss is { } loss && IsNewest(incident, loss))
                    yield return (incident, loss);
            }
        }
    }

    public IReadOnlyList<Loss> Losses => [.. Entries.Select(entry => entry.Loss)];

    /// <summary>Returns the newest incident about a branch, open or closed; null if there is none.</summary>
    public Incident? Find(Loss account) => Incidents.LastOrDefault(one => one.Loss?.IsSameBranch(account) is true);

    /// <summary>Returns the loss of an incident; null if there is none, or if its exports would double rows.</summary>
    public Loss? FindMergeable(string key) =>
        Incidents.FirstOrDefault(one => one.Key == key)?.Loss is { } loss && !IsRestored(Find(loss)?.Loss ?? loss)
            ? loss
            : null;

    /// <summary>Adds an account of an abandoned branch to its entry, or opens one.</summary>
    public LossLedger Add(Loss account)
    {
        account = this.AfterReverts(account);
        if (Find(account) is { Loss: { Outcome.Kind: not LossEnding.Restored } or { Outcome: null } } known)
            return Update(known.Key, loss => loss.Join(account));
        // A second promotion from the same timeline shows that timeline again, and says nothing new about it.
        var isKnown =
            account is { Branch.Reached: null, Branch.Lineage: { } lineage, Count.Commits: null }
            && Losses.Any(one =>
                one.Branch.Lineage == lineage
                && one.IsOfSystem(account.Branch.System)
                && one.Fork > account.Fork
                && !IsRestored(one)
            );
        return isKnown ? this : Open(account);
    }

    /// <summary>Adds evidence to an entry, which may close it or open it again.</summary>
    public LossLedger Update(string key, Func<Loss, Loss> change)
    {
        if (
            Incidents.FirstOrDefault(one => one.Key == key) is not { Loss: { } before } incident
            || !IsNewest(incident, before)
            || IsRestored(before)
        )
            return this;
        var loss = change(before);
        if (loss == before)
            return this;
        if (loss is { Outcome: null, State: LossState.UnknownEnd } && !incident.Verdict.IsUnconfirmed)
            return ContinueAsWarning(incident, loss);
        if (before.Outcome is not { } outcome)
            return Store(incident, loss with { Outcome = loss.Outcome ?? loss.FindOutcome() });
        // A person has accepted only what was known at that time.
        var hasGrown = loss.HasMoreCommitsThan(before) || loss.Bytes > before.Bytes;
        var isUndone =
            loss.UndoneDismissals > before.UndoneDismissals
            || loss.Merges.Count < before.Merges.Count
            || (before.IsCountMerged && !loss.IsCountMerged);
        var staysClosed =
            IsRestored(loss)
            || loss.IsMerged
            || loss.FindOutcome() is not null
            || (outcome.Kind is LossEnding.Accepted && !hasGrown && !isUndone);
        return staysClosed
            ? Put(incident with { Loss = loss }, null)
            : Open(loss with { HasGrown = loss.HasGrown || hasGrown });
    }

    /// <param name="reason">Who accepts the loss and why, as a sentence.</param>
    public LossLedger Dismiss(string key, string reason) =>
        Update(
            key,
            loss =>
            {
                // A merged entry must open again if its merge is undone or lost, even after a dismissal.
                var kind = loss.IsMerged ? LossEnding.Merged : LossEnding.Accepted;
                return loss with { Outcome = loss.Outcome ?? new(kind, $"{LossDescription.AmountOf(loss)} {reason}") };
            }
        );

    /// <summary>Opens a dismissed entry again, with a new incident.</summary>
    public LossLedger UndoDismissal(string key) =>
        Update(
            key,
            loss => loss.MayUndoDismissal() ? loss with { UndoneDismissals = loss.UndoneDismissals + 1 } : loss
        );

    /// <summary>Adds what the members show to the entries.</summary>
    public LossLedger Observe(ClusterView view, BranchTracker branches)
    {
        var ledger = this;
        // An entry is stored before the view that has led to it is published.
        foreach (var (incident, loss) in Entries.Where(one => one.Incident.Since <= view.At))
        {
            if (loss.Outcome is null)
                ledger = ledger.Update(incident.Key, one => one with { IsInUse = IsInUse(one, view) });
            if (IsRestored(loss) || branches.IsLive(loss))
                continue;
            if (!loss.IsOfSystem(view.System))
            {
                ledger = ledger.Update(incident.Key, one => AfterCutover(one, view));
                continue;
            }
            if (branches.Undisputed is { } id && view[id] is { } primary)
                ledger = ledger.CompareWithPrimary(incident.Key, loss, view, primary);
            if (loss.Outcome is null && branches.Undisputed is { } current)
                ledger = ledger.Update(incident.Key, one => one with { IsKeptReplaced = one.Kept != current });
            if (loss.Outcome is null || Reverts.HasHolders(loss))
                ledger = ledger.Update(incident.Key, one => one.WithView(view));
        }
        return ledger;
    }

    /// <summary>
    /// Gives each entry its copies. Saved commits that the primary lacks get an entry if they have none.
    /// </summary>
    public LossLedger WithCopies(IReadOnlyList<SavedCopy> copies, ClusterView view, BranchTracker branches)
    {
        var ledger = this.Adopt(copies, view, branches);
        return ledger
            .Entries.Where(entry => !branches.IsLive(entry.Loss))
            .Aggregate(ledger, (next, entry) => next.Update(entry.Incident.Key, loss => loss.WithCopies(copies)))
            .CloseContained(copies);
    }

    /// <summary>Notes for the open entries that a reading is running, or has ended.</summary>
    public LossLedger WithReading(bool isRunning) =>
        Entries
            .Where(entry => entry.Loss.Outcome is null)
            .Aggregate(
                this,
                (next, entry) =>
                    next.Update(
                        entry.Incident.Key,
                        loss =>
                            loss with
                            {
                                Copies = loss.Copies with
                                {
                                    ReadingSince = isRunning ? loss.Copies.ReadingSince ?? Now : null,
                                },
                            }
                    )
            );

    /// <summary>Notifies the entries and the changes whose time for evidence is over.</summary>
    public LossLedger Fire(BranchTracker branches)
    {
        var ledger = this;
        foreach (var incident in Incidents)
        {
            if (incident.Loss is not { Outcome: null, IsInUse: false } loss)
                continue;
            if (
                incident.Phase is IncidentPhase.Pending
                && !branches.IsLive(loss)
                && LossWaits.IsDue(incident, loss, Now)
            )
                ledger = ledger.Put(
                    incident with
                    {
                        Phase = IncidentPhase.Firing,
                        FiredAt = Now,
                        LastSeen = Now,
                    },
                    IncidentEventKind.Fired
                );
            else if (loss.HasUnsentNews && !LossWaits.IsUpdateHeld(incident, loss, Now))
                ledger = ledger.Store(incident, loss);
        }
        return ledger;
    }

    bool IsNewest(Incident incident, Loss loss) => loss.Outcome is null || (Find(loss) ?? incident).Key == incident.Key;

    static bool IsRestored(Loss loss) => loss.Outcome?.Kind is LossEnding.Restored;

    /// <summary>A server that was reverted to a snapshot has the timeline of its loss, but not those commits.</summary>
    static bool IsInUse(Loss loss, ClusterView view) =>
        loss.Branch.Revert is null
        && AddressStatus
            .OfAll(view)
            .Any(one =>
                one.CutOffPrimary is { } used && (used.Id, used.KnownTimeline) == (loss.Instance, loss.Timeline)
            );

    /// <summary>Closes the entries whose commits another one has saved, so that none is counted twice.</summary>
    LossLedger CloseContained(IReadOnlyList<SavedCopy> copies)
    {
        var ledger = this;
        foreach (var (incident, loss) in Entries.Where(entry => entry.Loss.Outcome is null))
        {
            var later = ledger.Losses.FirstOrDefault(one =>
                one.Outcome is null && one.FindSavedPartOf(loss) is not null
            );
            if (later?.FindSavedPartOf(loss) is not { } end)
                continue;
            // Only the server that has written a branch continues it at its very end.
            var isWhole = !loss.GoesBeyond(end) && (later.Instance == loss.Instance || loss.IsExact);
            // An export is only right for its fork, so a known rest needs its WAL.
            var hasRest =
                !loss.GoesBeyond(end)
                || copies.Any(wal =>
                    wal.Kind is CopyKind.Wal && wal.IsOf(loss) && wal.From <= end && wal.To >= loss.Count.To
                );
            if (!isWhole && (later.Instance == loss.Instance || loss.Merges.Count > 0 || !hasRest))
                continue;
            var text = $"{later.Instance} has continued that branch, and its later loss includes these commits";
            text += isWhole ? "." : $" up to {end}. Later commits of {loss.Instance} cannot be ruled out.";
            var rest = loss.RestAfter(end);
            if (!isWhole)
                ledger = ledger.Add(
                    rest with
                    {
                        Branch = rest.Branch with { IsRest = true, WasSeenToStop = loss.Branch.WasSeenToStop },
                    }
                );
            ledger = ledger.Update(incident.Key, one => one with { Outcome = new(LossEnding.Restored, text) });
        }
        return ledger;
    }

    /// <summary>Closes the entry of a primary that another database system has replaced, once it is removed.</summary>
    static Loss AfterCutover(Loss loss, ClusterView view)
    {
        if (loss.Outcome is not null || !LossObservation.IsRetired(view, loss.Instance))
            return loss;
        var text = $"{loss.Kept} is another database system, and {loss.Instance} was removed from the cluster.";
        return loss with
        {
            Copies = loss.Copies with
            {
                Holders = [.. loss.Copies.Holders.Where(one => view[one] is not null)],
                IsWriterGone = true,
            },
            Outcome = loss is { Fork: null, IsCertain: false } ? new(LossEnding.Accepted, text) : null,
        };
    }

    /// <summary>A later primary may have all of a branch, or a part of it.</summary>
    LossLedger CompareWithPrimary(string key, Loss loss, ClusterView view, Member primary)
    {
        if (loss.IsContinuedBy(view, primary))
            return Restore($"{primary.Id} is the primary again, and has its commits.");
        var promotedAt = loss.Timeline is { } timeline ? view.HistoryOf(primary)?.SwitchPointOf(timeline) : null;
        var isTakenOver = loss.IsTakenOverBy(primary.Id, promotedAt);
        var fork = isTakenOver ? promotedAt : loss.Branch.Lineage?.FindFork(Lineage.Of(view, primary));
        if (fork.MayBeAtMost(loss.Fork))
            return Update(key, one => one.WithRestore(view.HistoryOf(primary)));
        var rest = loss.RestAfter(fork) with { Kept = primary.Id };
        if (isTakenOver)
            rest = rest with { Copies = new() };
        return Restore($"{primary.Id} is the primary now, and has the WAL of {loss.Instance} up to {fork}.").Add(rest);

        LossLedger Restore(string text) => Update(key, one => one with { Outcome = new(LossEnding.Restored, text) });
    }

    /// <summary>
    /// Resolves the alert about a loss after its merge, and opens a warning about the unknown rest. That is stored
    /// first, so that a crash of the service in between leaves the entry open.
    /// </summary>
    LossLedger ContinueAsWarning(Incident alert, Loss loss)
    {
        var resolved = Store(alert, loss with { Outcome = loss.ToMergeOutcome() });
        if (Find(loss)?.Key != alert.Key)
            return resolved;
        var opened = resolved.Open(loss);
        return opened with { Changes = [.. Changes, opened.Changes[^1], resolved.Changes[^1]] };
    }

    LossLedger Open(Loss loss)
    {
        var since = Now;
        while (Incidents.Any(one => one.Key == Incident.KeyOf(Cluster, VerdictCode.LostCommits, since)))
            since += TimeSpan.FromMilliseconds(1);
        var isTwin = loss.IsTwin || Losses.Any(one => one.Outcome is null && one.Label == loss.Label);
        loss = loss with
        {
            Outcome = loss.FindOutcome(),
            IsEscalated = false,
            IsTwin = isTwin,
            Copies = loss.Copies with { ReadingSince = null },
            HasUnsentNews = false,
        };
        var opened = new Incident
        {
            Key = Incident.KeyOf(Cluster, VerdictCode.LostCommits, since),
            Cluster = Cluster,
            Verdict = LossDescription.VerdictOf(loss),
            Loss = loss,
            Phase = IncidentPhase.Pending,
            Since = since,
            LastSeen = Now,
        };
        return loss.Outcome is null ? Put(opened, IncidentEventKind.Opened) : Store(opened, loss);
    }

    LossLedger Store(Incident open, Loss loss)
    {
        var isFiring = open.Phase is IncidentPhase.Firing;
        var verdict = LossDescription.VerdictOf(loss);
        var present = open with { Loss = loss, Verdict = verdict };
        var hasNews =
            isFiring
            && loss.Outcome is null
            && (loss.HasUnsentNews || PagingPolicy.Decide(Told.Of(open), present) is not null);
        var isHeld = hasNews && LossWaits.IsUpdateHeld(open, loss, Now);
        loss = loss with { HasUnsentNews = isHeld };
        // Receivers identify an alert by its labels, so it ends with the severity that they know, and never drops.
        if (isFiring && (loss.Outcome is not null || isHeld || !open.Verdict.IsUnconfirmed))
            verdict = verdict with { IsUnconfirmed = open.Verdict.IsUnconfirmed };
        if (isFiring && verdict.Severity > open.Verdict.Severity)
            loss = loss with { IsEscalated = true };
        if (isFiring && loss.HasMoreCommitsThan(open.Loss!))
            loss = loss with { HasGrown = true };
        var next = open with { Loss = loss, Verdict = verdict, LastSeen = Now };
        if (loss.Outcome is not null)
            return Put(
                next with
                {
                    Phase = IncidentPhase.Resolved,
                    ResolvedAt = Now,
                },
                isFiring ? IncidentEventKind.Resolved : IncidentEventKind.Withdrawn
            );
        return Put(next, hasNews && !isHeld ? IncidentEventKind.Changed : null);
    }

    LossLedger Put(Incident incident, IncidentEventKind? kind) =>
        this with
        {
            Incidents = Incidents.Any(one => one.Key == incident.Key)
                ? [.. Incidents.Select(one => one.Key == incident.Key ? incident : one)]
                : [.. Incidents, incident],
            Changes = [.. Changes, new(incident, kind)],
        };
}

/// <summary>A newer state of the incident of a loss.</summary>
/// <param name="Kind">Its event; null if it is only stored.</param>
internal sealed record LossChange(Incident Incident, IncidentEventKind? Kind)
{
    public IncidentEvent? Event => Kind is { } kind ? new(kind, Incident.LastSeen, Incident) : null;
}
