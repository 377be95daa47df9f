using Primacy.Export.Writing;
using Primacy.Export.Writing.Released;
using Xunit;

namespace Primacy.Tests.Export;

public sealed class TransactionFileTests : IDisposable
{
    /// <summary>A file of format 1, which every later release must read.</summary>
    static readonly string[] FirstFormat =
    [
        """{"part":"source","format":1,"database":"shop","side":"db1","system":"7","""
            + """ "started":"2026-03-01T03:00:00+00:00","timeline":"00000001","firstTransaction":731}""",
        """{"part":"table","staged":"merge_rows_1","name":"orders","oid":16385,"columns":["id"],"key":["id"]}""",
        """{"part":"rows","staged":"merge_rows_1","columns":["#row","#group","#transaction","#change","id"]}""",
        "1\t0\t731\ti\t1001",
        "2\t1\t732\ti\t1002",
        @"\.",
        """{"part":"facts","fact":"transactions","columns":["g","id","committed"]}""",
        "0\t731\t2026-03-01 03:12:00+00",
        "1\t732\t2026-03-01 03:12:01+00",
        @"\.",
        """{"part":"facts","fact":"held","columns":["g","reason"]}""",
        "1\tchanged a table that was truncated",
        @"\.",
        """{"part":"end","isComplete":true}""",
    ];

    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("\n")]
    [InlineData("\r\n")]
    public void File_OfTheFirstFormat_HasItsSourceAndCommits(string lineEnd)
    {
        var path = Write(string.Join(lineEnd, FirstFormat));

        Assert.Equal("shop", TransactionFile.ReadSource(path).Database);
        Assert.Equal(["731 2026-03-01 03:12:00+00", "732 2026-03-01 03:12:01+00"], TransactionFile.ReadCommits(path));
        Assert.Equal(1, TransactionFile.CountApplicable(path));
    }

    [Fact]
    public void File_CutOffAnywhere_IsRefused()
    {
        var content = string.Join('\n', FirstFormat);

        Assert.All(
            Enumerable.Range(0, content.Length),
            length => Assert.Contains("is cut off", Refuse(content[..length]), StringComparison.Ordinal)
        );
    }

    [Theory]
    [InlineData("\"format\":1", "\"format\":2", "has the format 2 of a later release")]
    [InlineData("\"format\":1,\"database\":\"shop\"", "\"format\":2", "has the format 2 of a later release")]
    [InlineData("[\"g\",\"reason\"]", "[\"g\",\"code\"]", "was changed after its export")]
    [InlineData("\"isComplete\":true", "\"isComplete\":false", "failed; see not-covered.txt")]
    [InlineData("\"fact\":\"held\"", "\"fact\":\"options\"", "was changed after its export")]
    [InlineData("\"fact\":\"held\"", "\"fact\":3", "was changed after its export")]
    [InlineData("\"rows\",\"staged\":\"merge_rows_1", "\"rows\",\"staged\":\"merge_options", "was changed after")]
    [InlineData("\"table\",\"staged\":\"merge_rows_1", "\"table\",\"staged\":\"merge_keys_old", "was changed after")]
    [InlineData("[\"g\",\"reason\"]", "[\"g\",null]", "was changed after its export")]
    [InlineData("\"part\":\"table\",", "", "was changed after its export")]
    [InlineData("\"name\":\"orders\",", "", "was changed after its export")]
    public void File_ThatCannotBeLoaded_IsRefusedWithTheCause(string original, string edited, string cause)
    {
        var content = string.Join('\n', FirstFormat).Replace(original, edited, StringComparison.Ordinal);

        Assert.Contains(cause, Refuse(content), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, @"CALL stage('merge_rows_1', E'it''s \\', 0, ARRAY['a', ');']::name[], ARRAY[]::name[]);")]
    [InlineData(true, "COPY merge_rows_1 (\"a\"\"\n;\", \"b\") FROM STDIN;")]
    [InlineData(false, "CALL check_target(); SELECT 1;")]
    [InlineData(false, "CALL hold_troubles();")]
    [InlineData(false, "CALL stage('merge_rows_1', version());")]
    [InlineData(false, "CALL stage('merge_keys_old', 't');")]
    [InlineData(false, @"CALL stage('merge_rows_1', E'\', '); SELECT 1; --');")]
    [InlineData(false, "INSERT INTO merge_source VALUES ('shop\0options');")]
    [InlineData(false, "COPY merge_options FROM STDIN;")]
    [InlineData(false, "COPY merge_held FROM PROGRAM 'true';")]
    [InlineData(false, "COPY merge_held FROM STDIN WHERE version() > '';")]
    public void Statement_OfAScript_MayOnlyLoadConstants(bool isValid, string sql) =>
        Assert.Equal(isValid, ScriptStatement.Parse(sql) is not null);

    [Fact]
    public void Statement_OfAScript_KeepsItsNames()
    {
        var table = Assert.IsType<TablePart>(
            ScriptStatement.Parse(
                @"CALL stage('merge_rows_2', E'it''s \\', 7, ARRAY['a'', ''b', 'E', E'\\n']::name[], "
                    + "ARRAY['E']::name[]);"
            )
        );
        var rows = Assert.IsType<RowsPart>(
            ScriptStatement.Parse("COPY merge_rows_2 (\"a\"\", \"\"b\", \"E\") FROM STDIN;")
        );

        Assert.Equal((@"it's \", 7u), (table.Name, table.Oid));
        Assert.Equal(["a', 'b", "E", @"\n"], table.Columns);
        Assert.Equal(["a\", \"b", "E"], rows.Columns);
    }

    [Theory]
    [InlineData("truncated table public.a b (transaction 7)\t7", "7|truncated|table|public.a b|False")]
    [InlineData("truncated or rewrote table public.a", @"\N|truncated_or_rewrote|table|public.a|False")]
    [InlineData("renamed table public.a to public.b (transaction 7)\t7", "7|renamed|table|public.a|False")]
    [InlineData("dropped table public.go to (transaction 7)\t7", "7|dropped|table|public.go to|False")]
    [InlineData("renamed column a of public.t to b (transaction 7)\t7", "7|renamed|column|public.t|False")]
    [InlineData("altered column date of birth of public.t\t7", "7|altered|column|public.t|False")]
    [InlineData("altered column a of public.bill of lading\t7", "7|altered|column|public.bill of lading|False")]
    [InlineData("altered default privileges of app", @"\N|\N|\N|\N|False")]
    [InlineData("created default value of public.t", @"\N|created|default value|\N|False")]
    [InlineData("altered role app", @"\N|\N|\N|\N|False")]
    [InlineData("dropped table _timescaledb_internal.c\t7", "7|dropped|table|_timescaledb_internal.c|True")]
    public void Definition_InAScript_GetsItsCodes(string line, string codes) =>
        Assert.Equal(codes, string.Join('|', ScriptDdl.AddCodes(line).Split('\t')[1..]));

    string Refuse(string content) =>
        Assert.Throws<InvalidDataException>(() => TransactionFile.Read(Write(content)).Count()).Message;

    string Write(string content)
    {
        var path = Path.Combine(_directory.Path, TransactionFile.NameOf("db1"));
        File.WriteAllText(path, content);
        return path;
    }
}
