using System.Text.Json;
using System.Text.RegularExpressions;
using Primacy.Lab;
using Xunit;

namespace Primacy.Tests.Merge;

/// <summary>The result of <c>primacy recover --yes</c> with the export of one database.</summary>
/// <param name="Error">The errors and warnings.</param>
/// <param name="Output">The standard output, which is JSON unless the options name another format.</param>
internal sealed partial record RecoverRun(int Exit, string Error, string Output)
{
    /// <summary>The lists with the fates of rows. Questions are left out, because they repeat the reasons.</summary>
    static readonly string[] Lists = ["tables", "heldBack", "keys", "overlaps", "caveats", "notApplied", "omitted"];

    public JsonElement Json => JsonElement.Parse(Output);

    /// <summary>
    /// The counts, and then a line for each item of the lists in the JSON, with its values:
    /// <code>
    /// 1 carried, 1 held back, 0 carried by an earlier run, 0 skipped
    /// heldBack: both sides changed public.account.balance,741
    /// keys: public.customer,id,11,12
    /// </code>
    /// </summary>
    public string Text
    {
        get
        {
            var json = Json;
            var copy = Assert.Single(json.GetProperty("copies").EnumerateArray());
            var database = Assert.Single(copy.GetProperty("databases").EnumerateArray());
            var counts =
                $"{json.GetProperty("applied")} carried, {json.GetProperty("held")} held back, "
                + $"{json.GetProperty("earlier")} carried by an earlier run, {json.GetProperty("skipped")} skipped";
            return string.Join(
                '\n',
                [counts, .. Lists.SelectMany(name => ListLines(database, name)), .. ListLines(copy, "gaps")]
            );
        }
    }

    /// <summary>Each run has a new home directory, so it gets no answers that an earlier run has kept.</summary>
    /// <param name="on">The number of the primary.</param>
    /// <param name="decisions">The content of a file of decisions; empty for no file.</param>
    public static async Task<RecoverRun> TryAsync(
        LabCluster lab,
        int on,
        string export,
        string decisions = "",
        params string[] options
    )
    {
        using var home = new TemporaryDirectory();
        await File.WriteAllTextAsync(home["decisions.txt"], decisions, TestContext.Current.CancellationToken);
        var terminal = new Terminal(new() { ["XDG_STATE_HOME"] = home.Path });
        string[] file = decisions is "" ? [] : ["--decisions", home["decisions.txt"]];
        string[] format = options.Contains("--output") ? [] : ["--output", "json"];
        var primary = LabPsql.ConnectionOf(lab.Instances[on - 1], "postgres");
        var run = await terminal.RecoverAsync([
            "--from",
            export,
            "--primary",
            primary,
            "--yes",
            .. file,
            .. format,
            .. options,
        ]);
        return new(run.Exit, Progress().Replace(run.Error, ""), terminal.Output);
    }

    /// <summary>Requires that the merge does not fail, and returns its <see cref="Text"/>.</summary>
    public static async Task<string> MergeAsync(
        LabCluster lab,
        int on,
        string export,
        string decisions = "",
        params string[] options
    )
    {
        var run = await TryAsync(lab, on, export, decisions, options);
        Assert.True(run.Exit is 0 or 3, run.Error);
        return run.Text;
    }

    public void AssertFailed(string message)
    {
        Assert.Contains(message, Error, StringComparison.Ordinal);
        Assert.Equal(1, Exit);
    }

    static IEnumerable<string> ListLines(JsonElement parent, string name)
    {
        var value = parent.GetProperty(name);
        JsonElement[] items = value.ValueKind switch
        {
            JsonValueKind.Array => [.. value.EnumerateArray()],
            JsonValueKind.Null => [],
            _ => [value],
        };
        return items.Select(item => $"{name}: {Flatten(item)}");
    }

    static string Flatten(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => string.Join(',', value.EnumerateObject().Select(one => Flatten(one.Value))),
            JsonValueKind.Array => string.Join(' ', value.EnumerateArray().Select(Flatten)),
            _ => $"{value}",
        };

    /// <summary>The line that a slow step prints.</summary>
    [GeneratedRegex(@"^.* … \d+ s(, about \d+ s left)?\n", RegexOptions.Multiline)]
    private static partial Regex Progress();
}
