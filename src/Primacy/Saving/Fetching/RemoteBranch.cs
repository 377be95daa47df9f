using System.Buffers.Binary;
using System.Text;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Fetching;

/// <summary>The segments of one history in a directory of a member.</summary>
/// <param name="History">The content of its history file; empty on the first timeline.</param>
internal sealed record RemoteBranch(
    MemberFiles Files,
    string Place,
    SystemIdentifier System,
    Lineage Lineage,
    byte[] History
)
{
    /// <summary>Returns null if the directory has no valid history of the timeline.</summary>
    public static async Task<RemoteBranch?> OpenAsync(
        MemberFiles files,
        string place,
        SystemIdentifier system,
        TimelineId timeline
    )
    {
        if (timeline.Value == 1)
            return new(files, place, system, new(timeline, []), []);
        var history = await files.ReadAsync($"{place}/{HistoryFile.NameOf(timeline)}", 0);
        return HistoryFile.Read(Encoding.UTF8.GetString(history)) is { Count: > 0 } switches
            ? new(files, place, system, Lineage.Of(timeline, switches), history)
            : null;
    }

    /// <summary>Returns the branch of the newest segment in each kept directory, unless that is older.</summary>
    /// <param name="ageMax">The age of a segment when the server started.</param>
    public static async Task<List<RemoteBranch>> ListKeptAsync(
        MemberFiles files,
        SystemIdentifier system,
        TimeSpan ageMax
    )
    {
        List<RemoteBranch> kept = [];
        foreach (var place in await files.ListKeptAsync())
        {
            var timelines =
                from file in await files.ListAsync(place)
                where file.Value <= ageMax
                select WalSegmentWriter.ParseTimeline(file.Key)?.Value;
            if (
                timelines.Max() is { } timeline
                && await OpenAsync(files, place, system, new(timeline)) is { } branch
                // That excludes the segments of another database system.
                && await branch.HasWalAfterAsync(default)
            )
                kept.Add(branch);
        }
        return kept;
    }

    /// <summary>Returns the name of the segment that contains a position.</summary>
    public string NameOf(Lsn position) => WalSegmentWriter.GetFileNameIn(Lineage, position, Files.SegmentBytes);

    /// <summary>Returns some pages; none if their segment is missing, recycled or of another cluster.</summary>
    public async Task<byte[]> ReadAsync(Lsn position)
    {
        var offset = position.Value % Files.SegmentBytes;
        var pages = await Files.ReadAsync($"{Place}/{NameOf(position)}", offset);
        return pages.Length >= WalReader.PageBytes && (offset > 0 || IsOwnHeader()) ? pages : [];

        bool IsOwnHeader() =>
            WalPageHeader.Read(pages).Address == position
            && new SystemIdentifier(BinaryPrimitives.ReadUInt64LittleEndian(pages.AsSpan(WalPageHeader.ShortBytes)))
                == System;
    }

    /// <summary>Reads the branch without storing it. Returns null if the directory does not have its fork.</summary>
    public async Task<FoundWal?> ScanAsync(InstanceId member, Lsn fork)
    {
        var scan = await ScanFromAsync(fork.SegmentStart(Files.SegmentBytes), fork);
        if (!scan.HasFork)
            return null;
        var entries = await Files.ListAsync(Place);
        return new(member, Place is MemberFiles.OwnWal, scan.End, scan.Ending)
        {
            LastCommit = scan.LastCommit,
            EndsWithShutdown = scan.EndsWithShutdown,
            EndsWithSwitch = scan.EndsWithSwitch,
            HasLaterTimeline = entries.Keys.Any(IsOfLaterTimeline),
            HasPartialTwin = entries.ContainsKey(NameOf(fork) + WalSegmentWriter.PartialSuffix),
            AgeAtStart = entries.TryGetValue(NameOf(new(scan.End.Value - 1)), out var age) ? age : null,
        };
    }

    /// <summary>Checks for a segment of this history that begins after a position, even behind a gap.</summary>
    public async Task<bool> HasWalAfterAsync(Lsn end)
    {
        foreach (var name in (await Files.ListAsync(Place)).Keys)
        {
            if (
                WalSegmentWriter.ParseFileName(name, Files.SegmentBytes) is { } start
                && start > end
                && await ReadAsync(start) is [_, ..]
            )
                return true;
        }
        return false;
    }

    /// <summary>Returns each run of segments after that of the fork which has a commit.</summary>
    public async Task<List<FoundWal>> ScanAfterGapsAsync(InstanceId member, Lsn fork)
    {
        var starts = (await Files.ListAsync(Place)).Keys.Select(name =>
            WalSegmentWriter.ParseFileName(name, Files.SegmentBytes)
        );
        var (runs, end) = (new List<FoundWal>(), fork);
        foreach (var start in starts.OfType<Lsn>().Distinct().Order())
        {
            if (start < end)
                continue;
            var scan = await ScanFromAsync(start, fork);
            end = scan.End;
            if (scan.Commits > 0)
                runs.Add(
                    new(member, IsLeftover: false, end, scan.Ending)
                    {
                        From = start,
                        LastCommit = scan.LastCommit,
                        Commits = scan.Commits,
                    }
                );
        }
        return runs;
    }

    async Task<BranchScan> ScanFromAsync(Lsn start, Lsn fork)
    {
        var scan = new BranchScan(start, fork, Files.SegmentBytes);
        while (scan.Next is { } next && await ReadAsync(next) is [_, ..] pages)
            scan.Add(next, pages);
        return scan;
    }

    bool IsOfLaterTimeline(string name) => WalSegmentWriter.ParseTimeline(name)?.Value > Lineage.Timeline.Value;
}
