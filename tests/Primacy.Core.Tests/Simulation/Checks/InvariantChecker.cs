using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Simulation.Model;
using Primacy.Simulation.Monitoring;

namespace Primacy.Simulation.Checks;

/// <summary>Compares the reports of the watcher with the actual state of the cluster.</summary>
sealed class InvariantChecker(
    EventScheduler scheduler,
    SimulatedCluster cluster,
    bool isQuiet,
    HistoryRecorder? recorder
) : IWatchObserver, ISimulationResult
{
    readonly Dictionary<string, string> _eventsByKey = [];
    readonly SafetyChecks _safety = new(cluster);
    readonly LivenessChecks _liveness = new(scheduler, cluster);
    readonly EvidenceChecks _evidenceChecks = new(scheduler, cluster);

    public AutomationChecks Automation { get; } = new();

    public bool HasActed => Automation.HasActed;

    public int Fired { get; private set; }

    public int Splits { get; private set; }

    public void Restarted()
    {
        _liveness.Restarted();
        Automation.Restarted();
        _evidenceChecks.Restarted();
        recorder?.Restart();
    }

    public void Observe(WatcherInput seen, bool isSecondRead)
    {
        _liveness.Observe(seen);
        _safety.Observe(seen);
        recorder?.Write(seen, isSecondRead);
    }

    public void Check(ClusterStep step, WatcherInput seen)
    {
        recorder?.Record(scheduler.NowMilliseconds, step);
        try
        {
            CheckEvents(step, seen);
            _safety.Check(step, seen);
            _liveness.Check(step);
            Automation.Check(step, seen);
            _evidenceChecks.Check(step, seen, _safety);
        }
        catch (InvariantViolationException failure)
        {
            throw new InvariantViolationException($"At {scheduler.NowMilliseconds} ms: {failure.Message}.");
        }
        if (step.Assessment.Of(VerdictCode.MultiplePrimaries) is Detection.Present)
            Splits++;
    }

    void CheckEvents(ClusterStep step, WatcherInput seen)
    {
        foreach (var incidentEvent in step.Events)
        {
            var key = incidentEvent.Incident.Key;
            var previous = _eventsByKey.GetValueOrDefault(key, "");
            // Keys contain a time, which can occur twice if the clock is set back.
            if (seen.ClockSetAt > 0 && IncidentEventOrder.IsOver(previous))
                previous = "";
            var events = _eventsByKey[key] = previous + incidentEvent.Kind.ToString()[0];
            Invariant.Require(IncidentEventOrder.IsInOrder(events), $"{key} had the events {events}");
            if (incidentEvent.Kind is not IncidentEventKind.Fired)
                continue;
            Fired++;
            Invariant.Require(!isQuiet, $"an incident fired without a fault: {incidentEvent.Incident.Verdict.Summary}");
        }
    }
}

/// <summary>The valid order of the events of an incident, with one letter per event.</summary>
static partial class IncidentEventOrder
{
    public static bool IsInOrder(string events) => Order().IsMatch(events);

    /// <summary>Checks whether no further event may follow.</summary>
    public static bool IsOver(string events) => events is [.., 'R' or 'W'];

    [GeneratedRegex("^O?(FC*R?|W)?$")]
    private static partial Regex Order();
}
