using System.Text.Json;
using CsCheck;
using Xunit;

namespace Primacy.Merge.Decisions;

public sealed class DecisionParserTests
{
    const int Iterations = 5_000;
    const string Time = "20260301030002.500000";
    const string Twins = """{"timeline":"00000002","twins":[["public.orders",{"id":"17"},{"id":"it's # 1"}]]}""";
    const string Facts = """{"case":"1","seen":[],"fingerprint":"2"}""";

    static readonly string[] Insertions = ["", "", " ", "0", " 7 ", " at ", "'", ","];

    /// <summary>Any text, with the characters that need quotes. It has no letter of a keyword.</summary>
    static readonly Gen<string> Words = Gen.String[Gen.Char["xyZé.*'\"# \t,0"], 0, 6];

    static readonly Gen<NameDecision> NameDecisions =
        from verb in VerbsAbout(isTransaction: false)
        from names in Words.Array[1, verb.Takes(Clauses.Term) || verb.Takes(Clauses.Seconds) ? 1 : 3]
        from words in Words.Array[4]
        from has in Gen.Bool.Array[2]
        from seconds in Gen.Long[0, 999_999_999_999]
        select new NameDecision(verb, [.. names])
        {
            Parent = verb.Takes(Clauses.Parent) ? words[0] : null,
            Condition = verb.Takes(Clauses.Scope) && has[0] ? (words[1], words[2]) : null,
            Prefix = verb.Takes(Clauses.Scope) && has[1] ? words[3] : null,
            IsOtherwise = verb.Takes(Clauses.Otherwise) && has[0],
            Fork = verb.Takes(Clauses.Fork) && has[1] ? "0/A0" : null,
            Term = verb.Takes(Clauses.Term) ? new(has[0] ? 1 : -1, has[1] ? words[0] : null, words[1], words[2]) : null,
            Seconds = verb.Takes(Clauses.Seconds) ? seconds : null,
        };

    static readonly Gen<ReportChoice> Choices = Gen.OneOf(
        Gen.Enum<Verb>().Where(verb => verb.Syntax().IsChoice).Select(verb => new ReportChoice(verb, Facts)),
        NameDecisions.Select(answer => new ReportChoice(
            null,
            $$"""{{Facts[..^1]}},"line":"{{JsonEncodedText.Encode(answer.Format())}}"}""",
            answer
        ))
    );

    static readonly Gen<TransactionDecision> TransactionDecisions =
        from verb in VerbsAbout(isTransaction: true)
        from ids in Gen.Long[1, uint.MaxValue].Array[1, 4]
        from microseconds in Gen.Long[0, 1L << 51]
        from hasTwins in Gen.Bool
        from choice in Choices
        let time = TransactionDecision.FormatTime(DateTimeOffset.UnixEpoch.AddTicks(microseconds * 10))
        select new TransactionDecision(verb, [.. ids], time)
        {
            Twins = verb.Takes(Clauses.Twins) && hasTwins ? Twins : null,
            Choice = verb is Verb.Review ? choice : null,
        };

    /// <summary>Lines as releases have stored them, or as people type them, and their meaning.</summary>
    static readonly Dictionary<string, Decision> Samples = new()
    {
        ["Add t.x 'my t.y'# sums"] = new NameDecision(Verb.Add, ["t.x", "my t.y"]),
        ["kept t.x OTHERWISE AT 0/a0"] = new NameDecision(Verb.Kept, ["t.x"]) { IsOtherwise = true, Fork = "0/A0" },
        ["omit at t"] = new NameDecision(Verb.Omit, ["at", "t"]),
        ["repeated at t"] = new NameDecision(Verb.Repeated, ["at", "t"]),
        ["plain t.a#b after ''"] = new NameDecision(Verb.Plain, ["t.a#b"]) { Prefix = "" },
        ["reference n.a t.id after 'o''k ' when kind = ''"] = new NameDecision(Verb.Reference, ["n.a"])
        {
            Parent = "t.id",
            Prefix = "o'k ",
            Condition = ("kind", ""),
        },
        ["sum p.n - 1 where c.p = p.id"] = new NameDecision(Verb.Sum, ["p.n"]) { Term = new(-1, null, "c.p", "p.id") },
        ["later s.expiry by 3600"] = new NameDecision(Verb.Later, ["s.expiry"]) { Seconds = 3600 },
        [$"Skip\t740 '745' AT '{Time}' # mine"] = new TransactionDecision(Verb.Skip, [740, 745], Time),
        [$"review wait 740 at unknown '{Facts}'"] = new TransactionDecision(Verb.Review, [740], null)
        {
            Choice = new(Verb.Wait, Facts),
        },
    };

    public static TheoryData<string> SampleLines => [.. Samples.Keys];

    [Theory]
    [MemberData(nameof(SampleLines))]
    public void Line_KeepsItsMeaning(string line) => Assert.Equal(Samples[line], DecisionParser.Parse(line).Decision);

    [Theory]
    [InlineData("keep t.x", "keep is not a decision")]
    [InlineData("reference t.x when a = b", "reference lacks a name")]
    [InlineData("kept otherwise at 0/A0", "kept lacks a name")]
    [InlineData("kept t.x at 03000060", "'03000060' is not the position of a fork")]
    [InlineData($"repeated orders at {Time}", "is not the position of a fork")]
    [InlineData("sum p.n * 1 where c.p = p.id", "sum needs")]
    [InlineData("later s.expiry by 1h", "later lacks its seconds")]
    [InlineData($"same 740, 741 at {Time}", "'740,' is not an ID")]
    [InlineData($"same 740 at {Time} 741", "the list of rows after the time is damaged")]
    [InlineData($"review omit 740 at {Time} '{Facts}'", "the choice from a report is damaged")]
    [InlineData($"review answer 740 at {Time} '{Facts}'", "the choice from a report is damaged")]
    public void Line_Invalid_IsReportedWithItsPlace(string line, string fault)
    {
        var error = Assert.Throws<DecisionException>(() => DecisionParser.Parse(line).Require("shop.txt, line 3"));

        Assert.StartsWith("shop.txt, line 3: ", error.Message, StringComparison.Ordinal);
        Assert.Contains(fault, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Decision_Formatted_IsReadAsItself() =>
        Gen.OneOf(NameDecisions.Select(Decision (one) => one), TransactionDecisions.Select(Decision (one) => one))
            .ForAll(
                decision => Assert.Equal(decision, DecisionParser.Parse($" {decision.Format()} # it's so").Decision),
                Iterations
            );

    /// <summary>A slip may give another valid line, as with other digits, but no word may be passed over.</summary>
    [Fact]
    public void LineAboutTransactions_WithASlip_IsInvalidOrMeansAllItsWords() =>
        Gen.Select(
                TransactionDecisions,
                Gen.Int[0, 1000],
                Gen.Int[0, 8],
                Gen.Int[0, Insertions.Length - 1].Select(index => Insertions[index])
            )
            .ForAll(
                (decision, position, removed, inserted) =>
                {
                    var line = decision.Format();
                    var start = position % Math.Min(line.Length + 1, 100);
                    var parsed = DecisionParser.Parse(
                        line[..start] + inserted + line[Math.Min(start + removed, line.Length)..]
                    );
                    Assert.NotEqual(parsed.Error is null, parsed.Decision is null);
                    if (parsed.Decision is not TransactionDecision read)
                        return;
                    Assert.Equal(parsed.Words, DecisionParser.Parse(read.Format()).Words);
                    Assert.Equal(Time.Length, read.Time?.Length);
                },
                Iterations
            );

    static Gen<Verb> VerbsAbout(bool isTransaction) =>
        Gen.Enum<Verb>().Where(verb => verb.Syntax().Subject is Subject.Transaction == isTransaction);
}
