using System.Text.Json.Serialization;
using Primacy.Export.RowComparison;

namespace Primacy.Saving.Copies;

/// <summary>The stored form of a gap. A hook of a later release may name a kind that this one lacks.</summary>
internal sealed record SavedGap(string? Kind, string? Subject, long Amount, string? Text)
{
    /// <inheritdoc cref="Gap.Limit"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? Limit { get; init; }

    /// <summary>Returns null if there is none.</summary>
    public static SavedGap[]? From(EquatableArray<Gap> gaps) => gaps is [] ? null : [.. gaps.Select(ToSaved)];

    /// <summary>Returns the gaps for stored sentences. One without a code is unknown, as in earlier releases.</summary>
    public static EquatableArray<Gap> Read(IEnumerable<SavedGap?>? codes, IEnumerable<string> sentences)
    {
        var byText = (codes ?? []).OfType<SavedGap>().ToLookup(one => one.Text);
        return [.. sentences.SelectMany(text => byText[text].Select(ToGap).DefaultIfEmpty(Gap.Unknown(text)))];
    }

    static SavedGap ToSaved(Gap gap) => new($"{gap.Kind}", gap.Subject, gap.Amount, gap.Text) { Limit = gap.Limit };

    static Gap ToGap(SavedGap saved) =>
        new(
            Enum.TryParse<GapKind>(saved.Kind, out var kind) ? kind : GapKind.Unknown,
            saved.Subject ?? "",
            saved.Text ?? "",
            saved.Amount
        )
        {
            Limit = saved.Limit,
        };
}
