using Primacy.Explaining;
using Primacy.Topology;

namespace Primacy.Scenarios;

/// <summary>Runs a scenario against the core, including second reads.</summary>
sealed class ScenarioRunner
{
    static readonly TimeSpan SecondReadAfter = TimeSpan.FromMilliseconds(20);

    readonly ScenarioOutput _output = new();
    ScenarioSettings _settings = new();
    ScenarioCluster _cluster = new([]);
    EvidenceLines? _evidence;
    ClusterState _state = ClusterState.Initial;
    DateTimeOffset _now = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);
    bool _hasPolled;
    ClusterStep? _lastStep;

    /// <summary>Returns the scenario with the current output of the core.</summary>
    public static ScenarioFile Run(ScenarioFile scenario)
    {
        var runner = new ScenarioRunner();
        return new([.. scenario.Blocks.Select(block => block with { Expected = runner.Run(block) })]);
    }

    string[] Run(ScenarioBlock block)
    {
        foreach (var line in block.Prelude.Where(l => l.StartsWith("cluster ", StringComparison.Ordinal)))
        {
            _settings = ScenarioSettings.Parse(line);
            _cluster = new ScenarioCluster(_settings.Declared);
            _evidence = new EvidenceLines(_cluster);
        }
        var (directive, members) = (block.Input[0].Split(' '), block.Input.Skip(1).ToArray());
        switch (directive)
        {
            case ["observe"]:
                Observe(members);
                break;
            case ["tick", var duration]:
                Tick(ScenarioDuration.Parse(duration));
                break;
            case ["clock", var jump]:
                _now += ScenarioDuration.Parse(jump);
                _output.Add($"the clock shows {ScenarioOutput.Time(_now)}");
                break;
            case ["explain"]:
                Explain();
                break;
            case ["plan"]:
                Plan(null);
                break;
            case ["plan", var keep] when keep.StartsWith("keep=", StringComparison.Ordinal):
                Plan(keep["keep=".Length..]);
                break;
            case ["restart"]:
                _state = JournalRoundTrip.Of(_state with { FenceOutage = null });
                _output.Add("restarted with what the journal kept");
                break;
            default:
                throw new ScenarioException(
                    $"'{block.Input[0]}' is unknown; use observe, tick, clock, explain, plan or restart."
                );
        }
        return _output.Take();
    }

    void Observe(string[] lines)
    {
        var reread = Array.IndexOf(lines, "reread");
        var first = reread < 0 ? lines : lines[..reread];
        var second = reread < 0 ? [] : lines[(reread + 1)..];
        Apply(first);
        if (_hasPolled)
            _now += _settings.Interval;
        Poll(isInFull: true, second);
    }

    void Tick(TimeSpan duration)
    {
        for (var end = _now + duration; _now < end; )
        {
            _now += _settings.Interval;
            Poll(isInFull: false, []);
        }
    }

    void Poll(bool isInFull, string[] secondRead)
    {
        _hasPolled = true;
        var step = Step();
        if (step.InstancesToConfirm.Count > 0)
        {
            if (isInFull)
                _output.Add($"{ScenarioOutput.Time(_now)} reads {string.Join(", ", step.InstancesToConfirm)} again");
            Apply(secondRead);
            _now += SecondReadAfter;
            _state = step.State;
            step = Confirm();
        }
        else if (secondRead.Length > 0)
        {
            throw new ScenarioException("The scenario has a second read, but none was requested.");
        }
        (_state, _lastStep) = (step.State, step);
        _output.Write(step, _now, isInFull);
    }

    /// <summary>Explains the newest poll.</summary>
    void Explain()
    {
        var step = _lastStep ?? throw new ScenarioException("There is nothing to explain before the first poll.");
        foreach (var line in ExplanationLines.Lines(Explanation.Of(step.View, step.Assessment)))
            _output.Add(line);
    }

    /// <summary>Writes the repair plan for the newest poll.</summary>
    void Plan(string? keep)
    {
        var step = _lastStep ?? throw new ScenarioException("There is nothing to plan before the first poll.");
        foreach (var line in PlanLines.Lines(step, keep))
            _output.Add(line);
    }

    void Apply(string[] lines)
    {
        foreach (var line in lines.Where(line => !EvidenceLines.IsEvidence(line)).SelectMany(MemberRange.Expand))
            _cluster.Apply(MemberLine.Parse(line));
        foreach (var line in lines.Where(EvidenceLines.IsEvidence))
            _evidence!.Apply(line, _now);
    }

    ClusterObservations Observations() => new(_cluster.Observe(_now), _evidence!.At(_now));

    ClusterStep Step() =>
        ClusterStateMachine.Step("orders", _cluster.Declared, _state, Observations(), _now, _settings.Policy);

    ClusterStep Confirm() =>
        ClusterStateMachine.Confirm("orders", _cluster.Declared, _state, Observations(), _now, _settings.Policy);
}
