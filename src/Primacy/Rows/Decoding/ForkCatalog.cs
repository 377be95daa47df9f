using Primacy.Rows.Reading;

namespace Primacy.Rows.Decoding;

/// <summary>The part of a server's catalog that is also valid for the lost side.</summary>
/// <param name="newest">
/// A transaction that wrote before the fork; those of the kept primary are newer. Null on the lost side itself.
/// </param>
internal sealed class ForkCatalog(DatabaseSession session, uint? newest)
{
    /// <summary>
    /// Returns the number of columns that a table certainly had at the fork, including dropped ones. A new column
    /// changes the row in pg_class, and gets the highest number. Defaults and indexes depend on their columns.
    /// </summary>
    public ValueTask<int> CountColumnsAsync(uint table) =>
        session
            .ReadAsync(
                $"""
                SELECT greatest(0,
                    (SELECT relnatts FROM pg_class AS c WHERE oid = {table} AND {IsOld("c")}),
                    (SELECT max(attnum) FROM pg_attribute AS a WHERE attrelid = {table} AND {IsOld("a")}),
                    (SELECT max(refobjsubid) FROM pg_depend AS d
                      WHERE refclassid = 'pg_class'::regclass AND refobjid = {table} AND {IsOld("d")}))
                """
            )
            .Select(row => row.GetInt32(0))
            .SingleAsync();

    string IsOld(string row) =>
        newest is null ? "true" : $"age({row}.xmin) NOT BETWEEN 0 AND age('{newest}'::xid) - 1";
}
