using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Describes a split in sentences.</summary>
internal static class SplitDescription
{
    /// <summary>Names the sides that accept writes and the fenced ones, as the beginning of the summary.</summary>
    public static string Writers(EquatableArray<SplitSide> sides)
    {
        InstanceId[] open = [.. sides.Where(side => side.AcceptsWrites).Select(side => side.Instance)];
        InstanceId[] fenced = [.. sides.Where(side => !side.AcceptsWrites).Select(side => side.Instance)];
        var writers = open switch
        {
            [] => "no primary accepts writes",
            [var only] => $"only {only} accepts writes",
            _ => $"{HumanReadable.List(open)} {(open.Length == 2 ? "both" : "all")} accept writes",
        };
        return fenced.Length == 0
            ? writers
            : $"{HumanReadable.List(fenced)} {(fenced.Length == 1 ? "is" : "are")} fenced, and {writers}";
    }

    /// <summary>Describes the divergence, as the end of the summary's first sentence.</summary>
    public static string Outcome(EquatableArray<Divergence> divergences) =>
        divergences
            .OrderByDescending(d => d.State)
            .ThenByDescending(d => d.IsExact)
            .ThenByDescending(d => d.OlderWrote?.ClientCommits + d.NewerWrote?.ClientCommits)
            .First() switch
        {
            { OlderWrote: { } older, NewerWrote: { } newer } counted =>
                $"since the fork at {counted.Fork} {counted.Older} has {HumanReadable.ClientCommits(older.ClientCommits)}, "
                    + $"{counted.Newer} {newer.ClientCommits}",
            { State: DivergenceState.Diverged } worst =>
                $"their data has diverged, {worst.Older} wrote {AtLeast(worst)}{HumanReadable.Bytes(worst.OlderBytes)} of WAL past the fork",
            { State: DivergenceState.Overlap } overlap =>
                $"their data has not diverged yet, {overlap.Older} has written nothing past the fork",
            _ => "it is unknown whether their data has diverged",
        };

    public static string Recommendation(PrimaryRecommendation recommendation) =>
        recommendation switch
        {
            PrimaryRecommendation.Keep keep => $"Keep {keep.Instance}: {keep.Reason}.",
            { IsPending: true } => $"The primary to keep is being determined: {recommendation.Reason}.",
            _ => $"No primary can be recommended: {recommendation.Reason}.",
        };

    public static EvidenceItem Fork(Divergence d) =>
        new(
            null,
            d switch
            {
                { Fork: null } =>
                    $"The fork point of {d.Older} and {d.Newer} is unknown: only their WAL could show it.",
                { IsExact: true } => $"{Relation(d)} at {d.Fork}{Evidence(d)}; since then {d.Older} wrote "
                    + $"{HumanReadable.Bytes(d.OlderBytes)} and {d.Newer} wrote {HumanReadable.Bytes(d.NewerBytes)} of WAL.",
                { OlderBytes: 0 } =>
                    $"{Relation(d)} at or before {d.Fork}{Evidence(d)}; it is unknown whether {d.Older} has written past the fork.",
                _ => $"{Relation(d)} at or before {d.Fork}{Evidence(d)}; {d.Older} wrote at least "
                    + $"{HumanReadable.Bytes(d.OlderBytes)} of WAL past that.",
            }
        );

    /// <summary>Describes the transactions of one side, if they were counted.</summary>
    public static EvidenceItem? Transactions(SplitSide side)
    {
        if (side.ClientCommits is not { } clients)
            return side.NothingLost
                ? new(side.Instance, $"{side.Instance} has written nothing past the fork so far.")
                : null;
        var last = side.LastCommitAt is { } at ? $", the last at {at:HH:mm:ss} UTC" : "";
        var loss = side.NothingLost ? ": no client work so far" : "";
        return new(
            side.Instance,
            $"{side.Instance} has committed {HumanReadable.ClientCommits(clients)} since the fork{last}{loss}."
        );
    }

    public static EvidenceItem Vote(Vote vote) =>
        new(
            vote.Weight is VoteWeight.Member ? new(vote.Voter) : null,
            vote.For is { } primary
                ? $"{vote.Voter} votes for {primary}: it {vote.Reason}."
                : $"{vote.Voter} has no vote: it {vote.Reason}."
        );

    static string Relation(Divergence d) =>
        d.IsNested ? $"{d.Newer} forked from {d.Older}" : $"{d.Older} and {d.Newer} diverged";

    static string Evidence(Divergence d) =>
        d.Proof switch
        {
            ForkProof.Wal => " according to their WAL",
            ForkProof.History => " according to their timeline histories",
            _ => "",
        };

    static string AtLeast(Divergence divergence) => divergence.IsExact ? "" : "at least ";
}

/// <summary>Summarises the impact of a split on one side.</summary>
internal static class SplitSideDescription
{
    extension(SplitSide side)
    {
        /// <summary>"1.0 KiB of WAL past the fork, 2 client transactions, 3 clients connected".</summary>
        public string Harm => $"{side.Written}, {side.Committed}{side.Connected}{side.Loss}";

        /// <summary>The amount of WAL after the fork.</summary>
        public string Written =>
            side switch
            {
                { Bytes: null } => "an unknown amount of WAL of its own",
                { Bytes: 0, IsExact: true } => "no WAL past the fork",
                { Bytes: 0 } => "an unknown amount of WAL past the fork",
                { IsExact: true, Bytes: { } bytes } => $"{HumanReadable.Bytes(bytes)} of WAL past the fork",
                { Bytes: { } bytes } => $"at least {HumanReadable.Bytes(bytes)} of WAL past the fork",
            };

        /// <summary>The other transactions are maintenance, whose number says nothing about the damage.</summary>
        string Committed =>
            side is { ClientCommits: { } clients, Commits: not null }
                ? $"{HumanReadable.ClientCommits(clients)}, "
                : "";

        string Connected => $"{(side.Clients is 0 ? "no client" : HumanReadable.Clients(side.Clients))} connected";

        /// <summary>This must not read as advice, because an idle new primary may be the one to keep.</summary>
        string Loss => side.NothingLost ? "; no client work so far" : "";
    }
}

/// <summary>Describes a vote.</summary>
internal static class VoteDescription
{
    extension(Vote vote)
    {
        /// <summary>"db3 votes for db2: it follows db2."</summary>
        public string Sentence => SplitDescription.Vote(vote).Text;
    }
}
