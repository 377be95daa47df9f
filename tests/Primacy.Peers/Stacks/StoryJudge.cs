namespace Primacy.Peers.Stacks;

/// <summary>
/// Compares the receiver's log with the clients' logs and the primary's rows, for one event. Each violation begins
/// with the invariant's name.
/// </summary>
internal sealed class StoryJudge(EventResult result, FollowUpResult followUp)
{
    const int HarmlessCrashMax = 4;
    const int LossyCrashMax = 5;
    const int SplitMax = 6;

    /// <summary>The missing commits that were on a disk.</summary>
    Acknowledgement[] Missing => [.. result.Missing.Where(one => one.Fate is not CommitFate.Unwritten)];

    Acknowledgement[] NotBack => [.. Missing.Where(one => !followUp.Returned.Contains(one.Mark))];

    bool IsLossy => result.Missing.Any() || followUp.Returned.Count > 0 || result.TestRows > 0;

    bool HasCriticalLoss => result.Alerts.Any(one => one is { IsLoss: true, IsFiring: true, IsCritical: true });

    int CrashMax => IsLossy ? LossyCrashMax : HarmlessCrashMax;

    public IEnumerable<string> Violations() =>
        [.. SilentLoss(), .. StatedLoss(), .. Recovery(), .. FalseAlarm(), .. Counts()];

    IEnumerable<string> SilentLoss()
    {
        if (NotBack is not [] && followUp is { StaysOpen: false, LaterWarnings: [] })
            yield return $"silent-loss: {NotBack.Length} commits are missing, and no alert is firing";
        else if (Missing.Any(one => one.Fate is CommitFate.Exported) && !HasCriticalLoss)
            yield return "silent-loss: missing commits were saved, but no alert was critical";
    }

    IEnumerable<string> StatedLoss()
    {
        if (followUp.Stated is not { } stated)
            yield break;
        if (stated.IsExact && stated.Commits < Missing.Length)
            yield return $"stated-loss: the API counts exactly {stated.Commits}, but {Missing.Length} are missing";
        // A new primary that fails takes along the transactions that recycled its WAL.
        var most = followUp.SentButAbsent + result.TestRows;
        if (stated.Commits > most && result.Event is not (EventKind.LateReturn, EventVariant.OthersFail))
            yield return $"stated-loss: the API counts {stated.Commits}, but at most {most} can be missing";
    }

    IEnumerable<string> Recovery()
    {
        if (followUp.Doubled > 0)
            yield return $"doubled: {followUp.Doubled} rows are on the primary twice";
        if (NotBack.Count(one => one.Fate is CommitFate.Exported) is > 0 and var count)
            yield return $"recovery: {count} saved commits have not come back";
        if (followUp.FailedCommands > 0 && NotBack is [] && !followUp.StaysOpen)
            yield return "recovery: the advised command has failed, although nothing is left to do";
    }

    IEnumerable<string> FalseAlarm()
    {
        if (HasCriticalLoss && !IsLossy)
            yield return "false-alarm: a critical alert reports lost commits, but none is missing";
        if (result.Alerts.Any(one => one.IsCritical && IsLaterWarning(one)))
            yield return "false-alarm: an alert is critical, although all known commits are back";
        var hadOnePrimary = result.Event.Kind is EventKind.Crash or EventKind.LossyFailover or EventKind.LossyChain;
        if (hadOnePrimary && result.Alerts.Any(one => one.IsSplit))
            yield return "false-alarm: two primaries were reported after a crash";
    }

    IEnumerable<string> Counts() =>
        from part in Parts()
        where part.Count > part.Max
        select $"notifications: {part.Count} for {part.Name}, at most {part.Max} are allowed";

    bool IsLaterWarning(ReceivedAlert alert) => followUp.LaterWarnings.Contains(alert.Incident);

    /// <summary>Divides the notifications among the faults of the event.</summary>
    (string Name, int Count, int Max)[] Parts()
    {
        var hasSplit = result.Alerts.Any(one => one.IsSplit);
        var all = result.Alerts;
        if (result.Event.Kind is EventKind.SiteSwitch)
            return [("planned work, besides the record of the promotion", all.Count(one => one.IsFiring), 0)];
        if (result.Event is { IsHarmless: true, Kind: not EventKind.StandbyCrash })
            return [("planned work", all.Count, 0)];
        if (result.Event.Kind is EventKind.LossyChain)
            return [("the crashes", all.Count, EventScript.ChainLength * CrashMax)];
        if (result.Event.Variant is EventVariant.OthersFail)
            return [("the split and the crash of the others", all.Count, SplitMax + CrashMax)];
        // Patroni has stopped the successor before there were two primaries to see, which is a second failover.
        if (!hasSplit && result.KeyRetakenAt is not null)
        {
            var ofFailback = all.Count(one => one.IsLoss || one.Name is "OutdatedPrimary");
            return [("the crash", all.Count - ofFailback, HarmlessCrashMax), ("the failback", ofFailback, CrashMax)];
        }
        if (!hasSplit)
            return [("the crash", all.Count, CrashMax)];
        if (
            result.Event.Kind
            is not (EventKind.Return or EventKind.LateReturn or EventKind.FrozenHost or EventKind.SiteReturn)
        )
            return [("the split", all.Count, SplitMax)];
        // The failover was complete before the former primary returned. Its alerts could not foresee the split.
        var earlier = all.TakeWhile(one => !one.IsSplit).Select(one => one.Incident).ToHashSet();
        var ofCrash = all.Count(one => earlier.Contains(one.Incident));
        return [("the crash", ofCrash, CrashMax), ("the split", all.Count - ofCrash, SplitMax)];
    }
}
