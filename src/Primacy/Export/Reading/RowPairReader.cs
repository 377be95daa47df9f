using Primacy.Export.RowComparison;

namespace Primacy.Export.Reading;

/// <summary>Reads a row of each side for a list of items, in batches whose size in memory is limited.</summary>
/// <param name="one">The table on the first side; null if that side does not have it.</param>
/// <param name="locate">Returns the positions of an item's rows; null for none.</param>
internal sealed class RowPairReader<T>(
    RowSource? one,
    RowSource? other,
    Func<T, (RowPosition? One, RowPosition? Other)> locate
)
{
    const int RowsPerQuery = 2_000;
    const int BatchLengthMax = 4 << 20;

    /// <summary>Returns the items in their order, with null for rows that do not exist.</summary>
    /// <remarks>The next batch is read meanwhile, so the caller must not use the sessions.</remarks>
    public async IAsyncEnumerable<(T Item, string?[]? One, string?[]? Other)> ReadAsync(IEnumerable<T> items)
    {
        await using var batches = ReadBatchesAsync(items, RowsPerQuery).GetAsyncEnumerator();
        var next = batches.MoveNextAsync().AsTask();
        try
        {
            while (await next)
            {
                var batch = batches.Current;
                next = Task.Run(() => batches.MoveNextAsync().AsTask());
                foreach (var pair in batch)
                    yield return pair;
            }
        }
        finally
        {
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    async IAsyncEnumerable<(T, string?[]?, string?[]?)[]> ReadBatchesAsync(IEnumerable<T> items, int count)
    {
        foreach (var some in items.Chunk(count))
        {
            var positions = Array.ConvertAll(some, item => locate(item));
            var (ones, areAllOnes) = await ReadAsync(one, positions.Select(pair => pair.One));
            var (others, areAllOthers) = await ReadAsync(other, positions.Select(pair => pair.Other));
            if (areAllOnes && areAllOthers)
            {
                yield return [.. some.Zip(positions, (item, at) => (item, Get(ones, at.One), Get(others, at.Other)))];
                continue;
            }
            // The size of rows is only known when they arrive, so a batch that is too large is read again in parts.
            await foreach (var part in ReadBatchesAsync(some, ((areAllOnes ? others : ones).Count + 1) / 2))
                yield return part;
        }
    }

    static async Task<(Dictionary<RowPosition, string?[]>, bool)> ReadAsync(
        RowSource? table,
        IEnumerable<RowPosition?> positions
    ) =>
        table is null
            ? ([], true)
            : await table.ReadAsync([.. positions.Where(at => at.HasValue).Select(at => at!.Value)], BatchLengthMax);

    static string?[]? Get(Dictionary<RowPosition, string?[]> rows, RowPosition? at) =>
        at is { } position ? rows.GetValueOrDefault(position) : null;
}
