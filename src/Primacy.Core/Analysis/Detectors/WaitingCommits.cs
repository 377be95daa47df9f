using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>Detects commits that wait for synchronous standbys without end.</summary>
internal static class WaitingCommits
{
    /// <summary>Commits usually wait for milliseconds.</summary>
    public const double WaitSecondsMax = 5;

    public static Blockage? Describe(ClusterView view, Member primary, ConnectionUsage usage)
    {
        var state = primary.State!;
        if (usage.WaitingForStandbys == 0 && (!state.CommitsWaitForStandbys || state.SynchronousStandbyNames is ""))
            return null;
        var setting = SynchronousStandbys.Parse(state.SynchronousStandbyNames);
        var responding = state.Standbys.Count(s => s.SyncState is "sync" or "quorum" && Responds(s));
        if (responding >= setting.Required && usage.LongestWaitSeconds < WaitSecondsMax)
            return null;
        var sessions = usage.WaitingForStandbys switch
        {
            0 => "each would wait",
            1 => "1 session waits",
            var count => $"{count} sessions wait",
        };
        StandbyLink[] listed =
        [
            .. state.Standbys.Where(s =>
                s.SyncState is "sync" or "quorum" or "potential" && s.IsStreaming && Responds(s)
            ),
        ];
        var working = responding < setting.Required ? listed : FindMostAdvanced(listed);
        string[] names = [.. working.Select(link => link.ApplicationName)];
        var finding =
            responding < setting.Required
                ? $"{responding} of {setting.Required} {(responding == 1 ? "responds" : "respond")}. "
                    + DescribeShortage(view, primary, setting, working)
                : "but a connected standby does not confirm them. Check the network, disk and replay of "
                    + HumanReadable.List(listed.Except(working).Select(link => new InstanceId(link.ApplicationName)));
        // A running guard would have ended its hold, because Primacy reaches the server.
        var advice = HoldSettings.Parse(state.SynchronousStandbyNames) is null
            ? Advise(view, primary, setting.FormatFor(names), isStalled: responding >= setting.Required)
            : $"start the guard on {primary.Id} again, which has set that value and restores the former one";
        return new(
            primary.Id,
            $"No commit ends on {primary.Id}: {sessions} for synchronous standbys (synchronous_standby_names = "
                + $"'{state.SynchronousStandbyNames}'), {finding}, or {advice}.",
            CauseCode.CommitsWait
        );

        // Without commits, a standby may be silent for as long as its wal_receiver_status_interval.
        bool Responds(StandbyLink link) => link.HasRecentReply || usage.WaitingForStandbys == 0;
    }

    /// <summary>Returns the standbys that are ahead of all others. If all are equal, none is known to work.</summary>
    static StandbyLink[] FindMostAdvanced(StandbyLink[] listed)
    {
        var end = listed.Max(link => link.ReplayLsn?.Value);
        var ahead = Array.FindAll(listed, link => link.ReplayLsn?.Value == end);
        return ahead.Length < listed.Length ? ahead : [];
    }

    /// <summary>A standby confirms commits only after it has caught up.</summary>
    static string DescribeShortage(ClusterView view, Member primary, SynchronousStandbys setting, StandbyLink[] working)
    {
        StandbyLink[] behind =
        [
            .. primary.State!.Standbys.Where(s => s.IsCatchingUp && setting.Includes(s.ApplicationName)),
        ];
        var missing = DescribeMissing(FindMissing(view, primary, setting, [.. working, .. behind]));
        if (behind is [])
            return missing;
        var names = HumanReadable.List(behind.Select(link => new InstanceId(link.ApplicationName)));
        var remedy = working.Length + behind.Length < setting.Required ? missing : "Wait for that";
        return $"{names} {(behind is [_] ? "is" : "are")} catching up. {remedy}";
    }

    /// <summary>A list is often the same on all members, and so has the primary's own name, too.</summary>
    static InstanceId[] FindMissing(
        ClusterView view,
        Member primary,
        SynchronousStandbys setting,
        StandbyLink[] working
    )
    {
        if (setting.Names.Contains("*"))
            return
            [
                .. view
                    .Members.Select(member => member.Id)
                    .Where(id => id != primary.Id && !working.Any(link => view.Replication.MemberOf(link)?.Id == id)),
            ];
        string?[] present =
        [
            primary.Id.Name,
            primary.LastKnown?.ApplicationName,
            .. working.Select(link => link.ApplicationName),
        ];
        return
        [
            .. setting
                .Names.Where(name => !present.Any(other => SynchronousStandbys.IsSameName(name, other)))
                .Select(name => new InstanceId(name)),
        ];
    }

    /// <summary>A missing member may be the old primary, which must not simply be started.</summary>
    static string DescribeMissing(InstanceId[] missing) =>
        missing switch
        {
            [] => "Add a standby",
            [var one] => $"{one} is missing. Bring it back as a standby",
            _ => $"{HumanReadable.List(missing)} are missing. Bring them back as standbys",
        };

    /// <summary>
    /// With synchronous_mode, Patroni ignores the configured value, and keeps a standby that streams.
    /// </summary>
    /// <param name="isStalled">True if enough standbys respond, but one of them does not confirm.</param>
    static string Advise(ClusterView view, Member primary, string value, bool isStalled)
    {
        var set = PlatformAdvice.SetSynchronousStandbys(view.Platform, primary.Id, value);
        var endStrict = PlatformAdvice.EndStrictMode(view.Platform);
        var replace = isStalled
            ? $"stop the stalled standby and its Patroni, so that Patroni on {primary.Id} no longer waits for it"
            : $"check that Patroni on {primary.Id} runs and is not paused, because it corrects that setting";
        var isAlone = !primary.State!.Standbys.Any(link => link is { HasRecentReply: true, IsLogical: false });
        return view
            .Evidence.ManagerReports.Select(report => report.Rules)
            .OfType<FailoverRules>()
            .FirstOrDefault() switch
        {
            { PromotesOnlySynchronous: true, RequiredStandbys: > 0 } => isAlone && !isStalled
                ? endStrict
                : $"{replace}. If no other standby can be synchronous, also {endStrict}",
            { PromotesOnlySynchronous: true } => replace,
            null when view.Platform is ClusterPlatform.Patroni or ClusterPlatform.PatroniPods =>
                $"{set}. If synchronous_mode is on, instead {replace}. If that mode is strict and no other standby "
                    + $"can be synchronous, also {endStrict}",
            _ => set,
        };
    }
}
