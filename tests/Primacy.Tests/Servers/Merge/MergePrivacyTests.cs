using System.Text.Json;
using System.Text.RegularExpressions;
using Primacy.Merge;
using Primacy.Postgres;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>What the outputs and the undo log of a merge do not reveal. All tests share one split.</summary>
public sealed partial class MergePrivacyTests(MergePrivacyTests.Split split) : IClassFixture<MergePrivacyTests.Split>
{
    /// <summary>Each token of the split begins with this, so that a part of one is found, too.</summary>
    const string Start = "7f3a9c1e";
    const string Customer = "0b9d6c1e-5a47-4f0e-9c3b-2d8e7f6a5b41";

    const string Logins = $"""
        CREATE TABLE customer (id uuid PRIMARY KEY, mail text, invitation text);
        CREATE TABLE login (key text PRIMARY KEY, customer uuid REFERENCES customer, page text, data jsonb);
        CREATE TABLE sessions (id uuid PRIMARY KEY, seen text);
        CREATE TABLE device (sid text PRIMARY KEY, name text, push text);
        INSERT INTO customer VALUES ('{Customer}', 'ann84@example.org', concat('{Start}', md5('i')));
        INSERT INTO device VALUES (concat('{Start}', md5('d')), 'phone', concat('{Start}', md5('old')))
        """;

    static readonly (string, string, string) Tokens = (
        Logins,
        $"{LogIn("lost")} | {Push("pushed")} | INSERT INTO sessions VALUES ('{Start}{Customer[8..]}', 'today')",
        $"{LogIn("again")} | {Push("kept")}"
    );

    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Databases = new()
    {
        ["shown"] = Tokens,
        ["decided"] = Tokens,
        ["sealed"] = (
            """
            CREATE TABLE patient (id int PRIMARY KEY, note text); ALTER TABLE patient ENABLE ROW LEVEL SECURITY;
            INSERT INTO patient VALUES (1, 'diagnosis "a", für'), (2, repeat('diagnosis ü ', 1000))
            """,
            "UPDATE patient SET note = 'diagnosis b' WHERE id = 1 | DELETE FROM patient WHERE id = 2",
            "SELECT"
        ),
    };

    MergeLab Lab => split.Lab;

    [Theory]
    [InlineData("9f86d081884c7d659a2feaa0c55ad015a3bf4f1b", "#")]
    [InlineData("kqzvbnrtwlpxmdhgfsyjcuoeia7wqzxk", "#")]
    [InlineData("x7Kp-2Qm9_Zr4Tb8Wd3Yh", "#")]
    [InlineData("wJalrXUtnFEMI/K7MDENG/bPxRfiCYzK3q9TmB2a", "#")]
    [InlineData("Bearer key_live_4eC39HqLyjWDarjtT1zdp7dc", "Bearer key_live_#")]
    [InlineData("eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxMjM0NTY3ODkwIn0.dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1g", "#.#.#")]
    [InlineData(@"\x9f86d081884c7d659a2feaa0c55ad015", @"\x#")]
    [InlineData("Open https://a.org/reset/x7Kp2Qm9Zr4Tb8Wd3Yh6 now", "Open https://a.org/reset/# now")]
    [InlineData($"https://a.org/?page=2&token={Customer}", "https://a.org/?page=2&token=#")]
    [InlineData("""{"a": {"apiKey": "s\"x", "to": "Ann"}}""", """{"a": {"apiKey": "#", "to": "Ann"}}""")]
    [InlineData("""{"secret": {"v": "abc"}, "tokens": ["abc"]}""", """{"secret": {#}, "tokens": [#]}""")]
    [InlineData("""{"body": "{\"password\":\"abc\"}"}""", """{"body": "{\"password\":\"#\"}"}""")]
    [InlineData("""{"passenger": {"password": "abc"}}""", """{"passenger": {"password": "#"}}""")]
    [InlineData("""{"credentials": {"a": {"u": 1}, "k": "abc"}, "to": 1}""", """{"credentials": {#}, "to": 1}""")]
    [InlineData("password: 'a bc' secret = abc", "password: '#' secret = #")]
    [InlineData(@"\237K\206a\320\201L}e\232/\352", "#")]
    [InlineData("postgres://app:abc@db/shop", "postgres://app:#@db/shop")]
    [InlineData("host=db password=abc user=app", "host=db password=# user=app")]
    [InlineData("\"password\"=>\"abc\", \"to\"=>\"Ann\"", "\"password\"=>\"#\", \"to\"=>\"Ann\"")]
    [InlineData("user: ann\npassword: abc", "user: ann\npassword: #")]
    [InlineData("""{"passenger": "Ann", "compass": "N"} https://a.org:8443/@ann""", null)]
    [InlineData("""["x7Kp2Qm9Zr4Tb8Wd3Yh6", 17]""", """["#", 17]""")]
    [InlineData($"{Customer} https://a.org/orders/{Customer}/items", null)]
    [InlineData("01ARZ3NDEKTSV4RRFFQ69G5FAV cjld2cjxh0000qzrmn831i7rn", null)]
    [InlineData("annemarie.vandenberghe1984@mail-service-24.example.org", null)]
    [InlineData("https://a.org/blog/2024/how-to-install-postgresql-15-on-ubuntu-22-04?utm_source=news", null)]
    [InlineData("ORD-2024-000000123456 MZ-V8P1T0BW-SAMSUNG-980-PRO 1Z999AA10123456784", null)]
    [InlineData("DE89370400440532013000 GB29NWBK60161331926819 12345678901234567890123456789012345", null)]
    [InlineData("SendOrderConfirmationMailToCustomerJobV2 Rechtsschutzversicherungsgesellschaften", null)]
    [InlineData("IMG_20240101_123456_HDR.jpg 2024-01-01T12:00:00Z", null)]
    [InlineData("", null)]
    public async Task Mask_HidesTokens_AndKeepsOrdinaryValues(string value, string? expected)
    {
        await using var session = await Lab.OpenSessionAsync("postgres");
        await session.RunAsync(MergeSql.Begin("READ COMMITTED").Select(sql => new MergeStatement(sql)));

        var shown = await session.ListTextsAsync($"SELECT mask({SqlText.QuoteLiteral(value)})");

        Assert.Equal(expected ?? value, Masked().Replace(shown[0], "#"));
    }

    [Theory]
    [InlineData("text --show")]
    [InlineData("json --show")]
    [InlineData("draft --show")]
    [InlineData("csv")]
    [InlineData("html")]
    public async Task Output_OfAPairAConflictAndASession_HasNoToken_AndKeepsTheCustomer(string format)
    {
        var run = await Lab.TryMergeAsync("shown", options: $"--dry-run --auto --output {format}");

        Assert.Equal(3, run.Exit);
        Assert.DoesNotContain(Start, run.Output + run.Error, StringComparison.Ordinal);
        Assert.Contains(Customer, run.Output, StringComparison.Ordinal);
        Assert.Matches(Masked(), run.Output);
    }

    [Fact]
    public async Task Report_TellsMaskedValuesApart_AndItsChoicesFindTheirRows()
    {
        const string Database = "decided";
        var html = (await Lab.TryMergeAsync(Database, options: "--dry-run --auto --output html")).Output;
        var data = JsonElement.Parse(ReportData().Match(html).Value).GetProperty("databases")[0];
        var cases = data.GetProperty("cases").EnumerateArray().ToDictionary(one => $"{one.GetProperty("kind")}");
        var cells = cases["conflict"].GetProperty("rows")[0].GetProperty("cells");

        Assert.Single(ListVersions(cells[0]).Distinct());
        Assert.Equal(3, ListVersions(cells[2]).Distinct().Count());
        Assert.All(ListVersions(cells[2]), value => Assert.Matches(Masked(), value));
        var merged = await Lab.MergeAsync(Database, $"{Choose("conflict", "loser")}\n{Choose("pair", "same")}");
        Assert.Contains("2 carried, 0 held back", merged, StringComparison.Ordinal);
        Assert.Equal(
            "(t,1)",
            await Lab.ListAsync(
                Kept,
                Database,
                $"SELECT push = concat('{Start}', md5('pushed')), (SELECT count(*) FROM login) FROM device"
            )
        );

        static string[] ListVersions(JsonElement cell) =>
            [$"{cell.GetProperty("before")}", $"{cell.GetProperty("lost")}", $"{cell.GetProperty("now")}"];

        JsonElement Choose(string kind, string code) =>
            cases[kind]
                .GetProperty("choices")
                .EnumerateArray()
                .Single(one => one.GetProperty("code").ValueEquals(code))
                .GetProperty("lines")[0];
    }

    [Fact]
    public async Task UndoLog_OfATableWithRowSecurity_ShowsNoValue_AndStillUndoesInTwoSteps()
    {
        const string Database = "sealed";
        const string Shown = "SELECT FROM primacy_merge.run_000001 AS j WHERE j::text ~ 'diagnosis'";
        var before = await Lab.DumpAsync(Database);
        await Lab.AssertMergesAllAsync(Database);
        Assert.Equal("", await Lab.ListAsync(Kept, Database, Shown));

        await Lab.RunAsync(Kept, Database, "INSERT INTO patient VALUES (2, 'in the way')");
        Assert.Contains("1 done, 1 held", await Lab.UndoAsync(Database), StringComparison.Ordinal);
        Assert.Equal("", await Lab.ListAsync(Kept, Database, Shown));
        await Lab.RunAsync(Kept, Database, "DELETE FROM patient WHERE id = 2");
        Assert.Equal("1 done, 0 held", await Lab.UndoAsync(Database));
        Assert.Equal(before, await Lab.DumpAsync(Database));
    }

    static string LogIn(string side) =>
        $"INSERT INTO login VALUES (concat('{Start}', md5('{side}')), '{Customer}', 'the red lamp', "
        + $"jsonb_build_object('with', concat('{Start}', md5('j'))))";

    static string Push(string side) => $"UPDATE device SET push = concat('{Start}', md5('{side}'))";

    [GeneratedRegex(@"\*\*\*[0-9a-f]{8}")]
    private static partial Regex Masked();

    [GeneratedRegex("""\{"name":[^<]*""")]
    private static partial Regex ReportData();

    /// <summary>The servers after all databases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(Databases);
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
