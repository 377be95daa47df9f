using RazorSlices;

namespace Primacy.Web.Pages;

/// <summary>The parts of a page that change while it is open.</summary>
/// <param name="Title">The title of the browser tab.</param>
/// <param name="Regions">The regions, always in the same order.</param>
internal sealed record PageContent(string Title, IReadOnlyList<PageRegion> Regions)
{
    public PageRegion this[string region] => Regions.First(one => one.Name == region);
}

/// <summary>
/// A part of a page that is sent again when it has changed. The root element of its template has the key in
/// <c>data-piece</c>.
/// </summary>
/// <param name="key">The key by which the page's script finds the element.</param>
/// <param name="slice">Creates the template with its model.</param>
internal sealed class PageFragment(string key, Func<RazorSlice> slice)
{
    Task<string>? _html;

    public string Key => key;

    public RazorSlice CreateTemplate() => slice();

    /// <summary>Rendered once for all clients.</summary>
    public Task<string> RenderedHtml => _html ??= slice().RenderAsync(VisibleHtmlEncoder.Encoder).AsTask();
}

/// <summary>A section of a cluster's page that can be folded.</summary>
/// <param name="Note">Its result in a few words, which stays visible; null if it has none.</param>
internal sealed record Fold(string Key, string Title, Func<RazorSlice> Content, string? Note = null)
{
    public bool IsOpen { get; init; }
}

/// <summary>A place on a page with its fragments, in order.</summary>
/// <param name="Name">The name, in the element's <c>data-region</c>.</param>
/// <param name="Fragments">The fragments, each with a unique key.</param>
internal sealed record PageRegion(string Name, IReadOnlyList<PageFragment> Fragments);

/// <summary>Renders the newest state of a page.</summary>
/// <param name="isLive">Whether it is for the script, which updates the ages itself.</param>
internal delegate PageContent PageRenderer(bool isLive);
