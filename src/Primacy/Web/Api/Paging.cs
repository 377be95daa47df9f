using System.Globalization;

namespace Primacy.Web.Api;

/// <summary>A page of a list, and the link to the next one. See https://www.rfc-editor.org/rfc/rfc8288.</summary>
internal sealed class Paging(ApiRequest request)
{
    public const int LimitMax = 1000;

    public int Limit { get; } = ParseLimit(request.Query("limit"));

    /// <summary>The key of the item before the page; null for the first page.</summary>
    public string? After { get; } = request.Query("after");

    /// <summary>Returns <see cref="After"/> as the id of a numbered item, such as "a delivery".</summary>
    public long? AfterId(string item)
    {
        if (After is null)
            return null;
        return long.TryParse(After, NumberStyles.None, CultureInfo.InvariantCulture, out var id)
            ? id
            : throw new RequestException(400, $"'after' must be the id of {item}, got '{After}'.");
    }

    /// <summary>Returns the page of a list that is in memory.</summary>
    public IReadOnlyList<T> PageOf<T>(IEnumerable<T> all, Func<T, string> key) =>
        Page((After is null ? all : all.SkipWhile(one => key(one) != After).Skip(1)).Take(Limit), key);

    /// <summary>Returns the items, and links to the next page if this one is full and may not be the last.</summary>
    public IReadOnlyList<T> Page<T>(IEnumerable<T> items, Func<T, string> key)
    {
        T[] page = [.. items];
        if (page.Length < Limit)
            return page;
        var context = request.Context;
        var query = context
            .Request.Query.Where(pair => pair.Key is not "after")
            .SelectMany(pair => pair.Value.Select(value => $"{Escaped(pair.Key)}={Escaped(value ?? "")}"))
            .Append($"after={Escaped(key(page[^1]))}");
        context.Response.Headers.Link = $"<{context.Request.Path}?{string.Join('&', query)}>; rel=\"next\"";
        return page;
    }

    static int ParseLimit(string? text) =>
        (text is null ? LimitMax : HttpContextExtensions.ParseNumber(text)) is int limit and >= 1 and <= LimitMax
            ? limit
            : throw new RequestException(400, $"'limit' must be a number from 1 to {LimitMax}.");

    static string Escaped(string text) => Uri.EscapeDataString(text);
}
