using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>Judges the addresses at which the application writes, which show what a new client gets.</summary>
internal static class AddressFaults
{
    /// <summary>A login this soon after the last probe of a server may have preceded its crash.</summary>
    static readonly TimeSpan ProbeGap = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Returns the addresses whose failure is an outage. With several pgpools, the application may use a virtual
    /// address that leads to any of them, so they count only if all fail.
    /// </summary>
    public static AddressStatus[] FindBroken(ClusterView view)
    {
        var all = AddressStatus.OfAll(view);
        var hasOtherPgpool = Array.Exists(
            all,
            one => one.Report is { Origin: AddressOrigin.Pgpool, HasWorked: true } && !one.IsBroken
        );
        return Array.FindAll(
            all,
            one => one.IsBroken && !(hasOtherPgpool && one.Report.Origin is AddressOrigin.Pgpool)
        );
    }

    /// <summary>
    /// Checks for a broken address that a primary without new connections would explain. A pooler that lacks a server
    /// for Primacy is usually just busy.
    /// </summary>
    public static bool MayFailAtPrimary(ClusterView view) =>
        view.Evidence.Addresses.Count > 0
        && Array.Exists(FindBroken(view), one => one is { State: AddressState.Unreachable, Report.LacksServer: false });

    /// <summary>Checks whether a broken address proves that clients fail, and not only Primacy's login.</summary>
    public static bool ShowOutage(ClusterView view)
    {
        return !FindBroken(view).All(IsWaitingForPrimary);

        bool IsWaitingForPrimary(AddressStatus address) =>
            address.Report is { HasTimedOut: true } or { IsFailureAnswered: true }
            && IsPgpool(view, address)
            && FindPrimaryWithoutLogins(view) is not null;
    }

    /// <summary>
    /// Returns a primary that admits no new connection; null without one. Primacy's login at pgpool needs such a
    /// connection, while pgpool may have cached those of its clients.
    /// </summary>
    public static Member? FindPrimaryWithoutLogins(ClusterView view) =>
        view.Primaries.FirstOrDefault(one => one.State!.AreLoginsFailing);

    /// <summary>Checks whether some address shows if clients can write.</summary>
    public static bool AreWatched(ClusterView view) =>
        Array.Exists(
            AddressStatus.OfAll(view),
            one => one is { Report.HasWorked: true, State: not AddressState.LoginRejected }
        );

    /// <summary>
    /// Checks for an address that has worked before, and has not been tried since the primary appeared.
    /// </summary>
    public static bool AreUnknown(ClusterView view) =>
        Array.Exists(AddressStatus.OfAll(view), one => one is { Report.HasWorked: true, State: AddressState.Unknown });

    /// <summary>Checks that no address has to work again before an outage is over.</summary>
    public static bool HaveRecovered(ClusterView view, DateTimeOffset outageSince)
    {
        return FindBroken(view) is [] && !AreUnknown(view) && !Array.Exists(AddressStatus.OfAll(view), IsInDoubt);

        bool IsInDoubt(AddressStatus address) =>
            address switch
            {
                { MayHang: true } => true,
                // If that began in the outage, it may reject every login, as when pg_hba.conf lacks the proxy.
                { Report.HasWorked: true, State: AddressState.LoginRejected } => outageSince
                    - address.Report.FailingSince
                    < Delays.Settling,
                // One that was configured during the outage may be another name of the broken one.
                { Report: { HasWorked: false, Origin: AddressOrigin.Configured } report } => report.At is null
                    || report.FailingSince > outageSince,
                _ => false,
            };
    }

    /// <summary>Checks for an address that has failed within its last few logins.</summary>
    public static bool HaveFailedLately(ClusterView view) =>
        view.Evidence.Addresses.Any(one =>
            one is { HasWorked: true } and ({ FailingSince: not null } or { IsIntermittent: true })
        );

    /// <summary>
    /// Describes an outage beside a primary that accepts writes, with the first link that is known to be broken.
    /// </summary>
    public static Blockage? Describe(ClusterView view, Member primary) =>
        FindBroken(view) is [_, ..] broken
            ? Describe(view, primary, broken, areWritesSeen: false, isWritten: false)
            : null;

    /// <summary>Describes the broken addresses if the primary has been written to since they began to fail.</summary>
    /// <param name="isWritten">True if that still goes on.</param>
    /// <param name="isBusy">Checks whether a pooler that makes Primacy's statement wait serves its clients.</param>
    public static Blockage DescribeBesideWrites(
        ClusterView view,
        Member primary,
        bool isWritten,
        Func<AddressStatus, bool> isBusy
    )
    {
        var broken = FindBroken(view);
        var fault =
            isWritten && broken.All(one => one.Report.IsQueued && !IsPgpool(view, one) && isBusy(one))
                ? DescribeBusyPooler(broken[0], primary)
                : Describe(view, primary, broken, areWritesSeen: true, isWritten);
        return fault with { FurtherCauses = [.. fault.FurtherCauses, new(CauseCode.WritesContinue, [primary.Id])] };
    }

    static Blockage Describe(
        ClusterView view,
        Member primary,
        AddressStatus[] broken,
        bool areWritesSeen,
        bool isWritten
    )
    {
        var link = ManagerDisagreements.Find(view).FirstOrDefault();
        if (link is null && FindSilentStandbys(view, broken) is [_, ..] silent)
            return DescribeWaitingPgpool(broken[0], primary, silent);
        broken = SelectLasting(view, broken);
        var first = broken[0];
        var (opening, sequel, state) = areWritesSeen
            ? ("New sessions fail at", "They also fail at", "has had writes since, on open sessions or by another way")
            : ("Clients cannot write through", "Neither can they through", "accepts writes");
        // Primacy's role has a pool of its own, and those of the clients may have connections that still work.
        var pools = Array.FindAll(broken, one => isWritten && one.Report.LacksServer && !IsPgpool(view, one));
        string[] findings =
        [
            .. broken
                .Except(pools)
                .Select((one, index) => $"{(index == 0 ? opening : sequel)} {one.Name}: it {one.Sentence}."),
            .. pools.Select(one => $"The pooler at {one.Name} has no server for Primacy's login: it {one.Sentence}."),
        ];
        var advice = (IsPgpool(view, first), isWritten) switch
        {
            _ when link is not null => link.Text,
            (true, false) => RouterUnavailable.Remedy,
            (true, true) => "Read pgpool's log. A restart would end the sessions that still work.",
            _ => $"Check the proxy, pooler, virtual address or DNS name that has to lead to {primary.Id}.",
        };
        return new(primary.Id, $"{string.Join(' ', findings)} {primary.Id} {state}. {advice}", CauseCode.AddressFails)
        {
            FurtherCauses =
            [
                .. first.Report.IsIntermittent ? [new(CauseCode.AddressIntermittent)] : (Cause[])[],
                .. link is null ? [] : (Cause[])[new(CauseCode.Misrouted, [link.Instance ?? primary.Id])],
            ],
        };
    }

    /// <summary>
    /// Returns the address that has failed longest, and those that have failed for more than a moment. One login shows
    /// little: a pooler may have followed a promotion since.
    /// </summary>
    static AddressStatus[] SelectLasting(ClusterView view, AddressStatus[] broken)
    {
        var oldest = broken.MinBy(one => one.Report.FailingSince ?? view.At)!;
        return Array.FindAll(
            broken,
            one =>
                one == oldest
                || view.At - one.Report.FailingSince >= Delays.LoginTimeout
                || (one.Member is { } member && member == oldest.Member)
        );
    }

    /// <summary>Adds the finding about a broken address to the page that covers its alert.</summary>
    public static Verdict AddTo(Verdict page, Verdict fault) =>
        page with
        {
            Summary = $"{page.Summary} {fault.Summary}",
            Causes = [.. page.Causes, .. ListAwaitingCauses(fault.Subjects, fault)],
        };

    /// <summary>Returns the causes of a page that waits for an address to lead to one of some primaries.</summary>
    public static IEnumerable<Cause> ListAwaitingCauses(EquatableArray<InstanceId> primaries, Verdict? fault) =>
        [
            new(CauseCode.AwaitsAddress, primaries),
            .. (fault?.Causes ?? []).Where(one => one.Code is CauseCode.WritesContinue),
        ];

    /// <summary>A configured pgpool may be listed in writeAddresses, too.</summary>
    public static bool IsPgpool(ClusterView view, AddressStatus address) =>
        address.Report.Origin is AddressOrigin.Pgpool
        || view.Evidence.ManagerReports.Any(one => one.IsRouter && one.Source == address.Report.Address);

    /// <summary>PgBouncer closes only idle connections to make room for another role.</summary>
    static Blockage DescribeBusyPooler(AddressStatus pooler, Member primary)
    {
        var text =
            $"The pooler at {pooler.Name} admits Primacy's login, but gives it no connection to a server, while "
            + $"{primary.Id} has had writes. It is probably busy: check how long its clients wait, and leave room for "
            + "Primacy's role in a limit such as max_db_connections.";
        return new(primary.Id, text, CauseCode.AddressFails) { FurtherCauses = [new(CauseCode.PoolerBusy)] };
    }

    /// <summary>Returns the standbys for which the addresses may be waiting, if all are pgpools that hang.</summary>
    static EquatableArray<InstanceId> FindSilentStandbys(ClusterView view, AddressStatus[] broken) =>
        broken.All(one => one.Report.HasTimedOut && IsPgpool(view, one))
            ? [.. view.Unreachable.Where(one => one.Newest?.Failure is ProbeFailure.TimedOut).Select(one => one.Id)]
            : [];

    /// <summary>pgpool connects each new session to all attached servers, and does the same at its start.</summary>
    static Blockage DescribeWaitingPgpool(AddressStatus pgpool, Member primary, EquatableArray<InstanceId> silent)
    {
        var names = HumanReadable.List(silent);
        var text =
            $"New sessions hang at {pgpool.Name}, which may be waiting for {names}: Primacy gets no response from "
            + $"there either. {primary.Id} accepts writes. If pgpool's own host is up, its open sessions may still work: "
            + $"detach {names} with pcp_detach_node, which runs failover_command. Do not restart pgpool before that, "
            + "because its start would hang, too. If new sessions still hang afterwards, restart it without -D.";
        return new(primary.Id, text, CauseCode.AddressFails) { FurtherCauses = [new(CauseCode.LoginsFail, silent)] };
    }

    /// <summary>
    /// Returns a broken address that shows an outage beside a silent primary; null if there is none. An address that
    /// does not respond either may be behind the same cut as the primary. So it counts only if standbys respond, and
    /// have not heard from the primary since.
    /// </summary>
    public static AddressStatus? FindBesideSilentPrimary(ClusterView view)
    {
        if (view.Evidence.Addresses.Count == 0 || view.UnreachablePrimaries is not [{ LastKnown: { } known }])
            return null;
        var isSilentToAll = view.Standbys.Count > 0 && !PrimaryUnreachable.IsHeardAfter(view, known.SeenAt);
        return Array.Find(
            FindBroken(view),
            one =>
                one.Report.At > known.SeenAt
                && (isSilentToAll || one.Report is { Server: not null } or { IsFailureAnswered: true })
        );
    }

    /// <summary>
    /// Returns an address through which clients still commit on an unreachable primary; null if there is none, or if
    /// another one fails. Synchronous commits may hang there, which no login shows.
    /// </summary>
    public static AddressStatus? FindServedBySilentPrimary(ClusterView view) =>
        FindBroken(view) is []
            ? Array.Find(
                AddressStatus.OfAll(view),
                one =>
                    one is { State: AddressState.Works, CutOffPrimary: { } silent, MayHang: false }
                    && one.Report.At - silent.LastKnown!.SeenAt > ProbeGap
            )
            : null;

    /// <summary>
    /// Describes the configured addresses that show nothing about the application. Primacy has found the other ones
    /// itself, and the operator may never have meant it to reach them.
    /// </summary>
    public static IEnumerable<EvidenceItem> FindMisconfigured(ClusterView view) =>
        from one in AddressStatus.OfAll(view)
        where one is { Report.Origin: AddressOrigin.Configured, IsBroken: false }
        where one.State is not (AddressState.Works or AddressState.Unknown)
        select new EvidenceItem(
            null,
            $"Primacy cannot check whether clients can write through {one.Name}: it {one.Sentence}. "
                + "Correct it in 'writeAddresses', or admit Primacy's role there."
        );
}
