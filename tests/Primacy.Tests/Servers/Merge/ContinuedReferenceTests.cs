using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>Merges a longer export whose rows refer to a parent that an earlier merge has given a new key.</summary>
public sealed class ContinuedReferenceTests : IAsyncLifetime
{
    const string Database = "postgres";

    const string Schema = """
        CREATE TABLE customer (id serial PRIMARY KEY, name text);
        CREATE TABLE cart (id int PRIMARY KEY, customer int REFERENCES customer, item text);
        INSERT INTO cart VALUES (1, NULL, 'lamp')
        """;

    const string Cart = "SELECT name, item FROM cart JOIN customer ON customer.id = cart.customer";

    /// <summary>The old primary gives Cid the key that Ann has on the new one.</summary>
    const string AddCid = "INSERT INTO customer (name) VALUES ('Cid')";

    const string OrderForCid = "INSERT INTO cart SELECT 12, id, 'sofa' FROM customer WHERE name = 'Cid'";
    const string OrderForAnn = "INSERT INTO cart SELECT 13, id, 'bed' FROM customer WHERE name = 'Ann'";
    const string RenameAnn = "UPDATE customer SET name = 'Anna' WHERE name = 'Ann'";

    MergeLab _lab = null!;

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync(null));
        await _lab.RunAsync(Lost, Database, Schema);
        await _lab.Servers.SplitAsync(Kept);
        await _lab.RunAsync(Kept, Database, "INSERT INTO customer (name) VALUES ('Bob')");
        await MergeAsync("first", "INSERT INTO customer (name) VALUES ('Ann'); UPDATE cart SET customer = lastval()");
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_ChildOfARenumberedParent_WaitsOnlyIfThePrimaryHasChangedThatParent()
    {
        await MergeAsync("second", "UPDATE cart SET item = 'desk'");
        Assert.Equal("(Ann,desk)", await _lab.ListAsync(Kept, Database, Cart));

        await _lab.RunAsync(Kept, Database, RenameAnn);
        await _lab.RunAsync(Lost, Database, AddCid, OrderForCid, OrderForAnn);
        await MergeAsync("third", "UPDATE cart SET item = 'chair' WHERE id = 1");
        Assert.Equal("(Anna,desk) (Cid,sofa)", await _lab.ListAsync(Kept, Database, Cart));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_LostRowHasTheNewKeyOfAParentThatBothChanged_ItsChildIsApplied()
    {
        await _lab.RunAsync(Kept, Database, RenameAnn);
        await _lab.RunAsync(Lost, Database, "UPDATE customer SET name = 'Annie'", AddCid, OrderForCid);

        await MergeAsync("second", "UPDATE cart SET item = 'couch' WHERE id = 12");

        Assert.Equal("(Anna,lamp) (Cid,couch)", await _lab.ListAsync(Kept, Database, Cart));
    }

    [Fact]
    public async Task Merge_SkippedRowHasTheNewKeyOfAChangedParent_ChildOfThatParentWaits()
    {
        await _lab.RunAsync(Kept, Database, RenameAnn);
        var skipped = await _lab.RunAsync(Lost, Database, $"{AddCid} RETURNING txid_current()");

        await MergeAsync("second", OrderForAnn, $"--skip {skipped}");

        Assert.Equal("(Anna,lamp)", await _lab.ListAsync(Kept, Database, Cart));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_LostRowHasTheNewKeyOfADeletedParent_GetsNoChildOfThatParent()
    {
        await _lab.RunAsync(Kept, Database, "DELETE FROM cart; DELETE FROM customer WHERE name = 'Ann'");
        await _lab.RunAsync(Lost, Database, AddCid, OrderForCid);

        await MergeAsync("second", OrderForAnn);

        Assert.Equal("(Cid,sofa)", await _lab.ListAsync(Kept, Database, Cart));
    }

    async Task MergeAsync(string export, string lostWork, string options = "")
    {
        await _lab.RunAsync(Lost, Database, lostWork);
        await _lab.ExportAsync(export);
        await _lab.MergeAsync(Database, NewKeys, options, export);
    }
}
