namespace Primacy.Wal;

/// <summary>The WAL record with which a merge or an undo marks its transaction: the lock of a row in pg_am.</summary>
/// <remarks>
/// Only a superuser may lock a row of a system catalog, and no command of PostgreSQL locks one in pg_am. So an ordinary
/// role cannot hide its work with this mark, as it could with a logical message or a table of a certain name.
/// </remarks>
internal static class MergeMark
{
    public const string Sql = "SELECT FROM pg_catalog.pg_am WHERE amname = 'heap' FOR KEY SHARE";

    public static bool IsIn(in WalRecord record) =>
        ClientChanges.IsRowLock(record) && WalRecordContent.Of(record).Relation is CatalogFiles.AccessMethods;
}
