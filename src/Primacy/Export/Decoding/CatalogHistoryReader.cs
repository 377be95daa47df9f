using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;
using Primacy.Wal;

namespace Primacy.Export.Decoding;

/// <summary>Reads the versions of the changed rows of catalogs from a side's WAL.</summary>
internal static class CatalogHistoryReader
{
    /// <summary>Each version takes some kilobytes, and each TRUNCATE of a table writes several.</summary>
    const int VersionsMax = 30_000;

    /// <summary>The time to follow a table grows with the square of the number of its files.</summary>
    const int VersionsPerRowMax = 500;

    /// <summary>Returns null if a catalog was rewritten or changed too often, or if the WAL lacks a version.</summary>
    public static async Task<CatalogHistory?> ReadAsync(ExportedSide side, CancellationToken cancellation)
    {
        var catalogs = side.Database.Relations.Where(IsRead).ToList();
        if (
            !catalogs.Exists(one => one.Oid == CatalogFiles.Relations)
            || !catalogs.TrueForAll(one => IsLogged(side, one))
        )
            return null;
        var changed = catalogs.SelectMany(catalog => ListRows(side, catalog)).ToList();
        var counts = changed.ConvertAll(row => row.Versions.Count);
        if (counts.Sum() > VersionsMax || counts.Exists(count => count > VersionsPerRowMax))
            return null;
        var columns = await UnappliedReader.ReadColumnsAsync(side, changed.Select(row => row.Catalog), cancellation);
        var wanted = changed.SelectMany(row => row.Versions).Select(version => version.Place).ToHashSet();
        var found = new Dictionary<RowVersion, StoredCatalogRow?>();
        await ForkValues.ReplayAsync(
            side,
            [.. wanted],
            (version, row) => found[version] = StoredCatalogRow.Split(row.Bytes, columns[version.File]),
            cancellation
        );
        return wanted.All(version => found.GetValueOrDefault(version) is not null)
            ? new(
                changed.ToLookup(
                    row => row.Catalog.Name,
                    row => new CatalogRowHistory(row.Versions.ConvertAll(Read), row.DeletedBy)
                )
            )
            : null;

        CatalogVersion Read(WrittenVersion version) =>
            new(
                found[version.Place]!,
                version.Transaction,
                version.Transaction == CatalogVersion.AtFork ? default : version.Place.At
            );
    }

    public static bool IsRead(CatalogRelation relation) =>
        relation.Schema == "pg_catalog" && CatalogHistory.Includes(relation.Name);

    /// <summary>Checks that a catalog has stayed in one file, which the log has recognised.</summary>
    static bool IsLogged(ExportedSide side, CatalogRelation catalog) =>
        side.Wal.Changes.RemovalOf(catalog.File) is null
        && side.Wal.Changes.Files.GetValueOrDefault(catalog.File) is not { IsCreated: true }
        && (
            !side.Log.Files.TryGetValue(catalog.File, out var rows)
            || (rows.Incomplete is [] && side.Log.InitialNumberOf(catalog.File) == catalog.Oid)
        );

    static IEnumerable<ChangedEntry> ListRows(ExportedSide side, CatalogRelation catalog)
    {
        if (!side.Log.Files.TryGetValue(catalog.File, out var file))
            yield break;
        foreach (var (origin, row) in file.Deleted)
            yield return new(catalog, [.. ListEarlier(row, file.Revisions?.OfDeleted(origin))], row.Transaction);
        foreach (var (at, row) in file.Present)
        {
            var last = new WrittenVersion(new(catalog.File, at, row.Last), row.Transaction);
            yield return new(catalog, [.. ListEarlier(row, file.Revisions?.OfPresent(at)), last], null);
        }

        IEnumerable<WrittenVersion> ListEarlier(RowHistory row, IEnumerable<ReplacedVersion>? replaced)
        {
            if (row.Origin != default)
                yield return new(new(catalog.File, row.Origin, row.First), CatalogVersion.AtFork);
            foreach (var version in replaced ?? [])
                yield return new(new(catalog.File, version.At, version.Written), version.Writer);
        }
    }

    sealed record WrittenVersion(RowVersion Place, int Transaction);

    sealed record ChangedEntry(CatalogRelation Catalog, List<WrittenVersion> Versions, int? DeletedBy);
}
