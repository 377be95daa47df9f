using Primacy.Losses;
using Primacy.Scenarios;
using Primacy.Topology;

namespace Primacy.Ledger;

enum RecordKind
{
    Commit,
    Vacuum,
    Shutdown,
}

/// <param name="Id">Distinguishes the records of all branches.</param>
sealed record ModelRecord(int Id, RecordKind Kind, Lineage Lineage, Lsn End)
{
    /// <summary>True for a commit, unless it still waited for a synchronous standby.</summary>
    public bool IsAcknowledged { get; init; }
}

/// <summary>A server whose WAL is a list of records of one size.</summary>
sealed class ModelServer(string name)
{
    DateTimeOffset _startedAt = ObservationBuilder.Started;
    DateTimeOffset _walCreatedAt = ObservationBuilder.Started;
    DateTimeOffset _historyWrittenAt = ObservationBuilder.Started;
    Lsn? _recoveryEnd;
    bool _hasStreamed;

    public string Name => name;

    public List<ModelRecord> Wal { get; private set; } = [];

    public Lineage Lineage { get; private set; } = new(new(1), []);

    public bool IsPrimary { get; set; }

    public bool IsRunning { get; set; } = true;

    public bool IsFenced { get; set; }

    /// <summary>True while Primacy cannot reach it.</summary>
    public bool IsCutOff { get; set; }

    /// <summary>The minimum recovery point in its control file.</summary>
    public (TimelineId Timeline, Lsn At) RecoveryPoint { get; private set; }

    public ModelServer? Upstream { get; set; }

    public Lsn End => EndOf(Wal.Count);

    public static Lsn EndOf(int records) => new(0x5000010 + 0x100 * (ulong)records);

    public void Start(DateTimeOffset now)
    {
        (IsRunning, IsFenced, IsCutOff) = (true, false, false);
        _startedAt = now;
        _recoveryEnd = null;
        _hasStreamed = false;
    }

    public void Promote(uint timeline)
    {
        Lineage = new(new(timeline), [.. Lineage.Switches, new(Lineage.Timeline, End, "")]);
        IsPrimary = true;
        Upstream = null;
        _recoveryEnd = End;
    }

    /// <summary>Makes it a standby. With WAL of its own, it has to be cloned.</summary>
    public void Follow(ModelServer primary, DateTimeOffset now, bool isCloned = false)
    {
        isCloned |= Wal.Except(primary.Wal).Any();
        RecoveryPoint =
            isCloned ? (primary.Lineage.Timeline, primary.End)
            : IsPrimary ? (Lineage.Timeline, End)
            : RecoveryPoint;
        if (isCloned || IsPrimary || !IsRunning)
            Start(now);
        if (isCloned)
            _walCreatedAt = now;
        if (isCloned || Lineage != primary.Lineage)
            _historyWrittenAt = now;
        Wal = [.. primary.Wal];
        Lineage = primary.Lineage;
        IsPrimary = false;
        Upstream = primary;
        _hasStreamed = true;
    }

    /// <summary>Returns its answers to a probe and to a request for its history, as lines of a scenario.</summary>
    public IEnumerable<string> Describe(bool isSynchronous)
    {
        if (IsCutOff || !IsRunning)
            return [$"{name} {(IsCutOff ? "timed-out" : "refused")}"];
        var settings = $"{(IsFenced ? "fenced" : "")} {(isSynchronous ? "sync-names=ANY+1+(a,b,c)" : "")}";
        var timeline = $"tl={Lineage.Timeline}";
        var role = Upstream is { IsRunning: true } ? $"standby of={Upstream.Name} {timeline}" : "standby";
        if (IsPrimary)
            role =
                $"primary {timeline}{(_recoveryEnd is { } end ? $" recovered={end}" : "")}{(_hasStreamed ? " streamed" : "")}";
        if (IsPrimary && Wal.Exists(one => one.Kind is RecordKind.Commit && one.Lineage == Lineage))
            role += " clients=2";
        var switches = string.Join(',', Lineage.Switches.Select(one => $"{one.Parent}@{one.At}"));
        var history = switches is "" ? "" : $"from={switches} written={Format(_historyWrittenAt)}";
        return
        [
            $"{name} {role} lsn={End} started={Format(_startedAt)} {settings}",
            $"lineage {name} {timeline} {history} wal={Format(_walCreatedAt)}@0/5000000",
        ];
    }

    /// <summary>Returns the comparison of its WAL with that of another primary, as a line of a scenario.</summary>
    public string CompareWith(ModelServer other)
    {
        var fork = EndOf(Wal.Intersect(other.Wal).Count());
        return $"compare {name} {other.Name} forked={fork} {CountOf(this)} {CountOf(other)}";

        string CountOf(ModelServer side)
        {
            var commits = side.Wal.Count(one => one.Kind is RecordKind.Commit && one.End > fork);
            return $"{side.Name}={commits}/{commits}";
        }
    }

    static string Format(DateTimeOffset time) => $"{(long)(time - ObservationBuilder.Started).TotalSeconds}s";
}
