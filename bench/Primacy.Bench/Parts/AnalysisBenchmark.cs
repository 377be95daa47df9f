using BenchmarkDotNet.Attributes;
using Primacy.Topology;

namespace Primacy.Bench.Parts;

/// <summary>
/// Measures one step of the core for a cluster with one or two primaries. The time must grow linearly with the number
/// of instances.
/// </summary>
[MemoryDiagnoser]
public class AnalysisBenchmark
{
    static readonly DateTimeOffset Start = DateTimeOffset.UnixEpoch;

    readonly ClusterPolicy _policy = new();
    EquatableArray<Instance> _declared;
    ClusterObservations[] _polls = [];
    ClusterState _state = ClusterState.Initial;
    int _poll;

    [Params(3, 30, 300)]
    public int Instances { get; set; }

    [Params(1, 2)]
    public int Primaries { get; set; }

    [GlobalSetup]
    public void SetUp()
    {
        _declared = Enumerable.Range(0, Instances).Select(Declare).ToEquatableArray();
        _polls = [Poll(0), Poll(1)];
        _state = ClusterState.Initial;
        _state = Step().State;
    }

    /// <summary>All positions change between polls, as on busy servers.</summary>
    [Benchmark]
    public object Run() => Step();

    ClusterStep Step()
    {
        _poll = 1 - _poll;
        var step = ClusterStateMachine.Confirm("bench", _declared, _state, _polls[_poll], At(_poll), _policy);
        _state = step.State;
        return step;
    }

    static DateTimeOffset At(int poll) => Start.AddSeconds(poll);

    ClusterObservations Poll(int poll) =>
        new ClusterObservations(
            [
                .. _declared.Select(
                    (instance, i) => new Observation(instance.Id, At(poll), TimeSpan.Zero, Answer(i, Position(poll)))
                ),
            ],
            SupplementaryEvidence.None
        );

    ProbeOutcome.Answered Answer(int number, Lsn position) =>
        new(
            new ServerState
            {
                Role = IsPrimary(number) ? ServerRole.Primary : ServerRole.Standby,
                System = new SystemIdentifier(7),
                Timeline = new TimelineId(1),
                Lsn = position,
                StartedAt = Start,
                Version = 180004,
                Address = $"10.0.0.{number}",
                Upstream = IsPrimary(number)
                    ? null
                    : new UpstreamLink("streaming", "db0", 5432, $"db{number}", null, 0.1),
                Standbys =
                    number == 0
                        ? Enumerable
                            .Range(Primaries, Instances - Primaries)
                            .Select(standby => Link(standby, position))
                            .ToEquatableArray()
                        : [],
            }
        );

    bool IsPrimary(int number) => number < Primaries;

    static Lsn Position(int poll) => new(0x3000000 + ((ulong)poll * 8192));

    static Instance Declare(int number) => new(new InstanceId($"db{number}:5432"), $"db{number}", 5432);

    static StandbyLink Link(int number, Lsn position) =>
        new($"db{number}", $"10.0.0.{number}", "streaming", "async", position);
}
