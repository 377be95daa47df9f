using Primacy.Analysis;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Sequences;

/// <summary>Moves sequences of one primary ahead, in several databases at once, and collects the outcome.</summary>
internal sealed class SequenceMove(InstanceId primary, ObjectionCheck objection, bool inPods)
{
    public const string IsNearlyUsedUp = "fewer than 100 numbers are left";

    const long CountMax = SequenceJump.CountMax;
    const int NamesMax = 10;
    const string MayLackPartition = "a partition for later numbers may be missing";

    readonly Lock _gate = new();
    readonly HashSet<string> _moved = [];
    readonly HashSet<string> _drawn = [];
    readonly List<(string Name, string Reason)> _omitted = [];

    /// <summary>The databases in which something was omitted.</summary>
    readonly HashSet<string?> _unfinished = [];

    /// <summary>Sequences that are not suited for a gap. Leaving them out is not a failure.</summary>
    readonly List<(string Name, string Reason)> _skipped = [];

    string LacksRight => $"Primacy's role lacks a privilege ({PlatformAdvice.Grant(inPods)})";

    /// <summary>True if nothing is drawn, so that the server need not be a primary.</summary>
    public bool IsTrial { get; init; }

    public bool HasMoved => _moved.Count > 0;

    /// <summary>The number of sequences that have given out numbers, also if they need a further draw.</summary>
    public int DrawnCount => _drawn.Count;

    /// <summary>The omitted sequences, as a list of names for each reason.</summary>
    public IEnumerable<(string Names, string Reason)> Omissions => Group(_omitted);

    /// <summary>True if something was omitted for another reason than a lock or a lack of time.</summary>
    public bool HasLastingObstacle { get; private set; }

    public bool HasFinished(string database) => !_unfinished.Contains(database);

    /// <summary>The reason why a crash may still undo the move; null if it cannot.</summary>
    public string? FlushFailure { get; set; }

    public async Task PassAsync(PostgresConnection session, string database, IEnumerable<SequenceState> ofLoser)
    {
        var own = await SequenceCatalog.ReadAsync(session);
        foreach (var (sequence, other) in own.Join(ofLoser, one => one.Name, one => one.Name, ValueTuple.Create))
        {
            if (!other.IsReadable)
                Omit(database, sequence, LacksRight);
            else if (other.Last is { } target)
                await PassAsync(session, database, sequence, target);
        }
    }

    /// <param name="isDelay">True for a lock or a lack of time.</param>
    public void Omit(string? database, string name, string reason, bool isDelay = false)
    {
        lock (_gate)
        {
            _omitted.Add((name, reason.TrimEnd('.')));
            _unfinished.Add(database);
            HasLastingObstacle |= !isDelay;
        }
    }

    public void OmitLocked(string database, SequenceState sequence) =>
        Omit(database, NameOf(database, sequence), "another transaction holds a lock", isDelay: true);

    void Omit(string database, SequenceState sequence, string reason) =>
        Omit(database, NameOf(database, sequence), reason);

    /// <summary>Checks whether a sequence may be moved now, and omits it otherwise.</summary>
    public bool MayDraw(string database, SequenceState sequence)
    {
        if ((sequence.IsUsable ? objection() : LacksRight) is not { } reason)
            return true;
        Omit(database, sequence, reason);
        return false;
    }

    public void CountAsMoved(string database, SequenceState sequence)
    {
        lock (_gate)
            _moved.Add(NameOf(database, sequence));
    }

    public void Skip(string database, SequenceState sequence, string reason)
    {
        lock (_gate)
            _skipped.Add((NameOf(database, sequence), reason));
    }

    /// <summary>Returns null if there was nothing to do.</summary>
    /// <param name="distance">Completes "Moved 2 sequences of db2".</param>
    public StepResult? ToResult(string distance)
    {
        List<string> sentences = [];
        var unmoved = _omitted.Union(_skipped).ToList();
        if (_moved.Except(unmoved.Select(one => one.Name)).Count() is var count and > 0)
            sentences.Add($"Moved {count} {(count == 1 ? "sequence" : "sequences")} of {primary} {distance}.");
        if (FlushFailure is { } failure)
            sentences.Add($"A crash may undo that, because the flush is not confirmed: {failure.TrimEnd('.')}.");
        sentences.AddRange(Group(unmoved).Select(one => $"Did not move {one.Names} on {primary}: {one.Reason}."));
        return sentences is [] ? null : new(_omitted is [] && FlushFailure is null, string.Join(" ", sentences));
    }

    static IEnumerable<(string Names, string Reason)> Group(IEnumerable<(string Name, string Reason)> sequences) =>
        from names in sequences.Distinct().GroupBy(one => one.Reason, one => one.Name)
        let more = names.Count() > NamesMax ? $" and {names.Count() - NamesMax} more" : ""
        select (string.Join(", ", names.Take(NamesMax)) + more, names.Key);

    async Task PassAsync(PostgresConnection session, string database, SequenceState sequence, long target)
    {
        if (sequence.Cycles || (sequence.Last is { } known && sequence.CountBetween(known, target) <= 0))
            return;
        if (sequence.IsPartitionKey)
        {
            Omit(database, sequence, MayLackPartition);
            return;
        }
        if ((sequence.Last ?? await DrawAsync(session, database, sequence, 1)) is not { } last)
            return;
        var count = sequence.CountBetween(last, target);
        if (count > sequence.CountBetween(last, sequence.End) / 2)
            Omit(database, sequence, "that would take more than half of the remaining numbers");
        else if (count > CountMax)
            Omit(database, sequence, $"the other side is more than {CountMax} numbers ahead");
        else
            await DrawAsync(session, database, sequence, count);
    }

    /// <summary>Returns the last number that was taken; null if none was.</summary>
    /// <param name="isLast">False if the sequence counts as moved only after a further draw.</param>
    public async Task<long?> DrawAsync(
        PostgresConnection session,
        string database,
        SequenceState sequence,
        long count,
        bool isLast = true
    )
    {
        if (count <= 0 || !MayDraw(database, sequence))
            return null;
        try
        {
            var last = await SequenceCatalog.DrawAsync(session, sequence, count);
            lock (_gate)
                _drawn.Add(NameOf(database, sequence));
            if (isLast)
                CountAsMoved(database, sequence);
            return last;
        }
        catch (ServerErrorException refused)
        {
            Omit(database, sequence, refused.MessageText);
            return null;
        }
    }

    public static string? FindReasonAgainstGap(SequenceState sequence) =>
        sequence switch
        {
            { Cycles: true } => "the numbers cycle",
            { IsPartitionKey: true } => MayLackPartition,
            { HasUnknownRange: true } => "a check or the type of a column may reject later numbers",
            { HasUnknownUse: true } => "Primacy cannot see how the numbers are used",
            { IsRevoked: true } => "USAGE was revoked from Primacy's role",
            { Last: { } last } when sequence.CountBetween(last, sequence.End) < 100 => IsNearlyUsedUp,
            _ => null,
        };

    static string NameOf(string database, SequenceState sequence) => $"{database}.{sequence.Name}";
}
