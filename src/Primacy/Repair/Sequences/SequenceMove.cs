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
    readonly List<(string Name, string Reason)> _omitted = [];

    /// <summary>Sequences that are not suited for a gap. Leaving them out is not a failure.</summary>
    readonly List<(string Name, string Reason)> _skipped = [];

    string LacksRight => $"Primacy's role lacks a privilege ({PlatformAdvice.Grant(inPods)})";

    public bool HasMoved => _moved.Count > 0;

    /// <summary>The reason why a crash may still undo the move; null if it cannot.</summary>
    public string? FlushFailure { get; set; }

    public async Task PassAsync(PostgresConnection session, string database, IEnumerable<SequenceState> ofLoser)
    {
        var own = await SequenceCatalog.ReadAsync(session);
        foreach (var (sequence, other) in own.Join(ofLoser, one => one.Name, one => one.Name, ValueTuple.Create))
        {
            if (!other.IsReadable)
                Omit(NameOf(database, sequence), LacksRight);
            else if (other.Last is { } target)
                await PassAsync(session, database, sequence, target);
        }
    }

    public void Omit(string name, string reason)
    {
        lock (_gate)
            _omitted.Add((name, reason.TrimEnd('.')));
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
        foreach (var names in unmoved.GroupBy(one => one.Reason, one => one.Name))
        {
            var more = names.Count() > NamesMax ? $" and {names.Count() - NamesMax} more" : "";
            sentences.Add($"Did not move {string.Join(", ", names.Take(NamesMax))}{more} on {primary}: {names.Key}.");
        }
        return sentences is [] ? null : new(_omitted is [] && FlushFailure is null, string.Join(" ", sentences));
    }

    async Task PassAsync(PostgresConnection session, string database, SequenceState sequence, long target)
    {
        if (sequence.Cycles || (sequence.Last is { } known && sequence.CountBetween(known, target) <= 0))
            return;
        if (sequence.IsPartitionKey)
        {
            Omit(NameOf(database, sequence), MayLackPartition);
            return;
        }
        if ((sequence.Last ?? await DrawAsync(session, database, sequence, 1)) is not { } last)
            return;
        var count = sequence.CountBetween(last, target);
        if (count > sequence.CountBetween(last, sequence.End) / 2)
            Omit(NameOf(database, sequence), "that would take more than half of the remaining numbers");
        else if (count > CountMax)
            Omit(NameOf(database, sequence), $"the other side is more than {CountMax} numbers ahead");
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
        if (count <= 0)
            return null;
        var name = NameOf(database, sequence);
        if ((sequence.IsUsable ? objection() : LacksRight) is { } reason)
        {
            Omit(name, reason);
            return null;
        }
        try
        {
            var last = await SequenceCatalog.DrawAsync(session, sequence, count);
            lock (_gate)
            {
                if (isLast)
                    _moved.Add(name);
            }
            return last;
        }
        catch (ServerErrorException refused)
        {
            Omit(name, refused.MessageText);
            return null;
        }
    }

    public static string? FindReasonAgainstGap(SequenceState sequence) =>
        sequence switch
        {
            { Cycles: true } => "the numbers cycle",
            { IsPartitionKey: true } => MayLackPartition,
            { HasUnknownRange: true } => "a check or the type of a column may reject later numbers",
            { Last: { } last } when sequence.CountBetween(last, sequence.End) < 100 => IsNearlyUsedUp,
            _ => null,
        };

    static string NameOf(string database, SequenceState sequence) => $"{database}.{sequence.Name}";
}
