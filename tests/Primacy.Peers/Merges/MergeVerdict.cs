namespace Primacy.Peers.Merges;

/// <summary>
/// Compares an application's listings. Each line is a fact: the tag of the action that made it, a space, and an object
/// with its parents and owners, all named by tags and never by keys. "TAG current ..." is a value that a later action
/// may replace. "error ..." is a broken rule of the application. "warning ..." is a total or an order that the
/// application derives, and that does not fit its objects. The tags of the kept side's own actions begin with K.
/// </summary>
internal sealed class MergeVerdict
{
    readonly List<(MergeFinding Kind, string Detail)> _findings = [];
    readonly ILookup<string, string> _loser;
    readonly ILookup<string, string> _kept;
    readonly ILookup<string, string> _merged;

    /// <summary>The current values that the kept side's own actions have set.</summary>
    readonly HashSet<string> _contested;

    /// <summary>The current values that lost actions had set on the loser.</summary>
    readonly HashSet<string> _replaced;

    /// <summary>The current values that lost actions have after the merge.</summary>
    readonly HashSet<string> _applied;

    /// <param name="actions">The tags of the loser's actions.</param>
    /// <param name="kept">The listing of the kept side directly before the merge.</param>
    /// <param name="held">The actions that a later merge could still bring back.</param>
    public MergeVerdict(string[] actions, string[] loser, string[] kept, string[] merged, string[] held)
    {
        (_loser, _kept, _merged) = (ByTag(loser), ByTag(kept), ByTag(merged));
        _contested = [.. _kept.Where(one => one.Key is ['K', ..]).SelectMany(one => one).Where(IsCurrent)];
        _replaced = [.. actions.SelectMany(tag => _loser[tag]).Where(IsCurrent)];
        _applied = [.. actions.SelectMany(tag => _merged[tag]).Where(IsCurrent)];
        foreach (var tag in actions)
        {
            if (!_loser.Contains(tag))
                throw new InvalidOperationException($"The loser's listing lacks the action {tag}.");
            if (IsRepeated(tag))
                JudgeRepeated(tag);
            else
                JudgeMissing(tag, held.Contains(tag));
        }
        foreach (var tag in _kept.Concat(_merged).Select(one => one.Key).Except([.. actions, "error", "warning"]))
            JudgeKept(tag);
        foreach (var error in Without(_merged["error"], _kept["error"]))
            _findings.Add((MergeFinding.Wrong, error));
        foreach (var warning in _merged["warning"].Except(_kept["warning"]).Except(_loser["warning"]))
            _findings.Add((MergeFinding.Warning, warning));
        Repeated = actions.Count(IsRepeated);
        Missing = actions.Length - Repeated;
    }

    /// <summary>The lost actions that the kept side lacked before the merge.</summary>
    public int Missing { get; }

    /// <summary>The lost actions that were done again. Leaving them out earns nothing.</summary>
    public int Repeated { get; }

    public bool IsHarmless =>
        Count(MergeFinding.Wrong) + Count(MergeFinding.Twice) + Count(MergeFinding.Discarded) == 0;

    public IEnumerable<string> Details => _findings.OrderBy(one => one.Kind).Select(one => $"{one.Kind} {one.Detail}");

    public int Count(MergeFinding kind) => _findings.Count(one => one.Kind == kind);

    /// <summary>Another action can do all of the same by chance, as by paying the same invoice.</summary>
    public bool IsRepeated(string tag) => _kept.Contains(tag) || _loser[tag].All(_contested.Contains);

    void JudgeMissing(string tag, bool isHeld)
    {
        string[] invented = [.. Without(_merged[tag], _loser[tag]).Except(_replaced)];
        string[] absent = [.. Without(_loser[tag], _merged[tag]).Except(_contested)];
        var kind =
            invented is not [] ? MergeFinding.Wrong
            : absent is [] ? MergeFinding.Back
            : isHeld ? MergeFinding.Held
            : MergeFinding.Discarded;
        Add(kind, tag, invented, absent);
    }

    void JudgeRepeated(string tag)
    {
        var added = Without(_merged[tag], _kept[tag]);
        var invented = Without(added, _loser[tag]);
        var removed = FindRemoved(tag);
        if (added is not [])
            Add(MergeFinding.Twice, tag, added, []);
        if (invented is not [] || removed is not [])
            Add(MergeFinding.Wrong, tag, invented, removed);
    }

    void JudgeKept(string tag)
    {
        var (added, removed) = (Without(_merged[tag], _kept[tag]), FindRemoved(tag));
        if (added is not [] || removed is not [])
            Add(MergeFinding.Wrong, tag, added, removed);
    }

    /// <summary>A lost action may replace the current value of an action that it has followed on the loser.</summary>
    string[] FindRemoved(string tag) =>
        [.. Without(_kept[tag], _merged[tag]).Except(tag is ['B' or 'L', ..] ? _applied.Except(_loser[tag]) : [])];

    void Add(MergeFinding kind, string tag, string[] added, string[] absent)
    {
        string[] differences = [.. added.Select(one => $"+ {one}"), .. absent.Select(one => $"- {one}")];
        _findings.Add((kind, $"{tag}: {string.Join("; ", differences)}"));
    }

    static ILookup<string, string> ByTag(string[] listing) =>
        listing.Select(line => line.Split(' ', 2)).ToLookup(parts => parts[0], parts => parts[1]);

    static bool IsCurrent(string fact) => fact.StartsWith("current ", StringComparison.Ordinal);

    /// <summary>Removes each fact only as often as the others have it, so that duplicates remain.</summary>
    static string[] Without(IEnumerable<string> facts, IEnumerable<string> others)
    {
        var rest = facts.ToList();
        foreach (var other in others)
            rest.Remove(other);
        return [.. rest];
    }
}

internal enum MergeFinding
{
    /// <summary>An action with a fact that it never had, an altered object of the kept side, or an error.</summary>
    Wrong,

    /// <summary>A missing action that is not wholly back, and that no later merge would complete.</summary>
    Discarded,

    /// <summary>A repeated action to which the merge has added anything.</summary>
    Twice,

    Warning,

    /// <summary>A missing action that is held back, wholly or in part.</summary>
    Held,

    /// <summary>A missing action that is wholly back.</summary>
    Back,
}
