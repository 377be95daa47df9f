using Primacy.Analysis;

namespace Primacy.Web.Api;

/// <summary>The damage done by a split, and the votes for each primary.</summary>
internal sealed record SplitReport
{
    /// <summary>True if the cause is proven, and not only the most likely one.</summary>
    public required bool Proven { get; init; }

    /// <summary>The evidence for the cause.</summary>
    public required string Why { get; init; }

    /// <summary>The earliest time at which two primaries are known to have run.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>The duration in seconds up to this observation.</summary>
    public required double Seconds { get; init; }

    public required IReadOnlyList<SideReport> Sides { get; init; }

    /// <summary>The votes of all declared members, then those of the HA managers.</summary>
    public required IReadOnlyList<VoteReport> Votes { get; init; }

    public static SplitReport? From(SplitDetails? split, DateTimeOffset seen) =>
        split is null
            ? null
            : new SplitReport
            {
                Proven = split.IsProven,
                Why = split.Reason,
                Since = split.Since,
                Seconds = Math.Max(0, (seen - split.Since).TotalSeconds),
                Sides = [.. split.Sides.Select(SideReport.From)],
                Votes = [.. split.Votes.Select(VoteReport.From)],
            };
}

internal sealed record SideReport
{
    public required string Instance { get; init; }

    public uint? Timeline { get; init; }

    public required string Lsn { get; init; }

    /// <summary>The start of its branch, an upper bound unless exact; null if unknown.</summary>
    public string? Fork { get; init; }

    public required bool Exact { get; init; }

    /// <summary>Bytes of WAL past the fork, a lower bound unless exact; null if the fork is unknown.</summary>
    public ulong? Bytes { get; init; }

    /// <summary>Transactions past the fork; null if not counted.</summary>
    public long? Commits { get; init; }

    /// <summary>Client transactions among them.</summary>
    public long? ClientCommits { get; init; }

    public DateTimeOffset? LastCommitAt { get; init; }

    /// <summary>Current client connections.</summary>
    public int? Clients { get; init; }

    /// <summary>The time when its promotion was observed; null if it was not.</summary>
    public DateTimeOffset? PromotedAt { get; init; }

    /// <summary>True if it is proven that no client transaction would be lost with it.</summary>
    public required bool NothingLost { get; init; }

    public string Written() =>
        ClientCommits is { } count
            ? $"{HumanReadable.ClientCommits(count)} since the fork"
            : "transactions not counted";

    public static SideReport From(SplitSide side) =>
        new()
        {
            Instance = side.Instance.Name,
            Timeline = side.Timeline?.Value,
            Lsn = side.Lsn.ToString(),
            Fork = side.Fork?.ToString(),
            Exact = side.IsExact,
            Bytes = side.Bytes,
            Commits = side.Commits,
            ClientCommits = side.ClientCommits,
            LastCommitAt = side.LastCommitAt,
            Clients = side.Clients,
            PromotedAt = side.PromotedAt,
            NothingLost = side.NothingLost,
        };
}

/// <summary>A member's or an HA manager's vote on the primary to keep.</summary>
/// <param name="Voter">The member, or the HA manager and the queried endpoint.</param>
/// <param name="For">The primary that it supports; null for none.</param>
/// <param name="Why">The reason, as the end of a sentence that begins with the voter.</param>
/// <param name="Weight">hint, member or quorum.</param>
internal sealed record VoteReport(string Voter, string? For, string Why, string Weight)
{
    public static VoteReport From(Vote vote) => new(vote.Voter, vote.For?.Name, vote.Reason, vote.Weight.Word);
}
