using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Web.Pages;

/// <summary>
/// A diagram of a split: the common history starts at the left, the branches continue to the right. Branch lengths are
/// logarithmic, because a megabyte beside a gigabyte would be invisible otherwise.
/// </summary>
internal sealed record ForkDiagram(string Cluster, IReadOnlyList<ForkBranch> Sides)
{
    public const int Width = 640;

    public const int TrunkX = 8;

    const int FirstY = 34;
    const int SlotHeight = 72;
    const int BelowLast = 32;

    const int FirstForkX = 136;
    const int ForkSpacing = 60;
    const int BendLength = 60;
    const int BranchLengthMin = 60;

    /// <summary>With more primaries than this, a diagram is unreadable and the table has to do.</summary>
    const int BranchesMax = 8;

    readonly Lsn[] _forks = [.. Sides.Select(branch => branch.Side.Fork).OfType<Lsn>().Distinct().Order()];

    public int Height => FirstY + SlotHeight * (Sides.Count - 1) + BelowLast;

    public int TrunkY => FirstY + SlotHeight * (Sides.Count - 1) / 2;

    /// <summary>The end of the common history, at the last fork.</summary>
    public int TrunkEndX => XOf(_forks.LastOrDefault());

    public IReadOnlyList<ForkPoint> Points => [.. _forks.Select(PointOf)];

    public IReadOnlyList<DrawnBranch> Branches => [.. Sides.Select(Draw)];

    public bool IsForkKnown => _forks.Length > 0;

    /// <summary>Text below the common history, one item per line.</summary>
    public IReadOnlyList<string> TrunkNotes =>
        IsForkKnown ? [.. Points.SelectMany(point => point.Notes)] : ["up to an", "unknown point"];

    public string Title => $"Primaries of {Cluster} and their fork";

    public string Description =>
        PageText.Cut(
            string.Join(' ', Sides.Select(branch => branch.Description).Prepend(PartedSentence)),
            PageText.DescriptionMax
        );

    string PartedSentence =>
        IsForkKnown
            ? $"Common history up to {string.Join(" and ", Points.Select(point => point.Label))}."
            : "The position of the fork is unknown.";

    /// <summary>Returns the diagram; null if there are fewer than two branches, or too many.</summary>
    public static ForkDiagram? Of(string cluster, IReadOnlyList<ForkBranch> branches) =>
        branches.Count is < 2 or > BranchesMax ? null : new(cluster, branches);

    ForkPoint PointOf(Lsn fork) => new(XOf(fork), fork, Sides.Where(b => b.Side.Fork == fork).All(b => b.Side.IsExact));

    DrawnBranch Draw(ForkBranch branch, int index)
    {
        var (x, y) = (XOf(branch.Side.Fork ?? default), FirstY + SlotHeight * index);
        var bytesMax = Sides.Max(b => b.Side.Bytes ?? 0);
        var start = x + BendLength;
        var longest = Width - TrunkX - start - BranchLengthMin;
        var share =
            bytesMax == 0 ? 0 : Math.Log2(1 + (double)(branch.Side.Bytes ?? 0)) / Math.Log2(1 + (double)bytesMax);
        var end = start + BranchLengthMin + (int)(longest * share);
        var path = $"M{x} {TrunkY}C{x + BendLength / 2} {TrunkY} {x + BendLength / 2} {y} {start} {y}H{end}";
        return new DrawnBranch(branch, path, start, end, y);
    }

    int XOf(Lsn fork) => FirstForkX + ForkSpacing * Math.Max(0, Array.IndexOf(_forks, fork));
}

/// <summary>A branch with its position in the diagram.</summary>
/// <param name="Path">Its line, as the d attribute of an SVG path.</param>
/// <param name="TextX">The start of its text.</param>
/// <param name="EndX">The end of its line.</param>
internal sealed record DrawnBranch(ForkBranch Branch, string Path, int TextX, int EndX, int Y);

/// <summary>One primary's branch in the diagram.</summary>
internal sealed record ForkBranch
{
    /// <summary>Longer names do not fit into the diagram; the description has the full name.</summary>
    const int NameMax = 32;

    const int FollowersMax = 30;

    public required SplitSide Side { get; init; }

    public IReadOnlyList<InstanceId> Followers { get; init; } = [];

    public string? ClientAddresses { get; init; }

    /// <summary>keep or goes; plain if undecided.</summary>
    public required string Tone { get; init; }

    public string Name => PageText.Cut(Side.Instance.Name, NameMax);

    /// <summary>"timeline 2, keep".</summary>
    public string TimelineText =>
        HumanReadable.Timeline(Side.Timeline)
        + Tone switch
        {
            "keep" => ", keep",
            "goes" => ", stop",
            _ => "",
        };

    /// <summary>"at 0/3000548, at least 1.0 KiB of WAL past the fork".</summary>
    public string PositionText => $"at {Side.Lsn}, {Side.Written}";

    /// <summary>"2 client transactions, 3 clients, followed by db3".</summary>
    string ClientsText =>
        string.Join(
            ", ",
            ((string?[])[Commits, HumanReadable.Clients(Side.Clients), $"followed by {Following}"]).OfType<string>()
        );

    /// <summary>The branch in one sentence, for screen readers.</summary>
    public string Description =>
        $"{PageText.Name(Side.Instance.Name)} on {TimelineText}, {PositionText}, {ClientsText}.";

    /// <summary>Returns the branches of a split; none if there is no split.</summary>
    public static IReadOnlyList<ForkBranch> Of(ClusterView view, Verdict headline) =>
        [
            .. (headline.Split?.Sides ?? []).Select(side => new ForkBranch
            {
                Side = side,
                Followers = view[side.Instance] is { } primary ? [.. view.FollowersOf(primary).Select(m => m.Id)] : [],
                ClientAddresses = view[side.Instance]?.State?.Usage?.ClientAddresses,
                Tone = headline.Recommendation switch
                {
                    PrimaryRecommendation.Keep keep when keep.Instance == side.Instance => "keep",
                    PrimaryRecommendation.Keep => "goes",
                    _ => "plain",
                },
            }),
        ];

    string? Commits => Side.ClientCommits is { } count ? HumanReadable.ClientCommits(count) : null;

    public string Following =>
        HumanReadable.List(Followers) is var names && names.Length <= FollowersMax
            ? names
            : HumanReadable.Count(Followers.Count, "standby server");
}

/// <summary>The position at which branches fork off the common history.</summary>
internal sealed record ForkPoint(int X, Lsn Lsn, bool IsExact)
{
    /// <summary>"0/3000148", or "0/3000148 at the latest".</summary>
    public string Label => IsExact ? $"{Lsn}" : $"{Lsn} at the latest";

    /// <summary>The label in lines that are short enough for the diagram.</summary>
    public IEnumerable<string> Notes => IsExact ? [$"up to {Lsn}"] : [$"up to {Lsn}", "at the latest"];
}
