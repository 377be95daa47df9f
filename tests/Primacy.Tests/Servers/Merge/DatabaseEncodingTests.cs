using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>The questions and the report of a merge in databases of several encodings.</summary>
public sealed class DatabaseEncodingTests
{
    /// <summary>In SQL_ASCII and WIN1252, a byte of the euro sign has the code of a control character.</summary>
    const string Table = "preis€";

    /// <summary>The soft hyphen is invisible, so a printed line keeps it only as an escape.</summary>
    const string Orders = "kauf\u00AD€";

    /// <summary>Some of these values are cut within a character wherever the server counts bytes.</summary>
    const string LongValues = $"""
        INSERT INTO "{Table}" SELECT FIRST + i, repeat('x', i) || repeat('€', 5000) FROM generate_series(1, 3) AS i
        """;

    const string Unrelated = $"INSERT INTO \"{Table}\" VALUES (2, 'only lost')";

    static readonly string[] Encodings = ["utf8", "sql_ascii", "win1252"];

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_TextOutsideOfAscii_IsShownAndDecidedInEachEncoding()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(null));
        await SplitAsync(lab);
        await lab.ExportAsync();

        foreach (var database in Encodings)
        {
            var draft = await DryRunAsync(lab, database, "draft");
            Assert.Contains($"#loser 'public.{Table}.note'", draft, StringComparison.Ordinal);
            var questions = await DryRunAsync(lab, database, "text");
            Assert.Contains("lost € [2J", questions, StringComparison.Ordinal);
            Assert.Contains("<html", await DryRunAsync(lab, database, "html"), StringComparison.Ordinal);

            Assert.StartsWith("1 carried, 3 held back", await lab.MergeAsync(database), StringComparison.Ordinal);
            await lab.RunAsync(Kept, database, $"UPDATE \"{Orders}\" SET item = 'desk', mail = 'bob@example.org'");
            draft = await DryRunAsync(lab, database, "draft");
            Assert.Matches(@"#same .*kauf\\u00AD\\u20AC", draft);

            var merge = await lab.MergeAsync(database, await DecideInReportAsync(lab, database));
            Assert.StartsWith("2 carried, 0 held back", merge, StringComparison.Ordinal);
            Assert.Equal("(1)", await lab.ListAsync(Kept, database, $"SELECT count(*) FROM \"{Orders}\""));
            var lostRows = $"SELECT id, md5(note) FROM \"{Table}\" WHERE id < 20";
            Assert.Equal(await lab.ListAsync(Lost, database, lostRows), await lab.ListAsync(Kept, database, lostRows));
        }
    }

    /// <summary>Both servers change the same row, insert the same long values, and take the same order.</summary>
    static async Task SplitAsync(MergeLab lab)
    {
        foreach (var database in Encodings)
        {
            await lab.Servers.RunAsync(Lost, $"CREATE DATABASE {database} ENCODING '{database}' TEMPLATE template0");
            await lab.RunAsync(
                Lost,
                database,
                $"CREATE TABLE \"{Table}\" (id int PRIMARY KEY, note text)",
                $"CREATE TABLE \"{Orders}\" (id serial PRIMARY KEY, item text, mail text)",
                $"INSERT INTO \"{Table}\" VALUES (1, 'before')"
            );
        }
        await lab.Servers.SplitAsync(Kept);
        foreach (var database in Encodings)
        {
            // U+009B begins an escape sequence of a terminal. WIN1252 lacks it.
            var control = database is "win1252" ? '\u001b' : '\u009b';
            await lab.RunAsync(Lost, database, Update($"lost €{control}[2J"), Insert(10), Order(10), Unrelated);
            await lab.RunAsync(Kept, database, Update("kept €"), Insert(20), Order(20));
        }

        static string Update(string note) => $"UPDATE \"{Table}\" SET note = '{note}' WHERE id = 1";
        static string Order(int id) => $"INSERT INTO \"{Orders}\" VALUES ({id}, 'Lampe für 9 €', 'ann@example.org')";
        static string Insert(int first) => LongValues.Replace("FIRST", $"{first}", StringComparison.Ordinal);
    }

    /// <summary>Returns the lines that the report saves for a decision in each case.</summary>
    static async Task<string> DecideInReportAsync(MergeLab lab, string database)
    {
        var result = await lab.ListCasesAsync(database, new());
        var cases = result.Cases.Where(one => one.Column is null).OrderBy(one => one.Transactions[0]);
        var lines = cases.Zip(
            ["loser", "distinct", "same"],
            (one, code) => Assert.Single(one.Choices, choice => choice.Code == code).Lines[0]
        );
        return string.Join('\n', lines);
    }

    static async Task<string> DryRunAsync(MergeLab lab, string database, string format)
    {
        var run = await lab.TryMergeAsync(database, options: $"--dry-run --output {format}");
        var hasWarning = run.Error.Contains("warning", StringComparison.OrdinalIgnoreCase);
        Assert.True(run.Exit is 3 && !hasWarning, $"{database}, {format}: exit code {run.Exit}: {run.Error}");
        return run.Output;
    }
}
