using Primacy.Losses;
using Primacy.Scenarios;
using Primacy.Topology;

namespace Primacy.Ledger;

enum RecordKind
{
    /// <summary>A commit that was acknowledged to its client.</summary>
    Commit,
    Vacuum,
    Shutdown,
}

/// <param name="Id">Distinguishes the records of all branches.</param>
sealed record ModelRecord(int Id, RecordKind Kind, Lineage Lineage, Lsn End);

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

    public ModelServer? Upstream { get; set; }

    public Lsn End => EndOf(Wal.Count);

    public static Lsn EndOf(int records) => new(0x5000010 + 0x100 * (ulong)records);

    public void Start(DateTimeOffset now)
    {
        IsRunning = true;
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
    public IEnumerable<string> Describe()
    {
        if (!IsRunning)
            return [$"{name} refused"];
        var timeline = $"tl={Lineage.Timeline}";
        var role = Upstream is { IsRunning: true } ? $"standby of={Upstream.Name} {timeline}" : "standby";
        if (IsPrimary)
            role =
                $"primary {timeline}{(_recoveryEnd is { } end ? $" recovered={end}" : "")}{(_hasStreamed ? " streamed" : "")}";
        var switches = string.Join(',', Lineage.Switches.Select(one => $"{one.Parent}@{one.At}"));
        var history = switches is "" ? "" : $"from={switches} written={Format(_historyWrittenAt)}";
        return
        [
            $"{name} {role} lsn={End} started={Format(_startedAt)}",
            $"lineage {name} {timeline} {history} wal={Format(_walCreatedAt)}@0/5000000",
        ];
    }

    static string Format(DateTimeOffset time) => $"{(long)(time - ObservationBuilder.Started).TotalSeconds}s";
}
