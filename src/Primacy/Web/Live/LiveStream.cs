using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>
/// The events for one open page: everything at first, then what has changed. The newest state is read when the client
/// is ready for more, so that a slow client neither delays monitoring nor fills the memory. The buffers of the network
/// still hold minutes of events for a slow link, so the page measures their delay, and then opens a slow stream.
/// </summary>
/// <param name="mayContinue">Checked before each event; the stream ends if it returns false.</param>
internal sealed class LiveStream(PageRenderer show, Func<bool> mayContinue, bool isSlow, TimeProvider time)
{
    static readonly TimeSpan Spacing = TimeSpan.FromMilliseconds(200);

    static readonly TimeSpan SlowSpacing = TimeSpan.FromSeconds(2);

    /// <summary>The page reports a lost connection after missing a few of these.</summary>
    static readonly TimeSpan TickEvery = TimeSpan.FromSeconds(1);

    readonly Dictionary<string, SentRegion> _sent = [];

    public async IAsyncEnumerable<SseItem<string>> ReadAsync([EnumeratorCancellation] CancellationToken stop)
    {
        using var timer = new PeriodicTimer(isSlow ? SlowSpacing : Spacing, time);
        var (openedAt, lastSentAt) = (time.GetTimestamp(), long.MinValue);
        do
        {
            if (!mayContinue())
                yield break;
            var now = time.GetUtcNow().ToUnixTimeMilliseconds();
            var elapsed = (long)time.GetElapsedTime(openedAt).TotalMilliseconds;
            var page = show(isLive: true);
            var changes = new List<RegionChange>();
            foreach (var region in page.Regions)
            {
                if (await ChangeOf(region) is { } change)
                    changes.Add(change);
            }
            if (changes.Count == 0 && lastSentAt != long.MinValue && time.GetElapsedTime(lastSentAt) < TickEvery)
                continue;
            lastSentAt = time.GetTimestamp();
            yield return changes.Count > 0
                ? new SseItem<string>(
                    JsonSerializer.Serialize(
                        new ChangeMessage(now, elapsed, page.Title, changes),
                        LiveJson.Compact.ChangeMessage
                    ),
                    "change"
                )
                : new SseItem<string>(
                    JsonSerializer.Serialize(new TickMessage(now, elapsed), LiveJson.Compact.TickMessage),
                    "tick"
                );
        } while (await timer.WaitForNextTickAsync(stop));
    }

    async ValueTask<RegionChange?> ChangeOf(PageRegion region)
    {
        var before = _sent.GetValueOrDefault(region.Name);
        if (before is not null && before.Region.Fragments == region.Fragments)
            return null;
        var now = new SentRegion(region, new Dictionary<string, string>(region.Fragments.Count));
        Dictionary<string, string>? changed = null;
        foreach (var piece in region.Fragments)
        {
            var html = await piece.RenderedHtml;
            now.Html.Add(piece.Key, html);
            if (before?.Html.GetValueOrDefault(piece.Key) != html)
                (changed ??= []).Add(piece.Key, html);
        }
        _sent[region.Name] = now;
        var isSameOrder =
            before is not null
            && before
                .Region.Fragments.Select(piece => piece.Key)
                .SequenceEqual(region.Fragments.Select(piece => piece.Key));
        return isSameOrder && changed is null
            ? null
            : new RegionChange(
                region.Name,
                isSameOrder ? null : [.. region.Fragments.Select(piece => piece.Key)],
                changed ?? []
            );
    }

    sealed record SentRegion(PageRegion Region, Dictionary<string, string> Html);
}

/// <summary>An event with the changed parts of a page.</summary>
/// <param name="Now">The server's clock in milliseconds since 1970, from which the page calculates ages.</param>
/// <param name="Elapsed">The milliseconds since the stream began, from which the page calculates the delay.</param>
/// <param name="Title">The title of the browser tab.</param>
internal sealed record ChangeMessage(long Now, long Elapsed, string Title, IReadOnlyList<RegionChange> Regions);

/// <summary>JSON of the events that the page's script receives.</summary>
[JsonSerializable(typeof(ChangeMessage))]
[JsonSerializable(typeof(TickMessage))]
internal sealed partial class LiveJson : JsonSerializerContext
{
    /// <summary>
    /// Parsed as JSON and never embedded in a page, so HTML characters need no escapes, which would be a third of the
    /// size.
    /// </summary>
    public static LiveJson Compact { get; } =
        new(
            new JsonSerializerOptions
            {
                PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
                Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
            }
        );
}

/// <summary>A changed region.</summary>
/// <param name="Order">The keys of all fragments in the region; null if they are the same as before.</param>
/// <param name="Html">The changed fragments by key.</param>
internal sealed record RegionChange(
    string Name,
    IReadOnlyList<string>? Order,
    IReadOnlyDictionary<string, string> Html
);

/// <summary>An event that shows that the connection is alive.</summary>
/// <param name="Now">The server's clock in milliseconds since 1970.</param>
/// <param name="Elapsed">The milliseconds since the stream began.</param>
internal sealed record TickMessage(long Now, long Elapsed);
