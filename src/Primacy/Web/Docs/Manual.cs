using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Text.RegularExpressions;
using Markdig;
using Markdig.Extensions.AutoIdentifiers;
using Markdig.Extensions.Tables;
using Markdig.Renderers.Html;
using Markdig.Syntax;
using Markdig.Syntax.Inlines;
using Microsoft.AspNetCore.Html;
using Primacy.Analysis;

namespace Primacy.Web.Docs;

/// <summary>
/// The manual of this version. The program contains its files under their paths in the repository, and serves them
/// below /docs/.
/// </summary>
internal static partial class Manual
{
    public const string Root = "/docs/";

    const string Index = "docs/README.md";

    /// <summary>Links to the repository and to web pages are written the same way in all files.</summary>
    static readonly MarkdownPipeline s_pipeline = new MarkdownPipelineBuilder()
        .UsePipeTables()
        .UseAutoIdentifiers(AutoIdentifierOptions.GitHub)
        .DisableHtml()
        .Build();

    static readonly FrozenSet<string> s_files = EmbeddedFiles
        .Names.Where(name =>
            name is "CHANGELOG.md"
            || name.StartsWith("docs/", StringComparison.Ordinal)
            || name.StartsWith("deploy/", StringComparison.Ordinal)
        )
        .ToFrozenSet();

    static readonly ConcurrentDictionary<string, ManualPage> s_pages = new();

    /// <summary>Paths of all files, relative to the root of the repository.</summary>
    public static IReadOnlyCollection<string> Files => s_files;

    /// <summary>Returns the section that explains a verdict.</summary>
    public static string SectionOf(VerdictCode code) => $"{Root}paged#{code.Slug}";

    /// <summary>Returns the file at an address below <see cref="Root"/>; null if there is none.</summary>
    public static string? FindFile(string address) =>
        address.Length == 0
            ? Index
            : new[] { $"docs/{address}.md", $"docs/{address}", $"{address}.md", address }.FirstOrDefault(
                s_files.Contains
            );

    /// <summary>Returns a rendered page. The files do not change, so each is rendered once.</summary>
    public static ManualPage Page(string file) => s_pages.GetOrAdd(file, Render);

    public static Stream Open(string file) => EmbeddedFiles.Open(file)!;

    /// <summary>Returns the target of a link; null if the program does not contain it.</summary>
    /// <param name="link">The link as written in the file.</param>
    /// <param name="file">The file with the link.</param>
    public static string? Resolve(string link, string file)
    {
        if (link.StartsWith('#') || WebAddress().IsMatch(link))
            return link;
        var parts = link.Split('#', 2);
        var path = new Uri(new Uri($"file:///{file}"), parts[0]).AbsolutePath[1..];
        return s_files.Contains(path) ? AddressOf(path) + (parts.Length > 1 ? $"#{parts[1]}" : "") : null;
    }

    static string AddressOf(string file)
    {
        if (file == Index)
            return Root;
        var path = file.StartsWith("docs/", StringComparison.Ordinal) ? file[5..] : file;
        return Root + (path.EndsWith(".md", StringComparison.Ordinal) ? path[..^3] : path);
    }

    static ManualPage Render(string file)
    {
        using var reader = new StreamReader(Open(file));
        var document = Markdown.Parse(reader.ReadToEnd(), s_pipeline);
        foreach (var link in document.Descendants<LinkInline>())
            link.Url = Resolve(link.Url ?? "", file) ?? link.Url;
        foreach (var table in document.Descendants<Table>())
            LabelCells(table);
        var headings = document.OfType<HeadingBlock>().ToArray();
        return new ManualPage(
            TextOf(headings[0]),
            [
                .. headings
                    .Where(heading => heading.Level == 2)
                    .Select(heading => new ManualSection(heading.GetAttributes().Id ?? "", TextOf(heading))),
            ],
            new HtmlString(document.ToHtml(s_pipeline))
        );
    }

    /// <summary>Gives each cell the heading of its column. Phones show a row as a list, with these labels.</summary>
    static void LabelCells(Table table)
    {
        var headings = table.OfType<TableRow>().First(row => row.IsHeader).Select(TextOf).ToArray();
        foreach (var row in table.OfType<TableRow>().Where(row => !row.IsHeader))
        {
            foreach (var (heading, cell) in headings.Zip(row))
                cell.GetAttributes().AddProperty("data-label", heading);
        }
    }

    static string TextOf(MarkdownObject block) =>
        string.Concat(
            ((block as LeafBlock)?.Inline ?? block)
                .Descendants()
                .Select(part =>
                    part switch
                    {
                        LiteralInline text => text.Content.ToString(),
                        CodeInline code => code.Content,
                        _ => "",
                    }
                )
        );

    [GeneratedRegex("^(https?|mailto):")]
    private static partial Regex WebAddress();
}

/// <summary>A rendered page of the manual.</summary>
/// <param name="Sections">The sections, for the table of contents.</param>
internal sealed record ManualPage(string Title, IReadOnlyList<ManualSection> Sections, HtmlString Body);

/// <summary>An entry of a page's table of contents.</summary>
/// <param name="Id">The anchor.</param>
internal sealed record ManualSection(string Id, string Title);
