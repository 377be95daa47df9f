using System.Globalization;
using Primacy.Analysis;

namespace Primacy.Merge.Review;

/// <summary>The choices that skip work, alone or with what cannot be applied without it.</summary>
internal sealed class SkipChoices(WaitingWork work)
{
    public ChoiceDraft[] Offer(IReadOnlyList<long> ids)
    {
        var dependents = work.ListDependents(ids, onlyCertain: true);
        var alone = new ChoiceDraft(
            "skip",
            "Skip this work",
            "None of these lost transactions is applied. Work that needs their rows keeps waiting."
        )
        {
            Settles = Name(ids),
        };
        if (dependents is [])
            return [alone];
        var later = HumanReadable.Count(dependents.Length, "later transaction");
        return
        [
            alone,
            new("skip", "Skip it with what depends on it", $"This also skips {later} that would need its rows.")
            {
                Code = "skip-all",
                Further = dependents,
                Settles = Name(ids.Concat(dependents)),
            },
        ];
    }

    static string[] Name(IEnumerable<long> ids) => [.. ids.Select(id => id.ToString(CultureInfo.InvariantCulture))];
}
