using Xunit;

namespace Primacy.Merge.Pairing;

/// <summary>
/// Each side is a list of transactions, separated by "|". A transaction is a list of rows, separated by ";", and a row
/// is its table and its values, separated by ",". A transaction of the primary from before the fork begins with "old".
/// </summary>
public sealed class PairFinderTests
{
    const string Token = "3f9a1c77e0b24d6a8c5e91b0";
    const string OtherToken = "b81d02c4a97f4e3385c6d7f1";
    const string ThirdToken = "0c6e5a1b9d8f47c2a3b4e5d6";

    readonly ComparedTable[] _tables =
    [
        Table("customer", "id", "email!", "name"),
        Table("order", "id", "customer>", "note", "status"),
        Table("item", "id", "order>", "article", "quantity"),
        Table("cart", "id"),
        Table("line", "id", "cart>", "article"),
        Table("job", "id", "payload"),
        Table("payment", "id", "token!", "amount"),
        Table("visit", "id", "customer>", "at"),
    ];

    [Theory]
    [InlineData("order,1,7,Gate,open; item,1,1,tea,2", "order,90,7,Gate,sent; item,95,90,tea,2", "1=90 1=95")]
    [InlineData("order,1,7,,open; job,4,order 1", "order,90,7,,open; job,70,order 90", "1=90 4=70")]
    [InlineData("order,1,7,Gate,open; job,4,order 1", "order,90,7,Gate,open", "1=90")]
    [InlineData("customer,8,a@b,Ada | order,1,8,,open", "customer,50,a@b,Ada | order,90,50,,open", "8=50 | 1=90")]
    [InlineData("order,5,7,5,open", "order,90,7,90,open", "5=90")]
    [InlineData("cart,5 | order,5,7,5,open; job,4,Pack tea", "order,90,7,90,open; job,70,Pack tea", "4=70 5=90")]
    [InlineData("cart,1 | line,5,1,tea", "cart,20 | cart,21 | line,30,21,tea", "1=21 5=30")]
    [InlineData("visit,1,7,2030-01-01 10:00:13", "visit,9,7,2030-01-01 10:07:41", "1=9")]
    [InlineData($"payment,1,{Token},50", $"payment,8,{OtherToken},50 | payment,9,{Token},50", "1=9")]
    [InlineData("order,5,7,Gate,open | order,6,7,Gate,open", "order,90,7,Gate,open", "5=90")]
    [InlineData($"payment,1,{OtherToken},fifty | payment,2,{Token},fifty", $"payment,9,{Token},fifty", "2=9")]
    [InlineData("order,5,7,Gate,open", "order,90,7,Gate,open | order,91,7,Gate,open", "5=90")]
    [InlineData("order,5,7,Gate,open", "order,90,7,Gate,open | old order,2,7,Gate,sent", "5=90")]
    [InlineData("order,5,7,,open | order,6,7,,open", "order,90,7,,open", "5=90")]
    [InlineData("order,5,7,,open | order,6,7,,open", "order,90,7,,open | order,91,7,,open", "5=90 | 6=91")]
    [InlineData($"payment,1,{Token},50", $"payment,8,{OtherToken},50 | payment,9,{ThirdToken},50", "1=8")]
    public void Work_WithEqualContent_IsPairedRowByRow(string lost, string primary, string twins) =>
        Assert.Equal(twins, string.Join(" | ", Find(lost, primary).Select(ListTwins)));

    [Theory]
    [InlineData("customer,8,a@b,Ada", "customer,50,a@b,Bob")]
    [InlineData("order,1,7,Gate,open", "order,90,6,Gate,open")]
    [InlineData("order,1,7,,open; item,1,1,tea,2", "order,90,7,,open; item,95,90,tea,3")]
    [InlineData("order,1,7,,open; item,1,1,tea,2", "order,90,7,,open; item,95,90,tea,2; item,96,90,jam,1")]
    [InlineData("order,1,7,,open; item,1,1,tea,2; item,2,1,jam,1", "order,90,7,,open; item,95,90,tea,2")]
    [InlineData("customer,8,a@b,Ada | order,1,8,Gate,open", "customer,8,c@d,Cy | order,1,8,Gate,open")]
    [InlineData("visit,1,7,2030-01-01 10:00:00", "visit,9,7,2030-01-02 10:30:00")]
    [InlineData("cart,1", "cart,20")]
    [InlineData("cart,5 | order,5,7,5,open", "order,90,7,90,open")]
    public void Work_WithOtherContent_IsNotPaired(string lost, string primary) => Assert.Empty(Find(lost, primary));

    [Theory]
    [InlineData("job,1,mail", "job,90,mail | job,91,mail | job,92,mail | job,93,mail")]
    [InlineData("job,5,mail", "job,90,mail | old job,1,mail | old job,2,mail | old job,3,mail")]
    [InlineData("job,1,mail | job,2,mail | job,3,mail | job,4,mail", "job,90,mail")]
    public void Content_ThatIsCommon_IsPaired(string lost, string primary) => Assert.Single(Find(lost, primary));

    [Theory]
    [InlineData(Token, true)]
    [InlineData(OtherToken, false)]
    public void DecisionRepeated_ConfirmsOnlyTheSameKey(string token, bool isDecided) =>
        Assert.Equal(
            isDecided,
            Assert.Single(Find($"payment,1,{Token},50", $"payment,9,{token},50")).IsDecided(default)
        );

    [Fact]
    public void Token_ThatDiffersWithinAText_IsShown()
    {
        var pair = Assert.Single(Find($"order,1,7,Pay to {Token},open", $"order,9,7,Pay to {OtherToken},open"));

        Assert.Contains(OtherToken, Assert.Single(PairDescription.ListDifferences(pair)), StringComparison.Ordinal);
    }

    [Fact]
    public void Pair_NamesOnlyTheTwinsThatOtherWorkNeeds()
    {
        var pairs = Find(
            "customer,8,a@b,Ada | customer,9,c@d,Cy | order,1,8,Gate,open",
            "customer,50,a@b,Ada | customer,51,c@d,Cy"
        );

        Assert.Equal([(1, 1), (0, 0)], pairs.Select(pair => (pair.Dependents, pair.NeededRows.Count)));
    }

    IReadOnlyList<WorkPair> Find(string lost, string primary) =>
        PairFinder.Find(
            [.. Parse(lost).Select((rows, id) => new LostWork(id, DateTimeOffset.UnixEpoch.AddSeconds(id), rows, []))],
            [.. Parse(primary).SelectMany(rows => rows)],
            isWholeLoss: true
        );

    IEnumerable<ComparedRow[]> Parse(string side) =>
        side.Split(" | ")
            .Select((transaction, id) => Array.ConvertAll(transaction.Split("; "), row => ParseRow(row, id)));

    ComparedRow ParseRow(string row, int transaction)
    {
        var fields = row.Split(',');
        var words = fields[0].Split(' ');
        return new(_tables.Single(one => one.Name == words[^1]), transaction, fields[1..])
        {
            IsOld = words is ["old", _],
        };
    }

    static string ListTwins(WorkPair pair) =>
        string.Join(
            ' ',
            pair.Twins.All.Select(one => $"{one.Key.Values[0]}={one.Value.Values[0]}").Order(StringComparer.Ordinal)
        );

    /// <summary>A name that ends with "!" is unique, and one that ends with ">" refers to that table.</summary>
    static ComparedTable Table(string table, params string[] names)
    {
        var columns = Array.ConvertAll(
            names,
            name => new ComparedColumn
            {
                Name = name,
                FullName = $"{table}.{name}",
                Role = name switch
                {
                    "id" => ColumnRole.Key,
                    "status" => ColumnRole.Status,
                    "token!" => ColumnRole.Secret,
                    [.., '>'] => ColumnRole.Reference,
                    _ => ColumnRole.Content,
                },
                Parent = name is [.. var parent, '>'] ? $"{parent}.id" : null,
                IsUnique = name is "id" or [.., '!'],
                IsNaming = name is "id",
            }
        );
        return new(table, columns, [.. columns.Where(one => one.IsUnique).Select(one => new UniqueKey([one], true))]);
    }
}
