namespace Primacy.Merge.Pairing;

/// <summary>The result of comparing one value, from the best to the worst.</summary>
internal enum Likeness
{
    /// <summary>Equal words that few rows have, such as a title or an address.</summary>
    Distinctive,

    Equal,

    /// <summary>A key, a time, or a value that both rows lack.</summary>
    Irrelevant,

    /// <summary>A status that has moved on, a value that was filled in since, a secret or a random code.</summary>
    Expected,

    /// <summary>A value that the primary may have changed since, or a copy of a row's former state.</summary>
    Explained,

    /// <summary>Other words in a column that the application edits.</summary>
    Edited,

    /// <summary>Another number, such as a position, or a detail of a long document.</summary>
    Minor,

    Different,
}

/// <summary>Compares a lost row with a row of the primary, apart from keys, times and random tokens.</summary>
/// <param name="corresponds">Checks whether a value of the primary is the key of a lost row's twin.</param>
internal sealed class RowComparer(ContentIndex index, Func<LostKey, string, bool> corresponds)
{
    const int DistinctiveRowsMax = 3;
    const int DocumentWordsMin = 20;
    const double DocumentShareMin = 0.9;

    public IEnumerable<Likeness> Compare(ComparedRow lost, ComparedRow again) =>
        lost.Table.Columns.Select((column, place) => Compare(lost, column, lost.Values[place], again.Values[place]));

    public Likeness Compare(ComparedRow row, ComparedColumn column, string? lost, string? again)
    {
        if (lost == again && ValuePattern.IsBlank(lost))
            return Likeness.Irrelevant;
        if (lost is not null && index.IsKey(column, lost))
            return CompareKeys(column, lost, again);
        var (ours, theirs) = (index.PatternOf(column, lost ?? ""), index.PatternOf(column, again ?? ""));
        if (lost is null || again is null)
            return ours.IsClockTime || theirs.IsClockTime ? Likeness.Irrelevant : Explain(row, column, lost, theirs);
        if (column.Parent is not null)
            return IsSameParent(column, lost, again) ? Likeness.Equal : ExplainParent(row, column, lost);
        if (ours.Wording != theirs.Wording || !ours.Parts.Zip(theirs.Parts).All(both => IsSamePart(column, both)))
            return Explain(row, column, lost, theirs);
        return MayReferToOtherRow(row, lost, again) ? Likeness.Explained : RateAgreement(column, lost, again);
    }

    /// <summary>
    /// If each page gets one permission, permission 97 is about page 97, and permission 120 about page 120. These
    /// numbers look like copies of the rows' own keys, although the pages differ.
    /// </summary>
    bool MayReferToOtherRow(ComparedRow row, string lost, string again) =>
        lost != again
        && index.LostKeys[lost].Where(key => key.Row != row).ToArray() is [_, ..] others
        && !others.Any(key => corresponds(key, again));

    /// <summary>A token that the primary has, too, is that of a client's retry, and admits no other twin.</summary>
    Likeness CompareKeys(ComparedColumn column, string lost, string? again)
    {
        if (!index.PatternOf(column, lost).IsToken)
            return Likeness.Irrelevant;
        if (index.Primary.Contains((column, lost)))
            return lost == again ? Likeness.Distinctive : Likeness.Different;
        return Guid.TryParseExact(lost, "D", out _) ? Likeness.Irrelevant : Likeness.Expected;
    }

    /// <summary>Without a gap in the sequence, the same number can be the key of different rows.</summary>
    bool IsSameParent(ComparedColumn column, string lost, string again) =>
        index.FindParents(column, lost).FirstOrDefault() is { } parent ? corresponds(parent, again) : lost == again;

    bool IsSamePart(ComparedColumn column, (ValuePart Lost, ValuePart Again) parts)
    {
        var (lost, again) = parts;
        if (lost.Text == again.Text)
            return true;
        if (index.LostKeys.Contains(lost.Text))
            return index.LostKeys[lost.Text].Any(key => corresponds(key, again.Text));
        if (column.Role is ColumnRole.Reference)
            return false;
        if (lost.IsTime && again.IsTime)
            return lost.Kind is PartKind.ClockTime || again.Kind is PartKind.ClockTime;
        return index.IsRandomToken(lost) && index.IsRandomToken(again);
    }

    Likeness RateAgreement(ComparedColumn column, string lost, string again)
    {
        var pattern = index.PatternOf(column, lost);
        if (pattern.IsClockTime)
            return Likeness.Irrelevant;
        var differing = pattern.Parts.Except(index.PatternOf(column, again).Parts);
        // A code may only look random, as a serial number does. So a person learns that it differs.
        if (differing.Any(part => part.Kind is PartKind.Token && !index.LostKeys.Contains(part.Text)))
            return Likeness.Expected;
        if (pattern.IsToken && lost != again)
            return Likeness.Equal;
        var isText = column.Role is ColumnRole.Content or ColumnRole.Secret && (pattern.HasWords || pattern.IsToken);
        return isText && index.Primary[(column, lost == again ? lost : pattern.Wording)].Count() <= DistinctiveRowsMax
            ? Likeness.Distinctive
            : Likeness.Equal;
    }

    /// <summary>The same text for another customer is other work.</summary>
    Likeness ExplainParent(ComparedRow row, ComparedColumn column, string lost) =>
        FindExplanation(row, column, lost) ?? (index.IsUpdated(column) ? Likeness.Minor : Likeness.Different);

    Likeness Explain(ComparedRow row, ComparedColumn column, string? lost, ValuePattern theirs)
    {
        if (FindExplanation(row, column, lost) is { } explained)
            return explained;
        var ours = index.PatternOf(column, lost!);
        var hasSameWords = ours.Wording == theirs.Wording || !ours.HasWords;
        if (index.IsUpdated(column))
            return hasSameWords ? Likeness.Explained : Likeness.Edited;
        return hasSameWords || IsSameDocument(column, ours, theirs) ? Likeness.Minor : Likeness.Different;
    }

    Likeness? FindExplanation(ComparedRow row, ComparedColumn column, string? lost)
    {
        if (column.Role is ColumnRole.Status)
            return Likeness.Expected;
        if (ValuePattern.IsBlank(lost))
            return index.IsUpdated(column) ? Likeness.Expected : Likeness.Explained;
        var isFormerState = index
            .Work[row.Transaction]
            .Modifications.Any(one => one.Changed.Any(changed => one.Before.ValueOf(changed) == lost));
        return isFormerState ? Likeness.Explained : null;
    }

    /// <summary>A snapshot of an object also has its state. A word that the primary lacks is lost content.</summary>
    bool IsSameDocument(ComparedColumn column, ValuePattern lost, ValuePattern again)
    {
        HashSet<string> words = [.. lost.Words];
        string[] absent = [.. words.Except(again.Words)];
        return words.Count >= DocumentWordsMin
            && words.Count - absent.Length >= DocumentShareMin * words.Count
            && absent.All(word => index.HasWordOnPrimary(column, word));
    }
}
