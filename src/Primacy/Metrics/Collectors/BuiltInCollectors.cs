namespace Primacy.Metrics.Collectors;

/// <summary>The built-in collectors in the order in which they run and appear.</summary>
internal static class BuiltInCollectors
{
    /// <summary>The collectors that postgres_exporter enables by default, or runs without a collector name.</summary>
    public static IReadOnlyList<ICollector> Default { get; } =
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
    ];

    public static IReadOnlyList<ICollector> All { get; } =
    [
        .. Default,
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
