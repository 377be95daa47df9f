using System.Buffers.Binary;
using System.Globalization;
using Primacy.Evidence;
using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Decoding;
using Primacy.Rows.Reading;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Recovery;

/// <summary>Saved WAL: a recording of the service, or a copy of pg_wal as the wrapper for pg_rewind keeps.</summary>
internal sealed record WalDirectory(string Path)
{
    const int NameLength = 24;
    const string UnknownEnd = "What the server committed after the end of these WAL files is missing.";

    /// <summary>Returns the directories with WAL in and below a directory.</summary>
    public static WalDirectory[] FindAll(string path) =>
        [
            .. new DirectoryInfo(path)
                .EnumerateFiles("*", SearchOption.AllDirectories)
                .Where(file => file.Name == BranchManifest.FileName || IsSegment(file))
                .Select(file => new WalDirectory(file.DirectoryName ?? path))
                .Distinct()
                .OrderBy(directory => directory.Path, StringComparer.Ordinal),
        ];

    /// <summary>Writes the transactions that the primary lacks to a new directory.</summary>
    public Task<DataDivergence> ExportAsync(
        ConnectionSettings primary,
        string target,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (BranchDirectory.ReadManifest(Path) is not null)
            return RecordingDecoder.ExportAsync(Path, primary, target, time, cancellation);
        var server = ReadServer();
        var branch = new RecordedBranch(server, server.Start, time) { IsForkUnknown = true };
        var writer = new ExportWriter(target, () => { }, time) { CutOff = UnknownEnd };
        return writer.WriteAsync(
            (files, stop) => branch.ExportAsync((new("the primary"), primary), files, stop),
            cancellation
        );
    }

    static bool IsSegment(FileInfo file) =>
        SegmentFile.PlainName(file.Name) is { Length: >= NameLength } name
        && name[NameLength..] is "" or WalSegmentWriter.PartialSuffix
        && file.Name.Take(NameLength).All(char.IsAsciiHexDigitUpper);

    /// <summary>Derives from the files what a manifest would state. The server was on their highest timeline.</summary>
    RecordedServer ReadServer()
    {
        var all = new DirectoryInfo(Path).GetFiles().Where(IsSegment).Select(Segment.Read).OfType<Segment>().ToArray();
        var last =
            all.MaxBy(one => (one.Timeline.Value, one.Start.Value))
            ?? throw new RecoveryException($"{Path} has no valid segment of WAL");
        var lineage =
            BranchDirectory.ReadLineage(Path, last.Timeline)
            ?? throw new RecoveryException($"{HistoryFile.NameOf(last.Timeline)} in {Path} is missing or damaged");
        var segments = all.Where(one =>
                one.Timeline
                == WalRange.First(last.Timeline, lineage.Switches, last.Bytes, one.Start, one.Start).Timeline
            )
            .OrderBy(one => one.File, StringComparer.Ordinal)
            .DistinctBy(one => one.Start)
            .ToDictionary(one => one.Start, one => one.File);
        var info = new WalServerInfo
        {
            StartedAt = DateTimeOffset.UnixEpoch,
            SegmentBytes = last.Bytes,
            System = last.System.ToString(),
            Timeline = last.Timeline,
            // An invalid record is the end of the WAL only in the last segment. Earlier, it is reported as damage.
            FlushedLsn = last.Start,
        };
        return new(
            new("loser"),
            info,
            lineage.Switches,
            new(segments, last.Bytes),
            segments.Keys.Append(last.Start).Min()
        );
    }

    sealed record Segment(string File, TimelineId Timeline, Lsn Start, ulong Bytes, SystemIdentifier System)
    {
        // See XLogLongPageHeaderData in access/xlog_internal.h of PostgreSQL.
        const int SystemOffset = 24;

        /// <summary>Returns null for an unused or recycled file, whose header does not match its name.</summary>
        public static Segment? Read(FileInfo file)
        {
            Span<byte> header = stackalloc byte[WalPageHeader.LongBytes];
            using var content = SegmentFile.Open(file.FullName);
            content.ReadAtLeast(header, header.Length, throwOnEndOfStream: false);
            var bytes = WalPageHeader.SegmentBytes(header);
            var start = WalPageHeader.Read(header).Address;
            if (bytes == 0 || start != WalSegmentWriter.ParseFileName(file.Name[..NameLength], bytes))
                return null;
            var timeline = uint.Parse(file.Name.AsSpan(0, 8), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
            return new(
                file.FullName,
                new(timeline),
                start,
                bytes,
                new(BinaryPrimitives.ReadUInt64LittleEndian(header[SystemOffset..]))
            );
        }
    }
}
