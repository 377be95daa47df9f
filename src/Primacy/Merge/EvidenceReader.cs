using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Merge.Decisions;
using Primacy.Merge.Pairing;
using Primacy.Merge.Proposals;
using Primacy.Postgres;

namespace Primacy.Merge;

/// <summary>Reads the rows of both servers during a dry run, for its pairs and its suggested sums.</summary>
/// <param name="known">The evidence of an earlier dry run, which spares another search.</param>
internal sealed class EvidenceReader(MergeSession session, string database, RowEvidence? known)
{
    const string Tables = "merge_compared_tables JOIN merge_tables AS t USING (root, staged)";

    /// <summary>Returns a row if work is missing, and this server has had a commit since the fork.</summary>
    const string MayHavePairsSql = """
        SELECT first FROM first_after_fork() AS first
         WHERE EXISTS (SELECT FROM merge_transactions WHERE g NOT IN (SELECT g FROM merge_held WHERE state = 'earlier'))
           AND NOT EXISTS (SELECT FROM merge_restore WHERE needs_choice)
           AND EXISTS (SELECT FROM (SELECT generate_series(first, first + count_ids_from(first) - 1)) AS used (id)
                        WHERE status_of(id) IS DISTINCT FROM 'aborted')
        """;

    RowEvidence? _evidence = known;
    TransactionDecision[] _waits = [];

    /// <summary>True if the search has not read the lost rows, because no newer row could repeat them.</summary>
    bool _lacksLostRows;

    /// <summary>Lets the pairs wait. It precedes the decisions, so that one dry run is enough.</summary>
    public async Task HoldPairsAsync()
    {
        if (_evidence is null && await session.ListTextsAsync(MayHavePairsSql) is [_])
            _evidence = await TrySearchAsync(needsSums: false);
        if (_evidence is not { Pairs: [_, ..] pairs, At: var at })
            return;
        WorkPair[] undecided = [.. pairs.Where(pair => !pair.IsDecided(at))];
        await MaskAsync(undecided);
        _waits = [.. (await ReadAnswersAsync()).ListWaits(undecided)];
        await session.RunAsync(DecisionStatements.LoadWaits(_waits));
    }

    /// <summary>Adds the questions about pairs, and the suggested sums.</summary>
    public async Task<MergeResult> AddToAsync(MergeResult result)
    {
        // Without newer rows, a sum can still free the work after a skipped transaction.
        if (result.Held > 0 && (_evidence is null || _lacksLostRows))
            _evidence = await TrySearchAsync(needsSums: true);
        return _evidence is null ? result : await AddAsync(result, _evidence);
    }

    /// <summary>A failed search does not fail the recovery: equal rows make work wait without it.</summary>
    async Task<RowEvidence> TrySearchAsync(bool needsSums)
    {
        await session.RunAsync(new MergeStatement("SAVEPOINT pairs"));
        RowEvidence? found = null;
        try
        {
            found = await SearchAsync(needsSums);
        }
        catch (ServerErrorException fault)
        {
            session.Warn?.Invoke($"the search for repeated work in {database} has failed: {fault.MessageText}");
        }
        await session.RunAsync(new MergeStatement("ROLLBACK TO pairs; RELEASE pairs"));
        return found
            ?? RowEvidence.Of([], [], isWholeLoss: true, default) with
            {
                PartlyCompared = await session.ListTextsAsync("SELECT name FROM merge_tables ORDER BY 1"),
            };
    }

    async Task<RowEvidence> SearchAsync(bool needsSums)
    {
        await session.RunAsync(new MergeStatement(MergeSql.Read("PairRows")));
        var tables = await ReadTablesAsync();
        var primary = await ReadPrimaryAsync(tables);
        var others = await session.ListTextsAsync(
            "SELECT id FROM merge_sizes WHERE id > 0 EXCEPT SELECT id FROM merge_carried "
                + "EXCEPT TABLE merge_compared LIMIT 1"
        );
        _lacksLostRows = !needsSums && primary is [];
        var lost = _lacksLostRows ? [] : await ReadLostAsync(tables);
        var now = (await session.ListAsync("SELECT clock_timestamp() AS now"))[0].Time("now");
        return RowEvidence.Of(lost, primary, isWholeLoss: others is [], now) with
        {
            PartlyCompared = await session.ListTextsAsync(
                "SELECT DISTINCT root::text FROM merge_uncompared ORDER BY 1"
            ),
        };
    }

    async Task<MergeResult> AddAsync(MergeResult result, RowEvidence evidence)
    {
        var question = await ReadAnswersAsync();
        var byDecision = evidence.Pairs.Where(question.IsOpen).ToLookup(pair => pair.IsDecided(evidence.At));
        WorkPair[] open = [.. byDecision[false]];
        await MaskAsync(open);
        List<MergeQuestion> questions =
        [
            .. open.GroupBy(pair => pair.MainTable)
                .Select(pairs => question.Create([.. pairs], evidence.Chance[pairs.Key])),
        ];
        if (await ReadOtherWaitsAsync(open) is [_, ..] others)
            questions.Add(PairQuestion.OfEarlierPairs(others));
        return result with
        {
            Evidence = evidence,
            PartlyCompared = evidence.PartlyCompared,
            ImpliedDecisions = [.. byDecision[true].Select(question.FormatSame)],
            Waits = [.. _waits.Select(one => one.Format())],
            Proposals = result.Held > 0 ? evidence.Sums : [],
            Questions =
            [
                .. questions,
                .. result
                    .Questions.Select(later => later with { Dependent = later.Dependent || questions is not [] })
                    .Select(one => evidence.Sums.Aggregate(one, Suggest)),
            ],
        };
    }

    /// <summary>Where a question offers to add up the column, it then offers the sum that checks each row.</summary>
    static MergeQuestion Suggest(MergeQuestion question, Proposal sum)
    {
        var adding = $"add {sum.Subject}";
        var lines = string.Join('\n', sum.Lines);
        return question with
        {
            Schema =
                question.Schema?.Yes == adding
                    ? question.Schema with
                    {
                        Yes = lines,
                        Suggestion = "yes",
                        Evidence = sum.Evidence,
                    }
                    : question.Schema,
            Choices =
            [
                .. question.Choices.Select(one =>
                    one.Line == adding ? new(one.Number, $"{one.Label}, where {sum.Evidence}", lines) : one
                ),
            ],
        };
    }

    async Task MaskAsync(WorkPair[] pairs)
    {
        ComparedRow[] rows = [.. pairs.SelectMany(PairDescription.ListSources).Distinct()];
        var masks = await MaskedValues.ReadAsync(
            session,
            from row in rows
            from cell in row.Cells
            select new MaskedValues.Cell(row.Table.Name, cell.Column.Name, cell.Value)
        );
        foreach (var table in rows.Select(row => row.Table).Distinct())
        {
            foreach (var column in table.Columns)
                column.Mask = value => masks.Show(table.Name, column.Name, value);
        }
    }

    /// <summary>Reads the pairs that wait, but whose twins have changed since.</summary>
    Task<IReadOnlyList<QuestionItem>> ReadOtherWaitsAsync(WorkPair[] found)
    {
        var ids = SqlText.ArrayOf(found.SelectMany(pair => pair.Work).Select(work => $"{work.Id}"), "int8");
        return session.ListAsync($"SELECT * FROM list_waits({ids})", ToWaitingPair);
    }

    static QuestionItem ToWaitingPair(NamedRow row)
    {
        var distinct = new TransactionDecision(Verb.Distinct, [.. row.Numbers("ids")], row.Text("anchor"));
        // A line is printed and saved, which an invisible character of a key survives only as an escape.
        var twins = row.TextOrNull("twins") is { } json ? JsonNode.Parse(json)!.ToJsonString() : null;
        var same = distinct with { Verb = Verb.Same, Twins = twins };
        return new(row.Numbers("ids"), row.Time("committed"), row.Text("content"), same.Format(), distinct.Format())
        {
            Twins = row.Flag("is_current") ? row.Text("twins") : "",
        };
    }

    async Task<PairQuestion> ReadAnswersAsync()
    {
        var answers = await session.ListAsync(
            "SELECT verb, id FROM merge_pair_answers UNION ALL SELECT 'skip', id FROM merge_skipped "
                + "UNION ALL SELECT 'wait', unnest(ids) FROM merge_waits",
            row => (Verb: row.Text("verb"), Id: row.Number("id"))
        );
        var twins = await session.ListAsync(
            "SELECT name, key, value FROM merge_named_twins, jsonb_each_text(lost)",
            row => (row.Text("name"), row.Text("key"), row.Text("value"))
        );
        return new((await session.ListTextsAsync("SELECT current_timeline()"))[0], [.. answers], [.. twins]);
    }

    async Task<Dictionary<string, ComparedTable>> ReadTablesAsync()
    {
        var columns = await session.ListAsync(
            "SELECT root, name, full_name, role, parent, is_unique, is_naming, rule, is_number, "
                + "is_timestamp FROM merge_compared_columns ORDER BY number",
            row => (Table: row.Text("root"), Column: ToColumn(row))
        );
        var byTable = columns.ToLookup(one => one.Table, one => one.Column);
        var tables = await session.ListAsync(
            "SELECT root, inserters FROM merge_compared_tables",
            row => (Name: row.Text("root"), Inserters: row.Number("inserters"))
        );
        var keys = (await session.ListAsync("TABLE merge_compared_keys")).ToLookup(row => row.Text("root"), ToKey);
        return tables.ToDictionary(
            one => one.Name,
            one => new ComparedTable(one.Name, [.. byTable[one.Name]], [.. keys[one.Name]])
            {
                Inserters = one.Inserters,
            }
        );

        UniqueKey ToKey(NamedRow row) =>
            new(
                [
                    .. byTable[row.Text("root")]
                        .IntersectBy(ToTexts(JsonElement.Parse(row.Text("columns"))), one => one.Name),
                ],
                row.Flag("confirms_pairs")
            );

        static ComparedColumn ToColumn(NamedRow row) =>
            new()
            {
                Name = row.Text("name"),
                FullName = row.Text("full_name"),
                Role = Enum.Parse<ColumnRole>(row.Text("role")),
                Parent = row.TextOrNull("parent"),
                IsUnique = row.Flag("is_unique"),
                IsNaming = row.Flag("is_naming"),
                IsSum = row.Text("rule") is "add",
                HasRule = row.Text("rule") is not "",
                IsNumber = row.Flag("is_number"),
                IsTimestamp = row.Flag("is_timestamp"),
            };
    }

    async Task<ComparedRow[]> ReadPrimaryAsync(Dictionary<string, ComparedTable> tables)
    {
        var rows = await session.ListAsync(
            $"SELECT root, list_newer_rows(t) AS fields FROM {Tables} WHERE has_inserts",
            row => ToRow(tables[row.Text("root")], JsonElement.Parse(row.Text("fields")))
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
                + "FROM merge_tables AS t JOIN merge_compared_tables USING (root), list_compared_changes(t) ORDER BY r"
        );
        var inserts = changes
            .Where(row => row.Text("before") is "")
            .ToLookup(row => row.Text("id"), row => ToRow(row, "after"));
        var modifications = changes
            .Where(row => row.Text("before") is not "")
            .ToLookup(row => row.Text("id"), ToModification);
        return await session.ListAsync(
            "SELECT id, committed FROM merge_compared JOIN merge_transactions USING (id) ORDER BY 2, 1",
            row => new LostWork(
                row.Number("id"),
                row.Time("committed"),
                [.. inserts[row.Text("id")]],
                [.. modifications[row.Text("id")]]
            )
        );

        ComparedRow ToRow(NamedRow row, string column, bool isOld = false) =>
            new(tables[row.Text("root")], row.Number("id"), ToTexts(JsonElement.Parse(row.Text(column))))
            {
                IsOld = isOld,
            };

        // An export has only the changed values of an update.
        LostModification ToModification(NamedRow row)
        {
            var (before, after) = (ToRow(row, "before"), row.Text("after") is "" ? null : ToRow(row, "after"));
            var changed = ToTexts(JsonElement.Parse(row.Text("changed")));
            foreach (var (place, _) in before.Table.Columns.Index().Where(one => !changed.Contains(one.Item.Name)))
                after?.Values[place] = before.Values[place];
            return new(
                before,
                after,
                row.Text("kept") is "" ? null : ToRow(row, "kept", isOld: row.Flag("is_untouched"))
            );
        }
    }

    static string?[] ToTexts(JsonElement array) => [.. array.EnumerateArray().Select(one => one.GetString())];
}
