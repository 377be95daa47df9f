namespace Primacy.Metrics.Collectors;

/// <summary>
/// The built-in collectors in the order in which they run and appear: those that postgres_exporter enables by default,
/// those that it runs without a collector name, and its optional ones.
/// </summary>
internal static class BuiltInCollectors
{
    public static IReadOnlyList<ICollector> All { get; } =
    [
        new DatabaseCollector(),
        new LocksCollector(),
        new ReplicationCollector(),
        new ReplicationSlotCollector(),
        new RolesCollector(),
        new StatBgwriterCollector(),
        new StatDatabaseCollector(),
        new StatProgressVacuumCollector(),
        new StatUserTablesCollector(),
        new StatioUserTablesCollector(),
        new WalCollector(),
        new SettingsCollector(),
        new StaticCollector(),
        new StatActivityCollector(),
        new StatArchiverCollector(),
        new StatDatabaseConflictsCollector(),
        new StatReplicationCollector(),
        new ReplicationSlotsCollector(),
        new BuffercacheSummaryCollector(),
        new DatabaseWraparoundCollector(),
        new LongRunningTransactionsCollector(),
        new PostmasterCollector(),
        new ProcessIdleCollector(),
        new StatActivityAutovacuumCollector(),
        new StatCheckpointerCollector(),
        new StatStatementsCollector(),
        new StatWalReceiverCollector(),
        new StatioUserIndexesCollector(),
        new XlogLocationCollector(),
    ];
}
