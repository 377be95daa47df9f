using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>Merges a longer export whose rows refer to a parent that an earlier merge has given a new key.</summary>
public sealed class ContinuedReferenceTests
{
    const string Database = "postgres";

    const string Schema = """
        CREATE TABLE customer (id serial PRIMARY KEY, name text);
        CREATE TABLE cart (id int PRIMARY KEY, customer int REFERENCES customer, item text);
        INSERT INTO cart VALUES (1, NULL, 'lamp')
        """;

    const string Cart = "SELECT name, item FROM cart JOIN customer ON customer.id = cart.customer";

    [Fact]
    public async Task Merge_ChildOfARenumberedParent_WaitsOnlyIfThePrimaryHasChangedThatParent()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(null));
        await lab.RunAsync(Lost, Database, Schema);
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Kept, Database, "INSERT INTO customer (name) VALUES ('Bob')");
        await MergeAsync("first", "INSERT INTO customer (name) VALUES ('Ann'); UPDATE cart SET customer = lastval()");

        await MergeAsync("second", "UPDATE cart SET item = 'desk'");
        Assert.Equal("(Ann,desk)", await lab.ListAsync(Kept, Database, Cart));

        await lab.RunAsync(Kept, Database, "UPDATE customer SET name = 'Anna' WHERE name = 'Ann'");
        // The old primary gives Cid the key that Ann has on the new one.
        await lab.RunAsync(Lost, Database, "INSERT INTO customer (name) VALUES ('Cid')");
        await lab.RunAsync(Lost, Database, "INSERT INTO cart SELECT 12, id, 'sofa' FROM customer WHERE name = 'Cid'");
        await lab.RunAsync(Lost, Database, "INSERT INTO cart SELECT 13, id, 'bed' FROM customer WHERE name = 'Ann'");
        await MergeAsync("third", "UPDATE cart SET item = 'chair' WHERE id = 1");
        Assert.Equal("(Anna,desk) (Cid,sofa)", await lab.ListAsync(Kept, Database, Cart));

        async Task MergeAsync(string export, string lostWork)
        {
            await lab.RunAsync(Lost, Database, lostWork);
            await lab.ExportAsync(export);
            await lab.MergeAsync(Database, NewKeys, export: export);
        }
    }
}
