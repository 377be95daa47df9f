using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Scenarios;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>The ledger of the members a, b and c, fed by polls as the service feeds it.</summary>
sealed class PolledLedger(bool inPods = false)
{
    readonly PollingSequence _cluster = new("a,b,c") { InPods = inPods };
    PrimarySuccession _succession = PrimarySuccession.None;
    EquatableArray<Incident> _incidents;

    public DateTimeOffset Now
    {
        get => _cluster.Now;
        set => _cluster.Now = value;
    }

    public BranchTracker Branches { get; private set; } = BranchTracker.None;

    public ClusterView View { get; private set; } = null!;

    public LossLedger Ledger => new("orders", _incidents, Now);

    public List<IncidentEvent> Notified { get; } = [];

    public ClusterStep Poll(params string[] lines)
    {
        var before = _cluster.State.LastKnown;
        var step = _cluster.Look(lines);
        View = step.View;
        _succession = _succession.After(step).Next;
        (Branches, var abandoned) = Branches.After(before, step, _succession.Undisputed);
        Apply(abandoned.Aggregate(Ledger, (ledger, loss) => ledger.Add(loss)).Observe(View, Branches).Fire(Branches));
        return step;
    }

    public void Apply(LossLedger changed)
    {
        LedgerInvariants.Assert(Ledger, changed);
        _incidents = changed.Incidents;
        Notified.AddRange(
            changed.Changes.Select(one => one.Event).OfType<IncidentEvent>().Where(one => one.IsNotified)
        );
    }

    /// <summary>Forgets what the journal does not store.</summary>
    public void Restart()
    {
        _succession = PrimarySuccession.From(_cluster.State);
        Branches = Branches.IsDerivable
            ? BranchTracker.From(_cluster.State)
            : new()
            {
                Branches =
                [
                    .. Branches.Branches.Select(one =>
                        one with
                        {
                            IsWatched = false,
                            WasSeenToStop = false,
                            HadNoClient = false,
                            Synchronous = null,
                            Split = null,
                            BeforeRestart = null,
                        }
                    ),
                ],
                FirstTimeline = Branches.FirstTimeline,
                Histories = Branches.Histories,
            };
    }
}
