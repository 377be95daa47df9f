using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>The meaning of a view: a code, a summary, the evidence and, during a split, the primary to keep.</summary>
internal sealed record Verdict
{
    readonly EquatableLazy<EquatableArray<EvidenceItem>> _evidence;

    public required VerdictCode Code { get; init; }

    /// <summary>True for a loss, an outage or a second primary that is only a warning.</summary>
    public bool IsUnconfirmed { get; init; }

    public Severity Severity => IsUnconfirmed ? Severity.Warning : Code.Severity;

    /// <summary>The value of the label "severity".</summary>
    public string SeverityLabel => Severity is Severity.Critical ? "critical" : "warning";

    /// <summary>The cause; null if the code has no sub-kinds or the cause is unknown.</summary>
    public SubKind? SubKind { get; init; }

    /// <summary>The known reasons, from the client inwards.</summary>
    public EquatableArray<Cause> Causes { get; init; }

    /// <summary>The verdict in one sentence, written for the on-call engineer.</summary>
    public required string Summary { get; init; }

    /// <summary>The summary without its advice about the primary to keep; null if it has no such advice.</summary>
    public string? Situation { get; init; }

    /// <summary>Instances that answer as primaries.</summary>
    public EquatableArray<InstanceId> Primaries { get; init; }

    /// <summary>Instances that the verdict is about: conflicting primaries, missing or broken members.</summary>
    public EquatableArray<InstanceId> Subjects { get; init; }

    /// <summary>The primary to keep; null if there is no conflict.</summary>
    public PrimaryRecommendation? Recommendation { get; init; }

    /// <summary>The divergence of every pair of conflicting primaries.</summary>
    public EquatableArray<Divergence> Divergences { get; init; }

    /// <summary>Impact on each side and votes; null if there is no split.</summary>
    public SplitDetails? Split { get; init; }

    /// <summary>True in the notification of a split of which a server no longer responds as a primary.</summary>
    public bool IsInterruptedSplit =>
        Code is VerdictCode.MultiplePrimaries && Split is null && Primaries.Count < Subjects.Count;

    /// <summary>True if the application's address proves that an unreachable primary accepts writes, too.</summary>
    public bool IsSplitAtAddress => Code is VerdictCode.IsolatedPrimarySuspected && Has(CauseCode.AddressLeadsTo);

    /// <summary>True if there is evidence that writes fail.</summary>
    public bool IsOutage =>
        Code is (VerdictCode.NoPrimary or VerdictCode.WritesBlocked) && !IsUnconfirmed && !Has(CauseCode.NoCommitSeen);

    /// <summary>True if writes are blocked because the application's address fails.</summary>
    public bool IsBlockedAtAddress => Code is VerdictCode.WritesBlocked && Has(CauseCode.AddressFails);

    public bool Has(CauseCode cause) => Find(cause) is not null;

    public Cause? Find(CauseCode cause) => Causes.FirstOrDefault(one => one.Code == cause);

    /// <summary>Checks whether clients commit on a primary in spite of its fence.</summary>
    public bool IsLeaking(InstanceId primary) =>
        Split?.Sides.Any(side => side.Instance == primary && side.IsLeaking) is true;

    public EquatableArray<EvidenceItem> Evidence
    {
        get => _evidence.Value;
        init => _evidence = new(new(value));
    }

    /// <summary>
    /// Creates the evidence on first use: most verdicts are replaced by the next poll before it is read.
    /// </summary>
    internal Func<EquatableArray<EvidenceItem>> LazyEvidence
    {
        init => _evidence = new(new(value));
    }
}

/// <summary>One fact that supports a verdict.</summary>
/// <param name="Instance">The instance concerned; null if it is about the cluster.</param>
internal sealed record EvidenceItem(InstanceId? Instance, string Text);

/// <summary>A lazily computed value that is compared by content.</summary>
internal readonly record struct EquatableLazy<T>(Lazy<T>? Lazy)
    where T : struct, IEquatable<T>
{
    public T Value => Lazy?.Value ?? default;

    public bool Equals(EquatableLazy<T> other) => ReferenceEquals(Lazy, other.Lazy) || Value.Equals(other.Value);

    public override int GetHashCode() => Value.GetHashCode();
}
