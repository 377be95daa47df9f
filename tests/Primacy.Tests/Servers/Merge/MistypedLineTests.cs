using System.Text.RegularExpressions;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>A line about a transaction that cannot take effect stops the merge, whatever its verb is.</summary>
public sealed class MistypedLineTests
{
    const string Database = "postgres";
    const string Facts = """ '{"case":"1","seen":[],"fingerprint":"0"}'""";
    const string Twins = """ '{"timeline":"00000002","twins":[]}'""";

    /// <summary>The words before the IDs, and those after the time.</summary>
    static readonly (string Head, string Tail)[] Forms =
    [
        ("same", ""),
        ("same", Twins),
        ("wait", Twins),
        ("distinct", ""),
        ("redone", ""),
        ("unrelated", ""),
        ("skip", ""),
        ("review same", Facts),
    ];

    [Fact]
    [Trait("Category", "Long")]
    public async Task Line_WithAWrongIdOrTime_OrAWordTooFewOrTooMany_StopsTheMerge()
    {
        using var home = new TemporaryDirectory();
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        var terminal = new Terminal(
            new() { ["XDG_STATE_HOME"] = home.Path, ["PGPASSWORD"] = lab.Servers.Lab.Password }
        );
        await lab.Servers.RunAsync(Lost, "CREATE TABLE payments (id int PRIMARY KEY)", "CHECKPOINT");
        await lab.Servers.SplitAsync(Kept);
        var id = await lab.RunAsync(Lost, Database, "SELECT txid_current(); INSERT INTO payments VALUES (1)");
        var other = await lab.RunAsync(Lost, Database, "SELECT txid_current(); INSERT INTO payments VALUES (2)");
        await lab.ExportAsync();
        var report = await RunAsync("", "--skip", id, "--output", "html");
        var time = Regex.Match(report.Out, $@"skip {id} at ([\d.]+)").Groups[1].Value;

        foreach (var (head, tail) in Forms)
        {
            var right = await RunAsync($"[{Database}]\n{head} {id} at {time}{tail}", "--dry-run", "--yes");
            Assert.DoesNotContain("line 2", right.Error, StringComparison.Ordinal);
            string[] wrong =
            [
                .. ListMistakes(id, other, time).Select(words => $"[{Database}]\n{head} {words}{tail}"),
                $"[{Database}]\n{head} {id} at {time}{tail} {other}",
                $"[postgers]\n{head} {id} at {time}{tail}",
                $"[postgers]\n{head} {id} at {time[..^1]}{tail}",
                // A report about another loss is no mistake.
                .. tail is Facts ? (string[])[] : [$"[{Database}]\n{head} {id} at 20200101000000.000000{tail}"],
            ];
            foreach (var file in wrong)
            {
                var run = await RunAsync(file, "--yes", "--auto");
                Assert.Equal((file, ""), (file, await lab.ListAsync(Kept, Database, "TABLE payments")));
                Expect(run, 1, "decisions, line 2: ");
            }
        }
        Expect(await RunAsync($"same {id} at {time}", "--yes", "--auto"), 0);
        Assert.Equal("(2)", await lab.ListAsync(Kept, Database, "TABLE payments"));

        Task<CliRun> RunAsync(string decisions, params string[] options)
        {
            File.WriteAllText(home["decisions"], decisions);
            return terminal.RecoverAsync([
                .. lab.ListRecoverOptions(Database),
                "--decisions",
                home["decisions"],
                .. options,
            ]);
        }
    }

    static string[] ListMistakes(string id, string other, string time) =>
        [
            $"{id} at {time[..^1]}",
            $"{id} at {time}0",
            $"{id} at {time[..^1]}{(time[^1] is '0' ? 1 : 0)}",
            $"{id} at {time.Replace('.', ',')}",
            $"{id}0 at {time}",
            $"0{id} at {time}",
            $"{id}, at {time}",
            $"{other} at {time}",
            $"{id}",
            $"{id} at",
            $"{id} {time}",
            $"at {time}",
            $"transaction {id} at {time}",
            $"{id} at at {time}",
            $"{id} at {time} {other}",
        ];
}
