namespace Primacy.Merge.Pairing;

/// <summary>Checks whether the times of twins are those that the same work would have written later.</summary>
/// <remarks>
/// A sign-up at 12:00 has created_at 12:00, and is valid for a year. Its twin has created_at 12:20, which dates the
/// repetition. So the twin must be valid for a year from 12:20, and a trial of 14 days is other work. Without a time
/// that dates the repetition, no later time is explained.
/// </remarks>
internal sealed class RepeatedTimes
{
    readonly WorkPair _pair;
    readonly DateTimeOffset _now;

    /// <summary>The seconds between the lost work and its repetition; null if no value shows them.</summary>
    readonly double? _delay;

    /// <param name="now">The time of the search, by the primary's clock.</param>
    public RepeatedTimes(WorkPair pair, DateTimeOffset now)
    {
        (_pair, _now) = (pair, now);
        _delay = pair
            .Findings.Where(one =>
                one is { Again: not null, Column: not null } && IsTimeOfWriting(one.Lost!, one.Again, one.Column)
            )
            .Min(one => ShiftOf(one.Lost!, one.Again!, one.Column!));
    }

    /// <summary>True unless a time differs in a way that the delay does not explain.</summary>
    public bool AreAllExplained =>
        _pair.Findings.All(one =>
            one is not { Lost: { } lost, Again: { } again, Column: { IsTimestamp: true } column }
            || lost.ValueOf(column) == again.ValueOf(column)
            || Explains(lost, again, column)
        );

    public bool Explains(ComparedRow lost, ComparedRow again, ComparedColumn column) =>
        IsTimeOfWriting(lost, again, column)
        || ShiftOf(lost, again, column) - _delay is >= -ClockTime.ToleranceSeconds and <= ClockTime.ToleranceSeconds;

    /// <summary>The lost value is the time of its commit, and the other one lies between that and the search.</summary>
    bool IsTimeOfWriting(ComparedRow lost, ComparedRow again, ComparedColumn column) =>
        ClockTime.FollowsCommit(CommitOf(lost), column, lost.ValueOf(column))
        && ShiftOf(lost, again, column) >= -ClockTime.ToleranceSeconds
        && ClockTime.SecondsAfter(_now, column, again.ValueOf(column)) <= ClockTime.ToleranceSeconds;

    double? ShiftOf(ComparedRow lost, ComparedRow again, ComparedColumn column) =>
        ClockTime.SecondsAfter(_now, column, again.ValueOf(column))
        - ClockTime.SecondsAfter(_now, column, lost.ValueOf(column));

    DateTimeOffset CommitOf(ComparedRow lost) => _pair.Work.First(work => work.Id == lost.Transaction).Committed;
}
