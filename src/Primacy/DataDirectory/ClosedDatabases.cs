using System.Buffers.Binary;
using System.Globalization;
using Primacy.Postgres;

namespace Primacy.DataDirectory;

/// <summary>
/// The databases that a fence has closed, even for superusers. A standby cannot alter them, and the fence has to stay,
/// so a <see cref="PrivateServer"/> gets a copy of pg_database in which they are open. See
/// https://www.postgresql.org/docs/current/storage-page-layout.html.
/// </summary>
/// <param name="file">The file of pg_database, relative to the data directory.</param>
/// <param name="column">The offset of datallowconn in a row.</param>
internal sealed class ClosedDatabases(string file, int column, (int Block, int Item)[] rows)
{
    /// <summary>The columns before datallowconn have fixed lengths, and need no padding.</summary>
    const string Sql = """
        SELECT pg_relation_filepath(d.tableoid),
               (SELECT sum(earlier.attlen) FROM pg_attribute AS earlier JOIN pg_attribute AS a USING (attrelid)
                 WHERE attrelid = d.tableoid AND a.attname = 'datallowconn'
                   AND earlier.attnum BETWEEN 1 AND a.attnum - 1)::text,
               (ctid::text::point)[0]::text, (ctid::text::point)[1]::text
          FROM pg_database AS d WHERE NOT datallowconn AND datname <> 'template0'
        """;

    const int PageHeaderBytes = 24;
    const int ItemBytes = 4;
    const int ItemOffsetMask = 0x7FFF;
    const int RowHeaderLengthOffset = 22;

    /// <summary>Returns null if all databases are open.</summary>
    public static async Task<ClosedDatabases?> FindAsync(
        ConnectionSettings server,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        await using var connection = await PostgresConnection.OpenAsync(server, timeout, cancellation);
        var found = (await connection.QueryAsync(Sql)).Rows;
        return found is [[{ } path, var offset, ..], ..]
            ? new(path, Number(offset), [.. found.Select(row => (Number(row[2]), Number(row[3])))])
            : null;

        static int Number(string? text) => int.Parse(text ?? "", CultureInfo.InvariantCulture);
    }

    /// <summary>Replaces the link to pg_database by a copy in which they are open. Its checksums are wrong.</summary>
    /// <param name="links">A directory of <see cref="LinkedDirectory.CreateReadOnly"/>.</param>
    public void Open(string links, int blockBytes)
    {
        var path = Path.Combine(links, file);
        var content = File.ReadAllBytes(path);
        foreach (var (block, item) in rows)
        {
            var page = content.AsSpan(block * blockBytes, blockBytes);
            var pointer = BinaryPrimitives.ReadInt32LittleEndian(page[(PageHeaderBytes + (item - 1) * ItemBytes)..]);
            var row = page[(pointer & ItemOffsetMask)..];
            row[row[RowHeaderLengthOffset] + column] = 1;
        }
        File.Delete(path);
        File.WriteAllBytes(path, content);
    }
}
