using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;

namespace Primacy.Export.Decoding;

/// <summary>The definitions of a database on a side of which only the WAL is left.</summary>
/// <param name="Database">The relations of that side, once for each file that is known.</param>
/// <param name="Changed">The definitions that it has changed; null if the WAL does not show them all.</param>
/// <param name="Replaced">The kept primary's relations whose rows may be in an unknown file on that side.</param>
internal sealed record RecordedCatalog(
    CatalogDatabase Database,
    BranchCatalog? Changed,
    HashSet<CatalogRelation> Replaced,
    ValuePrinter Values,
    KeptColumns Columns
)
{
    /// <param name="kept">The recorded WAL, with a session on the kept primary and all of its relations.</param>
    public static async Task<RecordedCatalog> ReadAsync(
        ExportedSide kept,
        BranchSurvey survey,
        ValuePrinter values,
        KeptColumns columns,
        CancellationToken cancellation
    )
    {
        // Both sides give the same numbers to different new files.
        var old = kept.Database with
        {
            Relations = [.. kept.Database.Relations.Where(one => !survey.Created.Contains(one.File))],
        };
        var fork = new ForkCatalog(kept with { Database = old }, survey.PresumedNewest, columns);
        if (await fork.FollowAsync(values, cancellation) is { } changed)
        {
            var database = changed.Extend(old);
            var replaced = FindReplaced(kept, old, database);
            replaced.RemoveWhere(one => changed.Tables.GetValueOrDefault(one.Oid) is { HasLeftFile: true });
            if (!replaced.Any(CatalogHistoryReader.IsRead))
                return new(database, changed, replaced, values, columns);
        }
        return new(old, null, FindReplaced(kept, old, old), values, columns);
    }

    /// <summary>A changed file that is not known may belong to any relation that has left its first file.</summary>
    static HashSet<CatalogRelation> FindReplaced(ExportedSide kept, CatalogDatabase old, CatalogDatabase known)
    {
        var changes = kept.Wal.Changes;
        var changed = changes
            .Files.Values.Where(file =>
                file is { IsCreated: false, Rows.IsEmpty: false } && file.Id.Database == old.Oid
            )
            .Select(file => file.Id)
            .ToHashSet();
        var hasUnknownFiles = changed.Except(known.Relations.Select(relation => relation.File)).Any();
        return
        [
            .. old.Relations.Where(relation => changes.RemovalOf(relation.File) is not null),
            .. kept.Database.Relations.Where(relation =>
                hasUnknownFiles && relation.File.Number != relation.Oid && !changed.Contains(relation.File)
            ),
        ];
    }
}
