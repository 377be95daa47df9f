using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>
/// Stored form of an incident. Properties with a default value are missing in rows of earlier versions.
/// </summary>
internal sealed record StoredIncident(
    string Key,
    string Cluster,
    IncidentPhase Phase,
    string Since,
    string? FiredAt,
    string LastSeen,
    string? ResolvedAt,
    StoredVerdict Verdict,
    TimeSpan Observed = default,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] StoredRepairProgress? Repair = null
)
{
    public static StoredIncident Of(Incident incident) =>
        new(
            incident.Key,
            incident.Cluster,
            incident.Phase,
            StoredTime.Write(incident.Since),
            StoredTime.Write(incident.FiredAt),
            StoredTime.Write(incident.LastSeen),
            StoredTime.Write(incident.ResolvedAt),
            StoredVerdict.Of(incident.Verdict),
            incident.ObservedFor,
            incident.Repair is { } repair ? new StoredRepairProgress(repair.Summary, repair.Next) : null
        );

    public static string Write(Incident incident) =>
        JsonSerializer.Serialize(Of(incident), StorageJson.Default.StoredIncident);

    public static Incident Read(string json) =>
        JsonSerializer.Deserialize(json, StorageJson.Default.StoredIncident)?.ToIncident()
        ?? throw new FormatException("an incident is null");

    public Incident ToIncident() =>
        new()
        {
            Key = Key,
            Cluster = Cluster,
            Phase = Phase,
            Since = StoredTime.Read(Since),
            FiredAt = FiredAt is null ? null : StoredTime.Read(FiredAt),
            ObservedFor = Observed,
            LastSeen = StoredTime.Read(LastSeen),
            ResolvedAt = ResolvedAt is null ? null : StoredTime.Read(ResolvedAt),
            Verdict = Verdict.ToVerdict(),
            Repair = Repair is null ? null : new RepairProgress(Repair.Summary, Repair.Next),
        };
}

/// <summary>Stored form of the progress of a repair.</summary>
internal sealed record StoredRepairProgress(string Summary, string Next);

/// <summary>Stored form of a divergence: LSNs in PostgreSQL's notation, bytes as decimal text.</summary>
internal sealed record StoredDivergence(
    string Older,
    string Newer,
    string? Fork,
    bool IsExact,
    string OlderBytes,
    string NewerBytes,
    DivergenceState State,
    ForkProof Proof = ForkProof.None,
    bool IsNested = false,
    StoredTransactionCounts? OlderWrote = null,
    StoredTransactionCounts? NewerWrote = null
)
{
    public static StoredDivergence Of(Divergence divergence) =>
        new(
            divergence.Older.Name,
            divergence.Newer.Name,
            divergence.Fork?.ToString(),
            divergence.IsExact,
            StoredNumber.Write(divergence.OlderBytes),
            StoredNumber.Write(divergence.NewerBytes),
            divergence.State,
            divergence.Proof,
            divergence.IsNested,
            StoredTransactionCounts.Of(divergence.OlderWrote),
            StoredTransactionCounts.Of(divergence.NewerWrote)
        );

    public Divergence ToDivergence() =>
        new(
            new InstanceId(Older),
            new InstanceId(Newer),
            Fork is null ? null : Lsn.Parse(Fork),
            IsExact,
            StoredNumber.Read(OlderBytes),
            StoredNumber.Read(NewerBytes),
            State
        )
        {
            Proof = Proof,
            IsNested = IsNested,
            OlderWrote = OlderWrote?.ToCounts(),
            NewerWrote = NewerWrote?.ToCounts(),
        };
}

/// <summary>Stored form of an evidence sentence.</summary>
internal sealed record StoredEvidenceItem(string? Instance, string Text)
{
    public static StoredEvidenceItem Of(EvidenceItem evidence) => new(evidence.Instance?.Name, evidence.Text);

    public EvidenceItem ToEvidence() => new(Instance is null ? null : new InstanceId(Instance), Text);
}

/// <summary>Stored form of one primary's side of a split.</summary>
internal sealed record StoredSplitSide(
    string Instance,
    uint? Timeline,
    string Lsn,
    string? Fork,
    bool IsExact,
    string? Bytes,
    long? Commits,
    long? ClientCommits,
    string? LastCommitAt,
    int? Clients,
    string? PromotedAt,
    bool NothingLost,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? Fenced = null
)
{
    public static StoredSplitSide Of(SplitSide side) =>
        new(
            side.Instance.Name,
            side.Timeline?.Value,
            side.Lsn.ToString(),
            side.Fork?.ToString(),
            side.IsExact,
            side.Bytes is { } bytes ? StoredNumber.Write(bytes) : null,
            side.Commits,
            side.ClientCommits,
            StoredTime.Write(side.LastCommitAt),
            side.Clients,
            StoredTime.Write(side.PromotedAt),
            side.NothingLost,
            side.IsFenced ? true : null
        );

    public SplitSide ToSide() =>
        new()
        {
            Instance = new InstanceId(Instance),
            Timeline = Timeline is { } timeline ? new TimelineId(timeline) : null,
            Lsn = Primacy.Topology.Lsn.Parse(Lsn),
            Fork = Fork is null ? null : Primacy.Topology.Lsn.Parse(Fork),
            IsExact = IsExact,
            Bytes = Bytes is null ? null : StoredNumber.Read(Bytes),
            Commits = Commits,
            ClientCommits = ClientCommits,
            LastCommitAt = StoredTime.ReadOrNull(LastCommitAt),
            Clients = Clients,
            PromotedAt = StoredTime.ReadOrNull(PromotedAt),
            NothingLost = NothingLost,
            IsFenced = Fenced ?? false,
        };
}

/// <summary>Stored form of the details of a split.</summary>
internal sealed record StoredSplit(
    bool IsProven,
    string Why,
    string Since,
    IReadOnlyList<StoredSplitSide> Sides,
    IReadOnlyList<StoredVote> Votes
)
{
    public static StoredSplit? Of(SplitDetails? split) =>
        split is null
            ? null
            : new(
                split.IsProven,
                split.Reason,
                StoredTime.Write(split.Since),
                [.. split.Sides.Select(StoredSplitSide.Of)],
                [.. split.Votes.Select(StoredVote.Of)]
            );

    public SplitDetails ToSplit() =>
        new()
        {
            IsProven = IsProven,
            Reason = Why,
            Since = StoredTime.Read(Since),
            Sides = Sides.Select(side => side.ToSide()).ToEquatableArray(),
            Votes = Votes.Select(vote => vote.ToVote()).ToEquatableArray(),
        };
}

/// <summary>Stored form of the recommendation which primary to keep; without an instance it is undecidable.</summary>
internal sealed record StoredPrimaryRecommendation(
    string? Keep,
    string Reason,
    string? Leaning = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        RecommendationBasis Basis = RecommendationBasis.Unknown,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool Held = false
)
{
    public static StoredPrimaryRecommendation? Of(PrimaryRecommendation? recommendation) =>
        recommendation switch
        {
            null => null,
            PrimaryRecommendation.Keep keep => new(
                keep.Instance.Name,
                keep.Reason,
                Basis: keep.Basis,
                Held: keep.IsHeld
            ),
            PrimaryRecommendation.Undecidable undecidable => new(
                null,
                undecidable.Reason,
                undecidable.TentativeChoice?.Name,
                undecidable.Basis
            ),
            _ => throw new UnreachableException(),
        };

    /// <summary>Version 0.1 stored no flag. These words are its format, whatever later versions write.</summary>
    bool WasHeld => Reason.EndsWith(", as last observed", StringComparison.Ordinal);

    public PrimaryRecommendation ToRecommendation() =>
        Keep is not null
            ? new PrimaryRecommendation.Keep(new InstanceId(Keep), Reason) { Basis = Basis, IsHeld = Held || WasHeld }
            : new PrimaryRecommendation.Undecidable(Reason, Leaning is null ? null : new InstanceId(Leaning))
            {
                Basis = Basis,
            };
}

/// <summary>Stored form of the transactions counted in a WAL range.</summary>
internal sealed record StoredTransactionCounts(
    string From,
    string To,
    long Commits,
    long ClientCommits,
    string? FirstCommitAt,
    string? LastCommitAt,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] TimeSpan? LongestPause = null
)
{
    public static StoredTransactionCounts? Of(TransactionCounts? tally) =>
        tally is null
            ? null
            : new(
                tally.From.ToString(),
                tally.To.ToString(),
                tally.Commits,
                tally.ClientCommits,
                StoredTime.Write(tally.FirstCommitAt),
                StoredTime.Write(tally.LastCommitAt),
                tally.LongestPause == TimeSpan.Zero ? null : tally.LongestPause
            );

    public TransactionCounts ToCounts() =>
        new(
            Lsn.Parse(From),
            Lsn.Parse(To),
            Commits,
            ClientCommits,
            StoredTime.ReadOrNull(FirstCommitAt),
            StoredTime.ReadOrNull(LastCommitAt)
        )
        {
            LongestPause = LongestPause ?? TimeSpan.Zero,
        };
}

/// <summary>
/// Stored form of a verdict. Stored types are separate from those of the core, so that renaming a property of the core
/// needs no migration and every change of the format is deliberate. Properties with a default value are missing in rows
/// of earlier versions.
/// </summary>
internal sealed record StoredVerdict(
    string Code,
    string Summary,
    IReadOnlyList<string> Primaries,
    IReadOnlyList<string> Subjects,
    StoredPrimaryRecommendation? Survivor,
    IReadOnlyList<StoredDivergence> Divergences,
    IReadOnlyList<StoredEvidenceItem> Evidence,
    string? SubKind = null,
    StoredSplit? Split = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Situation = null
)
{
    public static StoredVerdict Of(Verdict verdict) =>
        new(
            verdict.Code.Slug,
            verdict.Summary,
            [.. verdict.Primaries.Select(id => id.Name)],
            [.. verdict.Subjects.Select(id => id.Name)],
            StoredPrimaryRecommendation.Of(verdict.Recommendation),
            [.. verdict.Divergences.Select(StoredDivergence.Of)],
            [.. verdict.Evidence.Select(StoredEvidenceItem.Of)],
            verdict.SubKind?.Slug,
            StoredSplit.Of(verdict.Split),
            verdict.Situation
        );

    public Verdict ToVerdict() =>
        new()
        {
            Code = VerdictCodes.FromSlug(Code) ?? throw new FormatException($"'{Code}' is not a verdict"),
            Summary = Summary,
            Situation = Situation ?? SituationOfEarlierVersion(),
            Primaries = Primaries.Select(name => new InstanceId(name)).ToEquatableArray(),
            Subjects = Subjects.Select(name => new InstanceId(name)).ToEquatableArray(),
            Recommendation = Survivor?.ToRecommendation(),
            Divergences = Divergences.Select(divergence => divergence.ToDivergence()).ToEquatableArray(),
            Evidence = Evidence.Select(evidence => evidence.ToEvidence()).ToEquatableArray(),
            SubKind = SubKind is null
                ? null
                : SubKinds.FromSlug(SubKind) ?? throw new FormatException($"'{SubKind}' is not a kind of verdict"),
            Split = Split?.ToSplit(),
        };

    /// <summary>Version 0.1 stored only the whole summary, which ends with the advice in these fixed words.</summary>
    string? SituationOfEarlierVersion()
    {
        if (Survivor is null)
            return null;
        string[] openings =
        [
            $"Keep {Survivor.Keep}",
            "The primary to keep is being determined",
            "No primary can be recommended",
        ];
        var advice = openings
            .Select(opening => $" {opening}: {Survivor.Reason}.")
            .FirstOrDefault(text => Summary.EndsWith(text, StringComparison.Ordinal));
        return advice is null ? null : Summary[..^advice.Length];
    }
}

/// <summary>Stored form of a vote.</summary>
internal sealed record StoredVote(string Voter, string? For, string Why, VoteWeight Weight)
{
    public static StoredVote Of(Vote vote) => new(vote.Voter, vote.For?.Name, vote.Reason, vote.Weight);

    public Vote ToVote() => new(Voter, For is null ? null : new InstanceId(For), Why, Weight);
}
