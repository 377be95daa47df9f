using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>A recommendation which primary to keep. It is never a guess.</summary>
internal abstract record PrimaryRecommendation
{
    PrimaryRecommendation(string reason, RecommendationBasis basis) => (Reason, Basis) = (reason, basis);

    public string Reason { get; init; }

    /// <summary>The strength of the evidence, which decides whether it replaces an earlier recommendation.</summary>
    public RecommendationBasis Basis { get; init; }

    /// <summary>True until the evidence that decides has been read, which takes seconds.</summary>
    public bool IsPending => Basis is RecommendationBasis.Pending;

    /// <summary>True if clients lose nothing with any of the other primaries.</summary>
    public bool LosesNothing => Basis is RecommendationBasis.NothingLost or RecommendationBasis.IdleIncumbent;

    /// <summary>The primary to keep, or the tentative choice; null if there is neither.</summary>
    public InstanceId? Favourite => (this as Keep)?.Instance ?? (this as Undecidable)?.TentativeChoice;

    /// <summary>Returns the answer while the evidence that decides is still being read.</summary>
    public static Undecidable Pending(string reason) => new(reason, Basis: RecommendationBasis.Pending);

    /// <summary>One primary is the right one according to a rule.</summary>
    public sealed record Keep(InstanceId Instance, string Reason, RecommendationBasis Basis = default)
        : PrimaryRecommendation(Reason, Basis)
    {
        /// <summary>True if it rests on an earlier observation.</summary>
        public bool IsHeld { get; init; }
    }

    /// <summary>The evidence does not decide; an operator has to.</summary>
    /// <param name="TentativeChoice">
    /// The primary to keep if the transactions that are not counted yet change nothing; null if there is none.
    /// </param>
    public sealed record Undecidable(
        string Reason,
        InstanceId? TentativeChoice = null,
        RecommendationBasis Basis = default
    ) : PrimaryRecommendation(Reason, Basis)
    {
        /// <summary>The primary that gets the clients meanwhile, because the others are blocked.</summary>
        public InstanceId? InUse { get; init; }
    }
}

/// <summary>The evidence for a recommendation, weakest first.</summary>
internal enum RecommendationBasis
{
    /// <summary>Recorded by a version that did not store it.</summary>
    Unknown,

    /// <summary>The evidence is still being collected.</summary>
    Pending,

    /// <summary>The others were fenced for lack of client work, and got some in their last moment.</summary>
    Fenced,

    /// <summary>There is no majority, and the data does not decide.</summary>
    Open,

    /// <summary>
    /// Clients hang on the primary whose earlier commits would be lost. They are sent to the only one that can
    /// acknowledge commits, and an operator chooses.
    /// </summary>
    Blocked,

    /// <summary>A majority of the declared members, while the WAL cannot be compared.</summary>
    MajorityAlone,

    /// <summary>The majority supports a primary, while another one has the clients or most of their work.</summary>
    ClientsElsewhere,

    /// <summary>A majority of the declared members; clients have committed on several sides.</summary>
    Majority,

    /// <summary>
    /// Nothing is lost with the others, but one is an incumbent that has not been left. This is advice for a person:
    /// the incumbent keeps its route, and is not fenced automatically.
    /// </summary>
    IdleIncumbent,

    /// <summary>Only it can acknowledge commits, and those of the others still wait for standbys.</summary>
    Acknowledging,

    /// <summary>The others were down while it was promoted, and it has served clients since.</summary>
    Returned,

    /// <summary>No client transaction is lost with any other primary.</summary>
    NothingLost,

    /// <summary>The majority and the application's addresses have left the others, whatever their work.</summary>
    LeftBehind,

    /// <summary>Patroni cannot be asked, and runs on only one of them, which the data would not choose.</summary>
    OnlyManaged,

    /// <summary>An HA manager with a quorum.</summary>
    Quorum,

    /// <summary>It was promoted during the split, and the others are fenced. It ends with their fences.</summary>
    Remaining,

    /// <summary>An operator has approved the fence of the others. It lasts as long as that fence.</summary>
    Chosen,
}
