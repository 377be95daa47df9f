using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Analysis;
using Primacy.Incidents;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Primacy.Storage;

/// <summary>
/// Stored form of an incident. Here and in its parts, properties with a default value are missing in rows of earlier
/// versions.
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
    [property: JsonPropertyName("observed")] TimeSpan ObservedFor = default,
    [property: JsonIgnore(Condition = WhenWritingNull)] StoredRepairProgress? Repair = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Kept = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] long MergedCommits = 0,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool HasOpenLoss = false,
    [property: JsonIgnore(Condition = WhenWritingNull)] StoredLoss? Loss = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsClusterRemoved = false,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? OtherFindings = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] long SkippedCommits = 0,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsLossless = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool HadCause = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] int MostSubjects = 0,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool WasWarning = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool FollowsPage = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] TimeSpan PausedFor = default
)
{
    public static string Write(Incident incident) =>
        JsonSerializer.Serialize(incident.ToStored(), StorageJson.Default.StoredIncident);

    public static Incident Read(string json) =>
        JsonSerializer.Deserialize(json, StorageJson.Default.StoredIncident)?.ToIncident()
        ?? throw new FormatException("an incident is null");
}

internal sealed record StoredRepairProgress(
    string Summary,
    string Next,
    [property: JsonIgnore(Condition = WhenWritingDefault)] RepairPhase Phase = default,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Subject = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsRetried = false,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? NextAfterMerge = null
);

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
    StoredTransactionCounts? NewerWrote = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] long? OlderTransactionIds = null
);

internal sealed record StoredEvidenceItem(string? Instance, string Text);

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
    [property: JsonPropertyName("fenced"), JsonIgnore(Condition = WhenWritingNull)] bool? IsFenced = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsLeaking = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsCountBehind = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsPatroniSilent = false
);

internal sealed record StoredSplit(
    bool IsProven,
    [property: JsonPropertyName("why")] string Reason,
    string Since,
    IReadOnlyList<StoredSplitSide> Sides,
    IReadOnlyList<StoredVote> Votes,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? ClosedStandbys = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool HasFormerSides = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool AreClientsCutOff = false
);

/// <summary>Stored form of the recommendation which primary to keep; without an instance it is undecidable.</summary>
internal sealed record StoredPrimaryRecommendation(
    string? Keep,
    string Reason,
    string? Leaning = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] RecommendationBasis Basis = RecommendationBasis.Unknown,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool Held = false,
    [property: JsonIgnore(Condition = WhenWritingDefault)] string? InUse = null
)
{
    /// <summary>Version 0.1 stored no flag. These words are its format, whatever later versions write.</summary>
    internal bool IsHeld => Held || Reason.EndsWith(", as last observed", StringComparison.Ordinal);
}

internal sealed record StoredTransactionCounts(
    string From,
    string To,
    long Commits,
    long ClientCommits,
    string? FirstCommitAt,
    string? LastCommitAt,
    [property: JsonIgnore(Condition = WhenWritingNull)] TimeSpan? LongestPause = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? ResumedAt = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? LastCommit = null
);

internal sealed record StoredVerdict(
    string Code,
    string Summary,
    IReadOnlyList<string> Primaries,
    IReadOnlyList<string> Subjects,
    [property: JsonPropertyName("survivor")] StoredPrimaryRecommendation? Recommendation,
    IReadOnlyList<StoredDivergence> Divergences,
    IReadOnlyList<StoredEvidenceItem> Evidence,
    string? SubKind = null,
    StoredSplit? Split = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Situation = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsUnconfirmed = false,
    [property: JsonIgnore(Condition = WhenWritingNull)] IReadOnlyList<StoredCause>? Causes = null
)
{
    /// <summary>Version 0.1 stored only the whole summary, which ends with the advice in these fixed words.</summary>
    public string? FindSituation()
    {
        if (Situation is not null || Recommendation is null)
            return Situation;
        string[] openings =
        [
            $"Keep {Recommendation.Keep}",
            "The primary to keep is being determined",
            "No primary can be recommended",
        ];
        var advice = openings
            .Select(opening => $" {opening}: {Recommendation.Reason}.")
            .FirstOrDefault(text => Summary.EndsWith(text, StringComparison.Ordinal));
        return advice is null ? null : Summary[..^advice.Length];
    }
}

internal sealed record StoredCause(
    CauseCode Code,
    IReadOnlyList<string> Subjects,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Sentence = null
);

internal sealed record StoredVote(
    string Voter,
    string? For,
    [property: JsonPropertyName("why")] string Reason,
    VoteWeight Weight
);
