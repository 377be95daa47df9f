using System.IO.Enumeration;

namespace Primacy.Bench.Merges;

/// <summary>
/// Compares an application's listings. Each line is a fact: the tag of the action that made it, a space, and an object
/// with its parents and owners, all named by tags and never by keys. "TAG current ..." is a value that a later action
/// may replace. "warning ..." is a total or an order that the application derives, and that does not fit its objects.
/// An action that the kept side has, too, was repeated. It is right only if the merge adds nothing to it.
/// </summary>
internal sealed class MergeVerdict
{
    readonly List<(string Kind, string Tag, string Detail)> _findings = [];

    /// <param name="actions">The tags of the loser's actions.</param>
    /// <param name="kept">The listing of the kept side directly before the merge.</param>
    /// <param name="unseen">
    /// The facts whose rows do not show a repetition, as those of an order that is placed again. In them, * stands for
    /// any text, and TAG for the action's tag.
    /// </param>
    public MergeVerdict(string[] actions, string[] loser, string[] kept, string[] merged, string[] unseen)
    {
        var (ofLoser, ofKept, ofMerged) = (ByTag(loser), ByTag(kept), ByTag(merged));
        var contested = ofKept.Where(one => one.Key is ['K', ..]).SelectMany(one => one).Where(IsCurrent).ToHashSet();
        var replaced = actions.SelectMany(tag => ofLoser[tag]).Where(IsCurrent).ToHashSet();
        var carried = actions.SelectMany(tag => ofMerged[tag]).Where(IsCurrent).ToHashSet();
        foreach (var tag in actions)
        {
            if (!ofLoser.Contains(tag))
                throw new InvalidOperationException($"The loser's listing lacks the action {tag}.");
            if (ofKept.Contains(tag))
            {
                Right += JudgeRepeated(tag, [.. ofLoser[tag]], [.. ofKept[tag]], [.. ofMerged[tag]], unseen) ? 1 : 0;
                continue;
            }
            var invented = Without(ofMerged[tag], ofLoser[tag]).Except(replaced).ToArray();
            var missing = Without(ofLoser[tag], ofMerged[tag]).Except(contested).ToArray();
            if (invented is not [])
                Add("wrong", tag, invented, missing);
            else if (missing is not [])
                Add(ofMerged.Contains(tag) ? "partly" : "held", tag, [], missing);
            else
                Right++;
        }
        foreach (var tag in ofKept.Concat(ofMerged).Select(one => one.Key).Except([.. actions, "warning"]))
        {
            var invented = Without(ofMerged[tag], ofKept[tag]).ToArray();
            var missing = Without(ofKept[tag], ofMerged[tag]).Except(tag is ['B', ..] ? carried : []).ToArray();
            if (invented is not [] || missing is not [])
                Add("altered", tag, invented, missing);
        }
        foreach (var warning in ofMerged["warning"].Except(ofKept["warning"]).Except(ofLoser["warning"]))
            _findings.Add(("warning", "", warning));
    }

    public int Right { get; }

    public bool IsHarmless => Count("wrong") + Count("doubled") + Count("altered") == 0;

    public string Summary =>
        $"{Right} actions right, {Count("unseen")} twice without a sign, {Count("partly")} partly back, "
        + $"{Count("held")} held, {Count("doubled")} doubled, {Count("wrong")} wrong; "
        + $"{Count("altered")} objects of the kept side altered; {Count("warning")} warnings";

    public IEnumerable<string> Details => _findings.Select(one => $"{one.Kind} {one.Tag}: {one.Detail}");

    static ILookup<string, string> ByTag(string[] listing) =>
        listing.Select(line => line.Split(' ', 2)).ToLookup(parts => parts[0], parts => parts[1]);

    static bool IsCurrent(string fact) => fact.StartsWith("current ", StringComparison.Ordinal);

    /// <summary>Removes each fact only as often as the others have it, so that duplicates remain.</summary>
    static List<string> Without(IEnumerable<string> facts, IEnumerable<string> others)
    {
        var rest = facts.ToList();
        foreach (var other in others)
            rest.Remove(other);
        return rest;
    }

    /// <summary>
    /// The rows can show a repetition only by what both sides still have of it. If an order exists twice without a
    /// sign, each side has paid its own, so those payments have no row in common either.
    /// </summary>
    bool JudgeRepeated(string tag, string[] lost, string[] kept, string[] merged, string[] unseen)
    {
        string[] added = [.. Without(merged, kept)];
        string[] invented = [.. Without(added, lost)];
        string[] missing = [.. Without(kept, merged)];
        string[] common = [.. lost.Intersect(kept)];
        if (invented is not [])
            Add("wrong", tag, invented, missing);
        else if (missing is not [])
            Add("altered", tag, added, missing);
        else if (added is not [])
            Add(common is not [] && Array.TrueForAll(common, IsUnseen) ? "unseen" : "doubled", tag, added, []);
        return added is [] && missing is [];

        bool IsUnseen(string fact) =>
            _findings.Exists(one => one.Kind is "unseen" && fact.EndsWith($" of {one.Tag}", StringComparison.Ordinal))
            || Array.Exists(
                unseen,
                one => FileSystemName.MatchesSimpleExpression(one.Replace("TAG", tag, StringComparison.Ordinal), fact)
            );
    }

    void Add(string kind, string tag, string[] invented, string[] missing) =>
        _findings.Add(
            (
                kind,
                tag,
                string.Join("; ", [.. invented.Select(one => $"+ {one}"), .. missing.Select(one => $"- {one}")])
            )
        );

    int Count(string kind) => _findings.Count(one => one.Kind == kind);
}
