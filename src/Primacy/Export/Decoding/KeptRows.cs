using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;
using Primacy.Postgres;

namespace Primacy.Export.Decoding;

/// <summary>
/// Reads rows of the fork from the kept primary, for WAL that lacks the images of their pages. A version of a row never
/// moves within its file, so it is that of the fork if it was written before the fork.
/// </summary>
/// <param name="newest">A transaction that wrote before the fork. The kept primary's own ones are all newer.</param>
internal sealed class KeptRows(uint newest, ForkValues values)
{
    readonly Dictionary<(Wal.RelationFile, RowPosition), string?[]> _texts = [];

    /// <summary>Returns the first columns of a row of the last reading; null if it was not found.</summary>
    public ForkRow? Find(ExportedTable table, RowPosition origin, int columns) =>
        _texts.TryGetValue((table.File, origin), out var row) ? new(row[..columns]) : null;

    /// <summary>Reads rows as text, and supplies their stored form where it is certain. Returns the latter.</summary>
    public async Task<List<(ExportedTable, RowPosition)>> ReadAsync(
        IEnumerable<(ExportedTable Table, RowPosition Origin)> rows
    )
    {
        _texts.Clear();
        List<(ExportedTable, RowPosition)> supplied = [];
        foreach (var origins in rows.GroupBy(row => row.Table, row => row.Origin))
        {
            if (origins.Key is not { Rows: { IsOnServer: true } source, Changes.Relation.ForeignFunction: null } table)
                continue;
            await DatabaseSession.TryReadTableAsync(
                table.Side.Session,
                null,
                async () =>
                {
                    foreach (var some in origins.Chunk(KeyComparer.RowsPerQuery))
                    {
                        var certain = await ReadTextsAsync(table, source, some);
                        await foreach (var (origin, bytes) in EncodeAsync(source, certain))
                        {
                            values.Supply(table, origin, bytes);
                            supplied.Add((table, origin));
                        }
                    }
                }
            );
        }
        return supplied;
    }

    /// <summary>No query shows whether a row stores a dropped or generated column, or a default added later.</summary>
    static bool HasKnownLayout(RowSource source, string?[] row) =>
        source.Columns.Count == source.Storage.Count
        && !source.Columns.Any(column => column.IsGenerated)
        && source.Storage.Zip(row).All(pair => pair.First.Missing is null || pair.First.Missing != pair.Second);

    static async IAsyncEnumerable<(RowPosition, byte[])> EncodeAsync(RowSource source, RowPosition[] positions)
    {
        if (positions is [])
            yield break;
        var expressions = source.Columns.Select(column =>
            $"encode({Send(column, source.Storage[column.Stored].Type)}, 'hex'), "
            + $"coalesce(pg_column_size({SqlText.QuoteIdentifier(column.Name)}), 0)"
        );
        await foreach (var row in source.QueryAsync(expressions, positions))
        {
            var sent = source.Storage.Select(
                (column, i) =>
                    new SentValue(
                        column.Type,
                        row.Text(1 + 2 * i) is { } hex ? Convert.FromHexString(hex) : null,
                        row.GetInt32(2 + 2 * i)
                    )
            );
            if (RowEncoder.Encode([.. sent]) is { } bytes)
                yield return (RowPosition.Parse(row.Bytes(0)), bytes);
        }
    }

    /// <summary>Returns the expression for <see cref="SentValue.Sent"/>.</summary>
    static string Send(RowColumn column, StoredType type)
    {
        var value = SqlText.QuoteIdentifier(column.Name);
        return type.Output switch
        {
            "textout" or "varcharout" or "bpcharout" or "json_out" =>
                $"convert_to(concat({value}), getdatabaseencoding())",
            "enum_out" => $"(SELECT oidsend(\"#oid\") FROM pg_enum AS e (\"#oid\", \"#type\", \"#order\", \"#label\") "
                + $"WHERE \"#type\" = {column.Type} AND \"#label\" = concat({value}))",
            "byteaout"
            or "uuid_out"
            or "cash_out"
            or "date_out"
            or "time_out"
            or "timestamp_out"
            or "timestamptz_out" => SendFunction(),
            _ => type.IsNumberOrBoolean ? SendFunction() : "NULL",
        };

        string SendFunction() => $"{type.Output[..^"out".Length]}send({value})";
    }

    /// <summary>Returns the positions of the rows whose layout is known.</summary>
    async Task<RowPosition[]> ReadTextsAsync(ExportedTable table, RowSource source, RowPosition[] positions)
    {
        if (values.NeededBytes > values.BytesMax)
            return [];
        var writers = await source.ReadWritersAsync(positions);
        var unchanged = writers.Where(row => (int)(row.Value - newest) <= 0).Select(row => row.Key);
        var (rows, _) = await source.ReadAsync([.. unchanged], values.BytesMax / sizeof(char));
        List<RowPosition> certain = [];
        foreach (var (origin, row) in rows)
        {
            const int BytesPerValue = 32;
            var bytes = row.Sum(value => BytesPerValue + sizeof(char) * (value?.Length ?? 0L));
            if (source.IsTooLarge(origin) || !values.TryReserve(bytes))
                continue;
            _texts[(table.File, origin)] = row;
            if (bytes < RowSource.RowBytesMax && HasKnownLayout(source, row))
                certain.Add(origin);
        }
        return [.. certain];
    }
}
