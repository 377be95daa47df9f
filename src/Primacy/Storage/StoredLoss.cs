namespace Primacy.Storage;

internal sealed record StoredLoss(
    string Instance,
    string Kept,
    uint? Timeline,
    string? Fork,
    string? Split,
    bool IsQuiet,
    string? Reached,
    bool EndsAbruptly,
    long? Commits,
    bool IsExact,
    IReadOnlyList<string> Holders,
    bool IsReadable,
    IReadOnlyList<StoredLostTable> Tables,
    StoredLossExport? Export,
    string? Failure,
    IReadOnlyList<StoredLossMerge> Merges,
    string? Outcome,
    IReadOnlyList<string>? Databases = null
);

internal sealed record StoredLostTable(string Database, string Name, long Inserted, long Updated, long Deleted);

internal sealed record StoredLossExport(string? Host, string Path, long Commits, IReadOnlyList<string>? Gaps);

internal sealed record StoredLossMerge(string Database, string At, long Carried, long Held, long Exported);
