using System.Diagnostics;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Muting;
using Primacy.Topology;
using Riok.Mapperly.Abstractions;

namespace Primacy.Storage;

/// <summary>
/// Converts between the records of the core and their stored forms, which are separate so that every change of the
/// format is deliberate. Mapperly generates the partial methods and those for nested records, by the names of
/// properties. A property that is neither stored nor ignored does not compile. See https://mapperly.riok.app/docs/.
/// </summary>
[Mapper(RequiredMappingStrategy = RequiredMappingStrategy.Target, ThrowOnMappingNullMismatch = false)]
[UseStaticMapper(typeof(StoredTime))]
[UseStaticMapper(typeof(StoredNumber))]
internal static partial class StoredMapper
{
    public static partial StoredIncident ToStored(this Incident incident);

    public static partial Incident ToIncident(this StoredIncident stored);

    public static partial StoredVerdict ToStored(this Verdict verdict);

    [MapPropertyFromSource(nameof(Verdict.Situation), Use = nameof(SituationOf))]
    [MapPropertyFromSource(nameof(Verdict.Causes), Use = nameof(CausesOf))]
    [MapPropertyFromSource(nameof(Verdict.Summary), Use = nameof(SummaryOf))]
    [MapperIgnoreTarget(nameof(Verdict.LazyEvidence))]
    public static partial Verdict ToVerdict(this StoredVerdict stored);

    [MapNestedProperties(nameof(Loss.Branch))]
    [MapNestedProperties(nameof(Loss.Count))]
    [MapNestedProperties(nameof(Loss.Copies))]
    [MapperIgnoreTarget(nameof(StoredLoss.OnlyExport))]
    [MapperIgnoreTarget(nameof(StoredLoss.Estimate))]
    [MapperIgnoreTarget(nameof(StoredLoss.WithoutClientsTo))]
    public static partial StoredLoss ToStored(this Loss loss);

    [MapPropertyFromSource(nameof(Loss.Outcome), Use = nameof(OutcomeOf))]
    [MapPropertyFromSource(nameof(Loss.Branch))]
    [MapPropertyFromSource(nameof(Loss.Readings), Use = nameof(ReadingsOf))]
    [MapPropertyFromSource(nameof(Loss.Copies))]
    [MapperIgnoreTarget(nameof(Loss.IsKeptReplaced))]
    [MapperIgnoreTarget(nameof(Loss.IsInUse))]
    public static partial Loss ToLoss(this StoredLoss stored);

    public static partial StoredBranchTracker ToStored(this BranchTracker tracker);

    public static BranchTracker ToTracker(this StoredBranchTracker stored) =>
        new()
        {
            Branches = [.. stored.Branches.Select(ToBranch)],
            FirstTimeline = stored.FirstTimeline is { } first ? new(first) : null,
            Histories = [.. stored.Histories.Select(Lineage.Parse)],
        };

    public static partial StoredMutes ToStored(this Mutes mutes);

    public static partial Silence ToSilence(StoredSilence stored);

    public static partial Acknowledgement ToAcknowledgement(StoredAcknowledgement stored);

    public static partial MaintenanceWindow ToWindow(StoredMaintenanceWindow stored);

    public static partial IReadOnlyList<StoredMatcher> ToStored(this EquatableArray<Matcher> matchers);

    public static partial EquatableArray<Matcher> ToMatchers(this IReadOnlyList<StoredMatcher> stored);

    public static StoredClusterView ToStored(this ClusterView view) =>
        new()
        {
            System = view.System?.ToString(),
            Members = [.. view.Members.Select(ToStored)],
            Evidence =
                view.Evidence with { CollectedSince = null } == SupplementaryEvidence.None
                    ? null
                    : ToStored(view.Evidence),
            DivergedMembers = NullIfEmpty(view.DivergedMembers, ToStored),
            Aliases = NullIfEmpty(view.Aliases, ToStored),
            InPods = view.InPods,
        };

    public static ClusterView ToView(this StoredClusterView stored, string cluster, DateTimeOffset at) =>
        new(
            cluster,
            at,
            stored.System is { } system ? ToSystem(system) : null,
            [.. stored.Members.Select(ToMember)],
            stored.Evidence is { } evidence ? ToEvidence(evidence) : SupplementaryEvidence.None,
            [.. (stored.DivergedMembers ?? []).Select(ToDivergedMember)]
        )
        {
            Aliases = [.. (stored.Aliases ?? []).Select(ToAlias)],
            InPods = stored.InPods,
        };

    public static PrimaryRecommendation ToRecommendation(this StoredPrimaryRecommendation stored) =>
        stored.Keep is { } keep
            ? new PrimaryRecommendation.Keep(new(keep), stored.Reason) { Basis = stored.Basis, IsHeld = stored.IsHeld }
            : new PrimaryRecommendation.Undecidable(stored.Reason, stored.Leaning is { } name ? new(name) : null)
            {
                Basis = stored.Basis,
                InUse = stored.InUse is { } used ? new(used) : null,
            };

    static StoredPrimaryRecommendation ToStored(PrimaryRecommendation recommendation) =>
        recommendation switch
        {
            PrimaryRecommendation.Keep keep => new(keep.Instance.Name, keep.Reason, null, keep.Basis, keep.IsHeld),
            PrimaryRecommendation.Undecidable open => new(
                null,
                open.Reason,
                open.TentativeChoice?.Name,
                open.Basis,
                InUse: open.InUse?.Name
            ),
            _ => throw new UnreachableException(),
        };

    [MapProperty(nameof(Acknowledgement.Incident), nameof(Acknowledgement.Incident), Use = nameof(WithoutEvidence))]
    private static partial StoredAcknowledgement ToStored(Acknowledgement acknowledgement);

    [MapProperty(nameof(side.IsFenced), nameof(side.IsFenced), Use = nameof(NullIfFalse))]
    private static partial StoredSplitSide ToStored(SplitSide side);

    [MapProperty(nameof(counts.LongestPause), nameof(counts.LongestPause), Use = nameof(NullIfZero))]
    private static partial StoredTransactionCounts ToStored(TransactionCounts counts);

    [MapperIgnoreTarget(nameof(TransactionCounts.Newest))]
    private static partial TransactionCounts ToCounts(StoredTransactionCounts stored);

    [MapperIgnoreTarget(nameof(ConnectionUsage.WaitingTransactions))]
    [MapperIgnoreTarget(nameof(ConnectionUsage.EndedWaits))]
    [MapperIgnoreTarget(nameof(ConnectionUsage.Rollbacks))]
    [MapperIgnoreTarget(nameof(ConnectionUsage.GuardRefusals))]
    [MapperIgnoreTarget(nameof(ConnectionUsage.Guard))]
    [MapperIgnoreTarget(nameof(ConnectionUsage.ActiveHosts))]
    private static partial ConnectionUsage ToUsage(StoredConnectionUsage stored);

    [MapNestedProperties(nameof(Member.Instance))]
    [MapProperty(nameof(Member.Id), nameof(StoredMember.Name))]
    private static partial StoredMember ToStored(Member member);

    static Member ToMember(StoredMember stored)
    {
        var id = new InstanceId(stored.Name);
        return new(
            new Instance(id, stored.Host, stored.Port),
            stored.Newest is { } newest ? new Observation(id, newest.At, newest.Took, ToOutcome(newest)) : null,
            stored.LastKnown is { } lastKnown ? ToState(lastKnown, id) : null
        );
    }

    [MapProperty(nameof(Observation.Outcome), nameof(StoredObservation.Detail), Use = nameof(DetailOf))]
    private static partial StoredObservation ToStored(Observation observation);

    static ProbeOutcome ToOutcome(StoredObservation stored) =>
        stored switch
        {
            { State: { } state } => new ProbeOutcome.Answered(ToState(state)),
            { Failure: { } failure } => new ProbeOutcome.Failed(failure, stored.Detail ?? ""),
            _ => throw new FormatException("an observation has neither a state nor a failure"),
        };

    [MapProperty(nameof(state.ClusterName), nameof(state.ClusterName), Use = nameof(NullIfBlank))]
    [MapProperty(
        nameof(state.SynchronousStandbyNames),
        nameof(state.SynchronousStandbyNames),
        Use = nameof(NullIfBlank)
    )]
    private static partial StoredServerState ToStored(ServerState state);

    [MapperIgnoreTarget(nameof(ServerState.Sessions))]
    [MapperIgnoreTarget(nameof(ServerState.Setup))]
    [MapperIgnoreTarget(nameof(ServerState.IsFenceChosen))]
    [MapperIgnoreTarget(nameof(ServerState.ReceiverProcess))]
    [MapperIgnoreTarget(nameof(ServerState.EndedTransactions))]
    private static partial ServerState ToState(StoredServerState stored);

    [MapPropertyFromSource(nameof(LastKnownState.Awaits), Use = nameof(ToAwaited))]
    [MapperIgnoreTarget(nameof(LastKnownState.SameServerAs))]
    private static partial LastKnownState ToState(StoredLastKnownState stored, InstanceId instance);

    private static partial StoredSupplementaryEvidence ToStored(SupplementaryEvidence evidence);

    [MapperIgnoreTarget(nameof(SupplementaryEvidence.CollectedSince))]
    private static partial SupplementaryEvidence ToEvidence(StoredSupplementaryEvidence stored);

    [MapProperty(nameof(report.SilentMembers), nameof(report.SilentMembers), Use = nameof(NullIfNone))]
    private static partial StoredManagerReport ToStored(ManagerReport report);

    [MapperIgnoreTarget(nameof(ManagerReport.Rules))]
    [MapperIgnoreTarget(nameof(ManagerReport.IsStopped))]
    [MapperIgnoreTarget(nameof(ManagerReport.IsLock))]
    [MapperIgnoreTarget(nameof(ManagerReport.RebuildCommand))]
    [MapperIgnoreTarget(nameof(ManagerReport.MissesBackend))]
    [MapperIgnoreTarget(nameof(ManagerReport.IsStuck))]
    [MapperIgnoreTarget(nameof(ManagerReport.AcceptsNoClients))]
    [MapperIgnoreTarget(nameof(ManagerReport.RefusesSessions))]
    [MapperIgnoreTarget(nameof(ManagerReport.HasNeverAnswered))]
    [MapperIgnoreTarget(nameof(ManagerReport.Promotion))]
    private static partial ManagerReport ToReport(StoredManagerReport stored);

    [MapperIgnoreTarget(nameof(ReportedMember.Priority))]
    [MapperIgnoreTarget(nameof(ReportedMember.IsSynchronous))]
    [MapperIgnoreTarget(nameof(ReportedMember.IsUnbalanced))]
    [MapperIgnoreTarget(nameof(ReportedMember.HasFailedToStart))]
    [MapperIgnoreTarget(nameof(ReportedMember.Login))]
    [MapperIgnoreTarget(nameof(ReportedMember.AttachCommand))]
    [MapperIgnoreTarget(nameof(ReportedMember.Upstream))]
    private static partial ReportedMember ToMember(StoredReportedMember stored);

    private static partial StoredDivergedMember ToStored(DivergedMember diverged);

    [MapperIgnoreTarget(nameof(DivergedMember.UnlistedReceiver))]
    private static partial DivergedMember ToDivergedMember(StoredDivergedMember stored);

    private static partial StoredAlias ToStored(ServerAlias alias);

    private static partial ServerAlias ToAlias(StoredAlias stored);

    private static partial StoredAddressReport ToStored(AddressReport report);

    [MapperIgnoreTarget(nameof(AddressReport.Successes))]
    [MapperIgnoreTarget(nameof(AddressReport.LastPrimary))]
    [MapperIgnoreTarget(nameof(AddressReport.LastPrimaryLogins))]
    [MapperIgnoreTarget(nameof(AddressReport.FormerPrimary))]
    [MapperIgnoreTarget(nameof(AddressReport.IsAlternating))]
    [MapperIgnoreTarget(nameof(AddressReport.HasTimedOut))]
    [MapperIgnoreTarget(nameof(AddressReport.IsQueued))]
    [MapperIgnoreTarget(nameof(AddressReport.LacksServer))]
    private static partial AddressReport ToAddress(StoredAddressReport stored);

    [MapperIgnoreTarget(nameof(ReachedServer.ClientHost))]
    private static partial ReachedServer ToServer(StoredReachedServer stored);

    static IReadOnlyList<StoredAddressReport>? ToStored(EquatableArray<AddressReport> reports) =>
        NullIfEmpty(reports, ToStored);

    private static partial StoredCause ToStored(Cause cause);

    private static partial Cause ToCause(StoredCause stored);

    static IReadOnlyList<StoredCause>? ToStored(EquatableArray<Cause> causes) => NullIfEmpty(causes, ToStored);

    [UserMapping(Default = false)]
    static EquatableArray<Cause> CausesOf(StoredVerdict stored) =>
        [.. (stored.Causes ?? FormerCauses.Of(stored)).Select(ToCause)];

    /// <summary>The first sentence of a summary is its finding. Version 0.8 had this advice in it.</summary>
    [UserMapping(Default = false)]
    static string SummaryOf(StoredVerdict stored) =>
        stored.Summary.Replace(": check its free space.", ". Check its free space.", StringComparison.Ordinal);

    private static partial StoredStandby ToStored(StandbyLink link);

    static IReadOnlyList<StoredStandby>? ToStored(EquatableArray<StandbyLink> links) => NullIfEmpty(links, ToStored);

    static IReadOnlyList<StoredMissingPrivilege>? ToStored(EquatableArray<MissingPrivilege> missing) =>
        NullIfEmpty(missing, one => new StoredMissingPrivilege(one.Description, one.Grant));

    static IReadOnlyList<string>? ToStored(EquatableArray<string> texts) => NullIfEmpty(texts, text => text);

    [MapperIgnoreTarget(nameof(LiveBranch.IsWatched))]
    [MapperIgnoreTarget(nameof(LiveBranch.WasSeenToStop))]
    [MapperIgnoreTarget(nameof(LiveBranch.HadNoClient))]
    [MapperIgnoreTarget(nameof(LiveBranch.Synchronous))]
    [MapperIgnoreTarget(nameof(LiveBranch.Split))]
    [MapperIgnoreTarget(nameof(LiveBranch.Followers))]
    [MapperIgnoreTarget(nameof(LiveBranch.WentBackAt))]
    [MapperIgnoreTarget(nameof(LiveBranch.BeforeRestart))]
    private static partial LiveBranch ToBranch(StoredLiveBranch stored);

    [MapPropertyFromSource(nameof(LossCopies.Exports), Use = nameof(ExportsOf))]
    [MapperIgnoreTarget(nameof(LossCopies.ReadingSince))]
    [MapperIgnoreTarget(nameof(LossCopies.CountableSince))]
    [MapperIgnoreTarget(nameof(LossCopies.MayHaveHiddenCopy))]
    private static partial LossCopies ToCopies(StoredLoss stored);

    [MapperIgnoreTarget(nameof(LossExport.Oversized))]
    private static partial LossExport ToExport(StoredLossExport stored);

    [MapProperty(nameof(LossReading.Tables), nameof(StoredLossReading.Tables), Use = nameof(NullIfNoTable))]
    private static partial StoredLossReading ToStored(LossReading reading);

    [MapPropertyFromSource(nameof(LossReading.Tables), Use = nameof(TablesOf))]
    private static partial LossReading ToReading(StoredLossReading stored);

    private static partial StoredLostTable ToStored(LostTable table);

    private static partial LostTable ToTable(StoredLostTable stored);

    static IReadOnlyList<StoredLossReading>? ToStored(EquatableArray<LossReading> readings) =>
        NullIfEmpty(readings, ToStored);

    [UserMapping(Default = false)]
    static IReadOnlyList<StoredLostTable>? NullIfNoTable(EquatableArray<LostTable> tables) =>
        NullIfEmpty(tables, ToStored);

    [UserMapping(Default = false)]
    static EquatableArray<LostTable> TablesOf(StoredLossReading stored) => [.. (stored.Tables ?? []).Select(ToTable)];

    [UserMapping(Default = false)]
    static EquatableArray<LossReading> ReadingsOf(StoredLoss stored) =>
        [.. (stored.Readings ?? FormerReadings.Of(stored)).Select(ToReading)];

    static LossOutcome? OutcomeOf(StoredLoss stored) =>
        stored.OutcomeText is { } text ? new(stored.OutcomeKind ?? LossEnding.Accepted, text) : null;

    static EquatableArray<LossExport> ExportsOf(StoredLoss stored) =>
        stored.OnlyExport is { } only ? [ToExport(only)] : [.. (stored.Exports ?? []).Select(ToExport)];

    static Lsn ToLsn(string text) => Lsn.Parse(text);

    static SystemIdentifier ToSystem(string text) => new(StoredNumber.Read(text));

    static uint ToStored(TimelineId timeline) => timeline.Value;

    static long ToStored(TimeSpan duration) => duration.Ticks;

    static string ToStored(VerdictCode code) => code.Slug;

    static VerdictCode ToCode(string slug) =>
        VerdictCodes.FromSlug(slug) ?? throw new FormatException($"'{slug}' is not a verdict");

    static string ToStored(SubKind kind) => kind.Slug;

    static SubKind ToSubKind(string slug) =>
        SubKinds.FromSlug(slug) ?? throw new FormatException($"'{slug}' is not a kind of verdict");

    static string? SituationOf(StoredVerdict stored) => stored.FindSituation();

    static string? DetailOf(ProbeOutcome outcome) => (outcome as ProbeOutcome.Failed)?.Detail;

    static AwaitedWal? ToAwaited(StoredLastKnownState stored) =>
        stored is { AwaitsAfter: { } after, AwaitsSince: { } since } ? new(Lsn.Parse(after), since) : null;

    [UserMapping(Default = false)]
    static StoredIncident WithoutEvidence(Incident incident) =>
        ToStored(incident with { Verdict = incident.Verdict with { Evidence = [] } });

    [UserMapping(Default = false)]
    static string? NullIfBlank(string text) => text.Length == 0 ? null : text;

    [UserMapping(Default = false)]
    static IReadOnlyList<string>? NullIfNone(EquatableArray<InstanceId> names) => NullIfEmpty(names, one => one.Name);

    [UserMapping(Default = false)]
    static bool? NullIfFalse(bool value) => value ? true : null;

    [UserMapping(Default = false)]
    static TimeSpan? NullIfZero(TimeSpan duration) => duration == TimeSpan.Zero ? null : duration;

    static IReadOnlyList<TStored>? NullIfEmpty<T, TStored>(EquatableArray<T> items, Func<T, TStored> convert)
        where T : IEquatable<T> => items.Count == 0 ? null : [.. items.Select(convert)];
}
