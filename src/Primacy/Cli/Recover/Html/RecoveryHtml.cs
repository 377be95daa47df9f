using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.RegularExpressions;
using Primacy.Analysis;

namespace Primacy.Cli.Recover.Html;

/// <summary>
/// Writes the report for the application's team: one HTML file with its data, style and script.
/// It is all ASCII, so that a shell with another encoding damages neither a value nor a hash.
/// </summary>
internal static partial class RecoveryHtml
{
    static readonly string[] Styles = ["assets/page.css", "report/report.css"];

    /// <summary>The parts of one module, since a file without requests can import nothing.</summary>
    static readonly string[] Scripts =
    [
        "data",
        "elements",
        "titles",
        "search",
        "chart",
        "decisions",
        "file",
        "group",
        "comparison",
        "details",
        "schema",
        "main",
    ];

    /// <param name="cluster">Its name; null if the command has named only a directory.</param>
    public static void Write(
        TextWriter output,
        RecoveryReport report,
        string? cluster,
        ReportCommands commands,
        DateTimeOffset now
    )
    {
        var summary = new ReportSummary(report);
        var content = ReportContent.Select(summary.Databases);
        var name = cluster ?? string.Join(", ", summary.Databases.Select(one => one.Database).Distinct());
        var data = new ReportData(name, commands.Merge, HumanReadable.Utc(now), summary.DrawChart(), content.Databases);
        var (style, script) = (EscapeCss(Read(Styles)), Read(Scripts.Select(part => $"report/{part}.js")));
        var warnings = summary.ListWarnings().Concat(content.ListOmissions(commands.Csv));
        Dictionary<string, string> parts = new()
        {
            ["policy"] =
                $"default-src 'none'; base-uri 'none'; form-action 'none'; style-src {Hash(style)}; "
                + $"script-src {Hash(script)}; require-trusted-types-for 'script'",
            ["name"] = Encode(name),
            ["created"] = Encode(data.Created),
            ["icon"] = EmbeddedFiles.ReadText("assets/icon.svg"),
            ["tone"] = summary.IsSettled ? "none" : "warning",
            ["summary"] = string.Concat(summary.ListSentences().Select(text => $"<p>{Encode(text)}</p>")),
            ["warnings"] = string.Concat(warnings.Distinct().Select(text => $"<li>{Encode(text)}</li>")),
            // The default encoder escapes "<", so that no value can end the element.
            ["data"] = JsonSerializer.Serialize(data, ReportJson.Default.ReportData),
            ["style"] = style,
            ["script"] = script,
        };
        output.Write(Placeholder().Replace(Read(["report/report.html"]), found => parts[found.Groups[1].Value]));
    }

    /// <summary>A browser normalizes line endings before it compares a hash.</summary>
    static string Read(IEnumerable<string> names) =>
        string.Join('\n', names.Select(EmbeddedFiles.ReadText)).ReplaceLineEndings("\n");

    static string Hash(string text) =>
        $"'sha256-{Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes(text)))}'";

    static string Encode(string text) => HtmlEncoder.Default.Encode(HiddenCharacters.ReplaceWithSpaces(text));

    static string EscapeCss(string css) =>
        string.Concat(css.EnumerateRunes().Select(rune => rune.IsAscii ? $"{rune}" : $"\\{rune.Value:x} "));

    [GeneratedRegex(@"\{\{(\w+)\}\}")]
    private static partial Regex Placeholder();
}

/// <summary>The commands that a report names. They select the same servers and the same copy.</summary>
internal sealed record ReportCommands(string Merge, string Csv);
