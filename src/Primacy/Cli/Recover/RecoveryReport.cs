using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Archive;
using Primacy.Merge;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>The output of <c>primacy recover</c>.</summary>
/// <param name="Primary">The server that was used; null if there was nothing to do.</param>
internal sealed record RecoveryReport(
    string? Primary,
    bool DryRun,
    bool Undo,
    [property: JsonPropertyOrder(1)] IReadOnlyList<CopyReport> Copies
)
{
    /// <summary>True if a database was changed.</summary>
    public bool Committed => Databases.Any(one => one.Committed);

    /// <summary>The transactions that were applied or undone; in a dry run, those that would be.</summary>
    public long Applied => Databases.Where(one => one.Committed || DryRun).Sum(one => one.Applied);

    public long Held => Databases.Sum(one => one.Held);

    public long Skipped => Databases.Sum(one => one.Skipped);

    public long Earlier => Databases.Sum(one => one.Earlier);

    /// <summary>The cluster's open losses after the commit; null if the service was not asked.</summary>
    public IReadOnlyList<LossReport>? OpenLosses { get; init; }

    /// <summary>The possible targets of a restore; null unless a dry run has read the primary's own WAL.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<RestoreTarget>? RestoreTargets { get; init; }

    /// <summary>The databases and losses that the HTML report does not cover, one sentence each.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> Omissions { get; init; } = [];

    /// <summary>True if some of the WAL could not be used, such as the files behind a gap.</summary>
    [JsonIgnore]
    public bool HasUnusedWal { get; init; }

    /// <summary>True if the operator has repeated the changes that no merge applies.</summary>
    [JsonIgnore]
    public bool AreDefinitionsApplied { get; init; }

    [JsonIgnore]
    public IEnumerable<MergeResult> Databases => Copies.SelectMany(copy => copy.Databases);

    [JsonIgnore]
    public int ExitCode
    {
        get
        {
            if (Copies.All(copy => copy.IsSettled))
                return ExitCodes.NothingToRecover;
            if (
                Copies.All(copy => copy.Error is not null)
                || Copies.Any(copy => copy.Declined)
                || Databases.Any(one => one.Error is not null)
            )
                return ExitCodes.Failed;
            return Held > 0 || (!Undo && IsAnythingElseMissing) ? ExitCodes.Incomplete : ExitCodes.Success;
        }
    }

    /// <summary>True if all of the copy is applied, and only its unknown end keeps the exit code from 0.</summary>
    [JsonIgnore]
    public bool HasOnlyDoubtsAboutCopy =>
        ExitCode is ExitCodes.Incomplete
        && Held == 0
        && OpenLosses is null
        && !HasUnusedWal
        && !HasUnappliedChanges
        && Copies.All(copy => copy.HasOnlyUnknownEnd);

    bool HasUnappliedChanges =>
        Copies.Any(copy => copy.Error is not null || (copy.NotApplied.Count > 0 && !AreDefinitionsApplied));

    /// <summary>Only the service can judge whether an incomplete copy covers all that is known of a loss.</summary>
    bool IsAnythingElseMissing =>
        HasUnappliedChanges
        || (OpenLosses is null ? Copies.Any(copy => copy.Gaps.Count > 0) : OpenLosses.Any(loss => !loss.Merged));

    public string ToJson() =>
        JsonSerializer.Serialize(this, new RecoveryJson(new(ApiJson.Readable.Options)).RecoveryReport);
}

/// <summary>The result for one saved copy, or of an undo.</summary>
internal sealed record CopyReport
{
    /// <summary>The key of the loss; null unless the copy is from the service.</summary>
    public string? Loss { get; init; }

    /// <summary>The member that had committed the transactions; null for an undo, or if there is no copy.</summary>
    [JsonIgnore]
    public string? Side { get; init; }

    /// <summary>The reason why the loss has no usable copy; null if it has one.</summary>
    public string? Error { get; init; }

    /// <summary>True for a closed loss that is only listed, and leaves nothing to merge.</summary>
    [JsonIgnore]
    public bool IsSettled { get; init; }

    /// <summary>True if the operator did not confirm the changes.</summary>
    public bool Declined { get; init; }

    /// <summary>What the copy lacks, one sentence each.</summary>
    public IReadOnlyList<string> Gaps { get; init; } = [];

    /// <summary>True for WAL that the user has named, whose end may be missing.</summary>
    [JsonIgnore]
    public bool IsOpenEnded { get; init; }

    /// <summary>True if it was decoded with too little memory or disk space for all of its WAL.</summary>
    [JsonIgnore]
    public bool HasLackedRoom { get; init; }

    /// <summary>True if its one gap is that the server may have committed after its end.</summary>
    [JsonIgnore]
    public bool HasOnlyUnknownEnd { get; init; }

    /// <summary>Changes that are not rows, such as definitions, roles and truncations.</summary>
    public IReadOnlyList<string> NotApplied { get; init; } = [];

    public IReadOnlyList<MergeResult> Databases { get; init; } = [];

    /// <summary>Adds the results of the databases, and removes the changes that they rule out.</summary>
    /// <param name="skipped">The chosen transactions, which a database that has failed does not report.</param>
    public CopyReport WithResults(IReadOnlyList<MergeResult> results, IReadOnlyList<long> skipped)
    {
        var unwanted =
            from result in results
            from change in result.NotToRepeat
            from prefix in (string[])["", $"{Side}: ", $"{Side}, database {result.Database}: "]
            select prefix + change;
        var wanted = NotApplied
            .Except(unwanted)
            .Where(change => !skipped.Any(id => change.EndsWith($"(transaction {id})", StringComparison.Ordinal)));
        return this with { Databases = results, NotApplied = [.. wanted] };
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(RecoveryReport))]
[JsonSerializable(typeof(PrunedJournals))]
internal sealed partial class RecoveryJson : JsonSerializerContext;
