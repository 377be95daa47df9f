using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>A person confirms that a lost customer has registered again. The primary then deletes the twin.</summary>
public sealed class DeletedTwinTests
{
    const string Database = "postgres";

    /// <summary>The application chooses keys beyond the sequence, so no row can get a new one.</summary>
    const string Schema = """
        CREATE TABLE customer (id serial PRIMARY KEY, name text, mail text);
        CREATE TABLE cart (id int PRIMARY KEY, customer int REFERENCES customer, item text);
        CREATE TABLE note (id int PRIMARY KEY, customer_id int, body text)
        """;

    const string Reference = "reference note.customer_id customer.id";

    const string Children = """
        SELECT name, item FROM cart LEFT JOIN customer ON customer.id = cart.customer
        UNION ALL SELECT name, body FROM note LEFT JOIN customer ON customer.id = note.customer_id
        """;

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("SELECT", "SELECT", "(Ann,bed) (Ann,call)")]
    [InlineData("SELECT", "DELETE FROM customer", "")]
    [InlineData("UPDATE customer SET name = 'Annie'", "DELETE FROM customer", "")]
    [InlineData("INSERT INTO customer VALUES (72, 'Cid', 'cid@example.org')", "DELETE FROM customer", "")]
    public async Task Merge_ChildrenOfARepeatedRow_AreAppliedOnlyUnderItsTwin(string lost, string later, string rows)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(null));
        await lab.RunAsync(Lost, Database, Schema);
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(
            Lost,
            Database,
            AddAnn(71),
            lost,
            "INSERT INTO cart VALUES (11, 71, 'bed')",
            "INSERT INTO note VALUES (21, 71, 'call')"
        );
        await lab.RunAsync(Kept, Database, AddAnn(72));
        await lab.ExportAsync();
        var draft = await lab.DraftAsync(Database);
        var same = Assert.Single(draft.Split('\n'), line => line.StartsWith("#same ", StringComparison.Ordinal))[1..];
        await lab.RunAsync(Kept, Database, later);

        await lab.MergeAsync(Database, $"{Reference}\n{same}");

        Assert.Equal(rows, await lab.ListAsync(Kept, Database, Children));

        static string AddAnn(int id) => $"INSERT INTO customer VALUES ({id}, 'Ann', 'ann@example.org')";
    }
}
