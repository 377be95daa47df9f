using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Follows the writes on the only open primary. They are the second witness beside a failing address: the probe shows
/// what a new session gets, and they show whether clients are served all the same.
/// </summary>
/// <param name="Count">Its <see cref="ServerState.EndedTransactions"/>.</param>
/// <param name="At">The time of that count.</param>
/// <param name="Since">The time of its first count.</param>
internal sealed record PrimaryWrites(InstanceId Instance, long Count, DateTimeOffset At, DateTimeOffset Since)
{
    /// <summary>The last time after which a write is known to have ended; null if none was seen.</summary>
    public DateTimeOffset? WrittenAfter { get; init; }

    /// <summary>The time at which the first write was seen while an address fails; null without one.</summary>
    public DateTimeOffset? WitnessedAt { get; init; }

    /// <summary>The poolers that make Primacy wait, and have lately run a transaction.</summary>
    public EquatableArray<ActiveHost> ActiveHosts { get; init; }

    public static PrimaryWrites? Update(PrimaryWrites? known, ClusterView view)
    {
        if (
            view.Evidence.Addresses.Count == 0
            || WritesBlocked.ListUnfenced(view)
                is not [{ State.EndedTransactions: { } count, Newest.At: var at } primary]
        )
            return known;
        if (known?.Instance != primary.Id)
            return new(primary.Id, count, at, at);
        var writtenAfter = count > known.Count ? known.At : known.WrittenAfter;
        var failingSince = FailingSince(view);
        return known with
        {
            Count = count,
            At = at,
            WrittenAfter = writtenAfter,
            ActiveHosts =
            [
                .. ListActivePoolers(view, primary)
                    .Select(host => new ActiveHost(host, at))
                    .UnionBy(known.ActiveHosts.Where(one => at - one.At < Delays.Address), one => one.Host),
            ],
            WitnessedAt =
                known.WitnessedAt > failingSince ? known.WitnessedAt
                : writtenAfter > failingSince ? at
                : null,
        };
    }

    public PrimaryWrites Shift(TimeSpan step) =>
        new(Instance, Count, At + step, Since + step)
        {
            WrittenAfter = WrittenAfter + step,
            WitnessedAt = WitnessedAt + step,
            ActiveHosts = [.. ActiveHosts.Select(one => one with { At = one.At + step })],
        };

    /// <summary>Limits the finding about a failing address to what both witnesses show.</summary>
    public Assessment Apply(Assessment assessment, EquatableArray<Incident> open, ClusterView view)
    {
        if (
            assessment.Of(VerdictCode.WritesBlocked) is not Detection.Present { Verdict.IsBlockedAtAddress: true }
            || WritesBlocked.ListUnfenced(view) is not [var primary]
            || primary.Id != Instance
        )
            return assessment;
        var incident = open.FirstOrDefault(one => one.Verdict.IsBlockedAtAddress);
        if (FindLastWrite(incident, view) is not { } lastWrite)
            return assessment;
        var isWritten = At - lastWrite < Delays.Address;
        var wasBusy = incident?.Verdict.Has(CauseCode.PoolerBusy) is true;
        var finding = WritesBlocked.Describe(
            view,
            AddressFaults.DescribeBesideWrites(view, primary, isWritten, one => IsBusy(one, primary) ?? wasBusy)
        );
        var age = view.At - (incident?.Since ?? FailingSince(view));
        var isWarning = finding.Has(CauseCode.PoolerBusy) || (isWritten && !HasOtherWay(view) && age < Delays.Settling);
        if (At - lastWrite >= Delays.Calm)
            finding = finding with
            {
                Summary = $"Nothing is written on {Instance} any more. {finding.Summary}",
                Causes = [.. finding.Causes, new(CauseCode.WritesEnded, [Instance])],
            };
        return assessment.WithFault(finding with { IsUnconfirmed = isWarning });
    }

    /// <summary>Returns the time of the last write; null if none shows that only new sessions fail.</summary>
    DateTimeOffset? FindLastWrite(Incident? incident, ClusterView view)
    {
        // What was seen before a restart of Primacy holds until new counts could have replaced it.
        if (incident?.Verdict.Find(CauseCode.WritesContinue)?.Subjects.Contains(Instance) is true)
            return WrittenAfter ?? Since;
        // Clients commit again before the next login shows that an outage is over. So only a login that has begun
        // after their write takes back what an outage has shown for the time of its alert.
        var isTold = view.At - incident?.Since >= Delays.Address;
        return WitnessedAt is { } seen && (!isTold || AddressFaults.FindBroken(view).All(one => one.Report.At > seen))
            ? WrittenAfter
            : null;
    }

    /// <summary>
    /// A pooler that is paused or full of stuck sessions makes statements wait, too, but runs none on the primary. The
    /// end of its load shows before Primacy's next login, so that has to last. Returns null if its host is unknown.
    /// </summary>
    bool? IsBusy(AddressStatus pooler, Member primary) =>
        pooler.Report.LastPrimary?.ClientHost is { } host
            ? IsActive(host, primary) || ActiveHosts.Any(one => one.Host == host)
            : null;

    static bool IsActive(string host, Member primary) => primary.State!.Usage?.ActiveHosts.Contains(host) is true;

    static IEnumerable<string> ListActivePoolers(ClusterView view, Member primary) =>
        view
            .Evidence.Addresses.Where(one => one.IsQueued)
            .Select(one => one.LastPrimary?.ClientHost)
            .OfType<string>()
            .Where(host => IsActive(host, primary));

    static DateTimeOffset? FailingSince(ClusterView view) =>
        view.Evidence.Addresses.Where(one => one.HasWorked).Max(one => one.FailingSince);

    /// <summary>
    /// Writes that another address explains show nothing about the clients of the failing one. Its open sessions may
    /// explain them even if it fails, too. The configured pgpools are one way, which other addresses may lead to.
    /// </summary>
    static bool HasOtherWay(ClusterView view) =>
        Array.Exists(AddressStatus.OfAll(view), one => one.State is AddressState.Works)
        || AddressFaults.FindBroken(view).Count(one => !AddressFaults.IsPgpool(view, one)) > 1;
}

/// <summary>The host of a pooler, and the last time at which it had a running transaction on the primary.</summary>
internal sealed record ActiveHost(string Host, DateTimeOffset At);
