using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Scenarios;

/// <summary>Polls a cluster step by step, for tests that check more than the output of a scenario.</summary>
sealed class PollingSequence(string instances)
{
    public static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    readonly ScenarioSettings _settings = ScenarioSettings.Parse($"cluster instances={instances}");
    ScenarioCluster? _cluster;
    EvidenceLines? _evidence;
    TimeSpan _clockStep;

    public DateTimeOffset Now { get; set; } = Noon;

    /// <summary>Replaces the default policy for the following polls.</summary>
    public IncidentPolicy? IncidentPolicy { get; set; }

    public bool InPods { get; init; }

    public ClusterState State { get; set; } = ClusterState.Initial;

    /// <summary>The result of reading a new primary's WAL.</summary>
    public CommitPause? CommitPause { get; set; }

    /// <summary>The reports of further addresses than those of the lines.</summary>
    public EquatableArray<AddressReport> Addresses { get; set; }

    /// <param name="isMeasured">False for a step while Primacy is down.</param>
    public void StepClock(TimeSpan step, bool isMeasured) =>
        (Now, _clockStep) = (Now + step, isMeasured ? step : TimeSpan.Zero);

    /// <summary>Returns the step of the next poll, half a second later, after applying these lines.</summary>
    public ClusterStep Look(params string[] lines)
    {
        _cluster ??= new ScenarioCluster(_settings.Declared);
        _evidence ??= new EvidenceLines(_cluster);
        Now += Interval;
        foreach (var line in lines.Where(line => !EvidenceLines.IsEvidence(line)))
            _cluster.Apply(MemberLine.Parse(line));
        foreach (var line in lines.Where(EvidenceLines.IsEvidence))
            _evidence.Apply(line, Now);
        var evidence = _evidence.At(Now);
        var seen = new ClusterObservations(
            _cluster.Observe(Now),
            evidence with
            {
                CommitPause = CommitPause,
                Addresses = [.. evidence.Addresses, .. Addresses],
            }
        )
        {
            ClockStep = _clockStep,
        };
        _clockStep = TimeSpan.Zero;
        var policy = _settings.Policy with
        {
            Incidents = IncidentPolicy ?? _settings.Policy.Incidents,
            InPods = InPods,
        };
        var step = ClusterStateMachine.Confirm("orders", _cluster.Declared, State, seen, Now, policy);
        State = step.State;
        return step;
    }
}

/// <summary>Runs a few polls, half a second apart, and returns the last step.</summary>
static class ShortScenario
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    /// <param name="instances">The declared members, such as "a,b,c".</param>
    /// <param name="polls">The state at each poll, as a list of member lines: "a primary tl=3; b standby of=a".</param>
    public static ClusterStep At(string instances, params string[] polls)
    {
        var settings = ScenarioSettings.Parse($"cluster instances={instances}");
        var cluster = new ScenarioCluster(settings.Declared);
        var state = ClusterState.Initial;
        ClusterStep? last = null;
        foreach (var (number, poll) in polls.Index())
        {
            foreach (var line in poll.Split(';'))
                cluster.Apply(MemberLine.Parse(line));
            var now = Noon + number * settings.Interval;
            var seen = new ClusterObservations(cluster.Observe(now), SupplementaryEvidence.None);
            last = ClusterStateMachine.Step("orders", cluster.Declared, state, seen, now, settings.Policy);
            state = last.State;
        }
        return last ?? throw new ScenarioException("At least one poll is required.");
    }
}
