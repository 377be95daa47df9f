using System.Globalization;
using System.Text.Json;
using Primacy.Pairing;
using Primacy.Postgres;
using Primacy.Proposals;
using Primacy.Rows.Merging;

namespace Primacy.Recovery;

/// <summary>Reads the rows of both servers after a dry run, and adds the pairs and the proposals.</summary>
internal sealed class EvidenceReader(MergeSession session)
{
    const string Tables = "merge_compared_tables JOIN merge_tables AS t USING (root, staged)";

    /// <summary>Returns a row if no transaction has committed on this server since the fork.</summary>
    const string UntouchedSql = """
        SELECT first FROM first_after_fork() AS first
         WHERE first IS NOT NULL AND NOT EXISTS (
                   SELECT FROM (SELECT generate_series(first, first + count_ids_from(first) - 1)) AS used (id)
                    WHERE status_of(id) IS DISTINCT FROM 'aborted')
        """;

    /// <summary>A failed search does not fail the recovery, which then has no proposals.</summary>
    public async Task<MergeResult> AddEvidenceAsync(MergeResult result, RowEvidence? known)
    {
        await session.RunAsync(new MergeStatement("SAVEPOINT pairs"));
        try
        {
            if (result is { Restore: not null, Held: 0 } && await ListAsync(UntouchedSql) is [_])
                known ??= RowEvidence.Of([], [], isWholeLoss: true, default);
            return await AddAsync(result, known ?? await SearchAsync(result.Held > 0));
        }
        catch (ServerErrorException fault)
        {
            session.Warn?.Invoke($"the search for repeated work in {result.Database} has failed: {fault.MessageText}");
            await session.RunAsync(new MergeStatement("ROLLBACK TO pairs"));
            return result with { PartlyCompared = [.. result.Tables.Select(one => one.Table)] };
        }
    }

    async Task<RowEvidence> SearchAsync(bool holdsAny)
    {
        await session.RunAsync(new MergeStatement(MergeSql.Read("PairRows")));
        var tables = await ReadTablesAsync();
        var primary = await ReadPrimaryAsync(tables);
        var others = await ListAsync(
            "SELECT id FROM merge_sizes WHERE id > 0 EXCEPT SELECT id FROM merge_carried "
                + "EXCEPT TABLE merge_compared LIMIT 1"
        );
        var lost = holdsAny || primary is not [] ? await ReadLostAsync(tables) : [];
        var now = DateTimeOffset.Parse((await ListAsync("SELECT clock_timestamp()"))[0], CultureInfo.InvariantCulture);
        return RowEvidence.Of(lost, primary, isWholeLoss: others is [], now) with
        {
            PartlyCompared = await ListAsync("SELECT DISTINCT root::text FROM merge_uncompared ORDER BY 1"),
        };
    }

    async Task<MergeResult> AddAsync(MergeResult result, RowEvidence evidence)
    {
        evidence = await Refusals.RemoveDeclinedAsync(session, evidence);
        var question = await ReadAnswersAsync();
        var byDecision = evidence.Pairs.Where(question.IsOpen).ToLookup(pair => pair.IsDecided(evidence.At));
        WorkPair[] open = [.. byDecision[false]];
        List<MergeQuestion> questions =
        [
            .. open.GroupBy(pair => pair.MainTable)
                .Select(pairs => question.Create([.. pairs], evidence.Chance[pairs.Key], result)),
        ];
        if (await ReadOtherWaitsAsync(open) is [_, ..] others)
            questions.Add(PairQuestion.OfEarlierPairs(others));
        return result with
        {
            Evidence = evidence,
            PartlyCompared = evidence.PartlyCompared,
            ImpliedDecisions = [.. byDecision[true].Select(question.FormatSame)],
            Proposals =
            [
                .. result.Held > 0 || open is not [] ? evidence.Columns : [],
                .. question.Propose(open, evidence.Unique),
            ],
            Questions =
            [
                .. questions,
                .. result.Questions.Select(later => later with { Dependent = later.Dependent || questions is not [] }),
            ],
        };
    }

    /// <summary>Reads the pairs that wait, but whose twins have changed or become common since.</summary>
    Task<IReadOnlyList<QuestionItem>> ReadOtherWaitsAsync(WorkPair[] found)
    {
        var ids = SqlText.ArrayOf(found.SelectMany(pair => pair.Work).Select(work => $"{work.Id}"), "int8");
        return session.ListAsync(
            $"SELECT * FROM list_waits({ids})",
            row => new QuestionItem(
                [.. row[0].Split(' ').Select(Number)],
                DateTimeOffset.Parse(row[1], CultureInfo.InvariantCulture),
                row[2],
                row[3],
                row[4]
            )
            {
                Twins = row[5],
            }
        );
    }

    async Task<PairQuestion> ReadAnswersAsync()
    {
        var answers = await session.ListAsync(
            "SELECT verb, id FROM merge_pair_answers UNION ALL SELECT 'skip', id FROM merge_skipped "
                + "UNION ALL SELECT 'wait', unnest(ids) FROM merge_waits",
            row => (Verb: row[0], Id: Number(row[1]))
        );
        var twins = await session.ListAsync(
            "SELECT name, key, value FROM merge_named_twins, jsonb_each_text(lost)",
            row => (row[0], row[1], row[2])
        );
        return new((await ListAsync("SELECT current_timeline()"))[0], [.. answers], [.. twins]);
    }

    async Task<Dictionary<string, ComparedTable>> ReadTablesAsync()
    {
        var columns = await session.ListAsync(
            "SELECT root, name, full_name, role, parent, is_unique, is_naming, rule, is_number, is_secret, "
                + "is_timestamp, is_generated FROM merge_compared_columns ORDER BY number",
            row => (Table: row[0], Column: ToColumn(row))
        );
        var byTable = columns.ToLookup(one => one.Table, one => one.Column);
        var tables = await session.ListAsync(
            "SELECT root, inserters FROM merge_compared_tables",
            row => (Name: row[0], Inserters: Number(row[1]))
        );
        var keys = (await session.ListAsync("TABLE merge_compared_keys", row => row)).ToLookup(row => row[0], ToKey);
        return tables.ToDictionary(
            one => one.Name,
            one => new ComparedTable(one.Name, [.. byTable[one.Name]], [.. keys[one.Name]])
            {
                Inserters = one.Inserters,
            }
        );

        UniqueKey ToKey(string[] row) =>
            new(
                [.. byTable[row[0]].IntersectBy(ToTexts(JsonElement.Parse(row[1])), one => one.Name)],
                row[2] is "t",
                row[3] is "t"
            );

        static ComparedColumn ToColumn(string[] row) =>
            new()
            {
                Name = row[1],
                FullName = row[2],
                Role = Enum.Parse<ColumnRole>(row[3]),
                Parent = row[4] is "" ? null : row[4],
                IsUnique = row[5] is "t",
                IsNaming = row[6] is "t",
                IsSum = row[7] is "add",
                HasRule = row[7] is not "",
                IsNumber = row[8] is "t",
                IsSecret = row[9] is "t",
                IsTimestamp = row[10] is "t",
                IsGenerated = row[11] is "t",
            };
    }

    async Task<ComparedRow[]> ReadPrimaryAsync(Dictionary<string, ComparedTable> tables)
    {
        var rows = await session.ListAsync(
            $"SELECT root, list_newer_rows(t) FROM {Tables} WHERE has_inserts",
            row => ToRow(tables[row[0]], JsonElement.Parse(row[1]))
        );
        return [.. rows.DistinctBy(one => one.Place).Select(one => one.Row)];

        static (string? Place, ComparedRow Row) ToRow(ComparedTable table, JsonElement fields) =>
            (
                fields[0].GetString(),
                new(table, fields[1].GetInt64(), ToTexts(fields[3])) { IsOld = !fields[2].GetBoolean() }
            );
    }

    async Task<IReadOnlyList<LostWork>> ReadLostAsync(Dictionary<string, ComparedTable> tables)
    {
        var changes = await session.ListAsync(
            "SELECT id, root, before, after, changed, kept, is_untouched "
                + "FROM merge_tables AS t JOIN merge_compared_tables USING (root), list_compared_changes(t) ORDER BY r",
            row => row
        );
        var inserts = changes.Where(row => row[2] is "").ToLookup(row => row[0], row => ToRow(row, row[3]));
        var modifications = changes.Where(row => row[2] is not "").ToLookup(row => row[0], ToModification);
        return await session.ListAsync(
            "SELECT id, committed FROM merge_compared JOIN merge_transactions USING (id) ORDER BY 2, 1",
            row => new LostWork(
                Number(row[0]),
                DateTimeOffset.Parse(row[1], CultureInfo.InvariantCulture),
                [.. inserts[row[0]]],
                [.. modifications[row[0]]]
            )
        );

        ComparedRow ToRow(string[] row, string values, bool isOld = false) =>
            new(tables[row[1]], Number(row[0]), ToTexts(JsonElement.Parse(values))) { IsOld = isOld };

        // An export has only the changed values of an update.
        LostModification ToModification(string[] row)
        {
            var (before, after) = (ToRow(row, row[2]), row[3] is "" ? null : ToRow(row, row[3]));
            var changed = ToTexts(JsonElement.Parse(row[4]));
            foreach (var (place, _) in before.Table.Columns.Index().Where(one => !changed.Contains(one.Item.Name)))
                after?.Values[place] = before.Values[place];
            return new(before, after, row[5] is "" ? null : ToRow(row, row[5], isOld: row[6] is "t"));
        }
    }

    Task<IReadOnlyList<string>> ListAsync(string sql) => session.ListAsync(sql, row => row[0]);

    static string?[] ToTexts(JsonElement array) => [.. array.EnumerateArray().Select(one => one.GetString())];

    static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
