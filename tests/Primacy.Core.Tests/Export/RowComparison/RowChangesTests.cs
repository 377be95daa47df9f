using CsCheck;
using Xunit;

namespace Primacy.Export.RowComparison;

public sealed class RowChangesTests
{
    const int Rows = 8;

    [Fact]
    public void Row_that_was_inserted_and_deleted_does_not_count()
    {
        var changes = new RowChanges();

        changes.Insert(At(1));
        changes.Update(At(1), At(2));
        changes.Delete(At(2));

        Assert.True(changes.IsEmpty);
        Assert.Equal((0, 0, 0, 0), (changes.InsertedCount, changes.UpdatedCount, changes.DeletedCount, changes.Size));
    }

    [Fact]
    public void Row_that_took_a_free_position_is_not_the_former_one()
    {
        var changes = new RowChanges();

        changes.Delete(At(1));
        changes.Insert(At(1));
        changes.Update(At(1), At(2));

        Assert.Equal((1, 0, 1), (changes.InsertedCount, changes.UpdatedCount, changes.DeletedCount));
        Assert.Equal([new ChangedRow(At(2), null)], changes.Present);
        Assert.Equal([At(1)], changes.DeletedRows);
    }

    [Fact]
    public void Rows_changed_on_both_sides_conflict()
    {
        var (one, other) = (new RowChanges(), new RowChanges());
        one.Update(At(1), At(11));
        one.Delete(At(2));
        one.Delete(At(3));
        one.Insert(At(4));
        other.Update(At(1), At(12));
        other.Update(At(2), At(13));
        other.Insert(At(4));

        Assert.Equal([At(1), At(2)], one.FindConflicts(other).OrderBy(row => row.Value));
        Assert.Equal([At(1), At(2)], other.FindConflicts(one).OrderBy(row => row.Value));
        Assert.Equal((At(11), null), (one.Find(At(1)), one.Find(At(2))));
    }

    [Fact]
    public void Truncation_removes_new_and_updated_rows()
    {
        var changes = new RowChanges();
        changes.Insert(new RowPosition(0, 9));
        changes.Insert(new RowPosition(1, 1));
        changes.Update(At(1), new RowPosition(2, 1));

        changes.DeleteFrom(1);

        Assert.Equal((1, 0, 1), (changes.InsertedCount, changes.UpdatedCount, changes.DeletedCount));
    }

    /// <summary>Any sequence of changes gives the same result as comparing the tables before and after.</summary>
    [Fact]
    public void Net_effect_equals_comparison_of_tables() =>
        Gen.Select(Gen.Int[0, 2], Gen.Int[0, 1000], Gen.Int[0, 1000])
            .List[0, 60]
            .ForAll(steps =>
            {
                // The rows of the fork are named by their position, new ones by negative numbers.
                var table = Enumerable.Range(1, Rows).ToDictionary(row => row, row => (Row: row, Version: 0));
                var changes = new RowChanges();
                var version = 0;
                foreach (var (kind, which, where) in steps)
                {
                    version++;
                    var free = Enumerable.Range(1, 3 * Rows).Where(place => !table.ContainsKey(place)).ToArray();
                    var to = free[where % free.Length];
                    var from = table.Count == 0 ? 0 : table.Keys.Order().ElementAt(which % table.Count);
                    if (kind == 0 && free.Length > 1)
                    {
                        changes.Insert(At(to));
                        table[to] = (-version, version);
                    }
                    else if (kind == 1 && from > 0)
                    {
                        changes.Update(At(from), At(to));
                        table.Remove(from, out var row);
                        table[to] = (row.Row, version);
                    }
                    else if (from > 0)
                    {
                        changes.Delete(At(from));
                        table.Remove(from);
                    }
                }
                Assert.Equal(table.Values.Count(row => row.Row < 0), changes.InsertedCount);
                Assert.Equal(table.Values.Count(row => row is { Row: > 0, Version: > 0 }), changes.UpdatedCount);
                Assert.Equal(Rows - table.Values.Count(row => row.Row > 0), changes.DeletedCount);
                Assert.Equal(
                    table
                        .Where(row => row.Value.Version > 0)
                        .Select(row => new ChangedRow(At(row.Key), row.Value.Row > 0 ? At(row.Value.Row) : null))
                        .ToHashSet(),
                    changes.Present.ToHashSet()
                );
            });

    [Fact]
    public void Rows_that_fill_and_leave_a_block_keep_their_origins()
    {
        var changes = new RowChanges();
        var offsets = Enumerable.Range(1, 291).Select(offset => (ushort)offset).ToArray();
        for (uint block = 70_000; block < 70_003; block++)
        {
            foreach (var offset in offsets)
                changes.Update(new RowPosition(block, offset), new RowPosition(block + 1, offset));
        }

        Assert.Equal(
            offsets.Select(offset => new ChangedRow(new(70_003, offset), new(70_000, offset))),
            changes.Present
        );
    }

    /// <summary>From a few full blocks to many that are emptied and filled again.</summary>
    [Theory]
    [InlineData(3, 1)]
    [InlineData(500, 1)]
    [InlineData(60_000, 65_536)]
    public void Rows_that_move_at_random_keep_their_origins(int blocks, uint distance)
    {
        var (random, changes) = (new Random(blocks), new RowChanges());
        var origins = Enumerable.Range(0, 600).Select(_ => Next()).Distinct().ToArray();
        var (rows, taken) = (origins.ToArray(), origins.ToHashSet());
        for (var step = 0; step < 50_000; step++)
        {
            var (row, to) = (random.Next(rows.Length), Next());
            if (!taken.Add(to))
                continue;
            changes.Update(rows[row], to);
            taken.Remove(rows[row]);
            rows[row] = to;
        }

        Assert.Equal(rows.Length, changes.UpdatedCount);
        Assert.Equal(rows, origins.Select(origin => changes.Find(origin) ?? default));

        RowPosition Next() => new((uint)random.Next(blocks) * distance, (ushort)random.Next(1, 292));
    }

    [Fact]
    public void Position_is_written_as_a_ctid()
    {
        var position = new RowPosition(uint.MaxValue, 65000);
        Assert.Equal(
            ("(4294967295,65000)", position),
            (position.ToString(), RowPosition.Parse("(4294967295,65000)"u8))
        );
    }

    static RowPosition At(int place) => new((uint)place / 20, (ushort)(place % 20 + 1));
}
