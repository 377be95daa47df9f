using Primacy.Export;
using Primacy.Export.Decoding;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>
/// A stopped server, whose rows are read in two ways. Queries of a private server can read every type and new tables.
/// The decoder needs only the WAL, and so tries what they could not read.
/// </summary>
/// <param name="Fork">The fork of the histories; null if only the WAL can show it.</param>
internal sealed record DirectorySource(
    LocalServer Local,
    ConnectionSettings Kept,
    HistoryFork? Fork,
    Action<string> Report,
    TimeProvider Time
) : ExportSource
{
    static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(30);
    static readonly InstanceId Loser = new(CopyCatalog.UnnamedSide);
    static readonly InstanceId Primary = new("primary");

    /// <exception cref="RejoinException">Nothing was exported.</exception>
    public override async Task<DataDivergence> ReadAsync(
        ExportDirectory files,
        long spaceBytes,
        CancellationToken cancellation
    )
    {
        // The directory of a database never begins with a dot.
        var work = Path.Combine(files.Path, ".work");
        var control = await Local.ReadControlDataAsync(cancellation);
        var archived = await new LocalWal(Local, control).RestoreAsync(Fork, work, cancellation);
        ReportUnloggedTables();
        var read = await TryAsync(() => QueryAsync(control, archived, files, cancellation), cancellation);
        if (
            read.Gaps.Count > 0
            && Fork is { At: var at }
            && read.Sides.All(side => side.Fork == at)
            && !await IsKeptInThePastAsync(control, cancellation)
        )
        {
            Report($"{read.Gaps[0].Text} Trying to decode the rows from the WAL.");
            var target = new Exporter(Path.Combine(work, "decoded"), Time) { SpaceBytes = spaceBytes };
            if (
                await TryAsync(() => DecodeAsync(at, archived, target, cancellation), cancellation) is
                { Sides.Count: > 0 } decoded
            )
                read = Adopt(read, files.Path, decoded, target.Path);
        }
        Directory.Delete(work, recursive: true);
        return read.Sides.Count > 0 ? read : throw new RejoinException(string.Join(' ', read.NotCovered).TrimEnd('.'));
    }

    /// <summary>
    /// Takes all decoded transactions if they are the better copy, and otherwise those of the databases that have none.
    /// </summary>
    static DataDivergence Adopt(DataDivergence queried, string path, DataDivergence decoded, string decodedPath)
    {
        var isBetter = CopyPolicy.Surpasses(Describe(decoded, decodedPath), Describe(queried, path));
        var moves = TransactionFile
            .FindAll(new(decodedPath))
            .Select(file => (File: file, Target: Path.Combine(path, Path.GetRelativePath(decodedPath, file.FullName))))
            .Where(move => isBetter || !File.Exists(move.Target))
            .ToList();
        foreach (var (file, target) in moves)
        {
            PrivateDirectory.Create(Path.GetDirectoryName(target)!);
            file.MoveTo(target, overwrite: true);
        }
        return isBetter ? decoded
            : moves is [] ? queried
            : queried with
            {
                Sides = decoded.Sides,
                Tables =
                [
                    .. queried.Tables.UnionBy(decoded.Tables, table => (table.Database, table.Schema, table.Name)),
                ],
                Unapplied = [.. queried.Unapplied.Union(decoded.Unapplied)],
                Gaps = [.. queried.Gaps.Union(decoded.Gaps)],
            };

        // Only a complete export leaves the commits of repmgr out of its count, so both are compared with them.
        static SavedCopy[] Describe(DataDivergence export, string directory) =>
            [
                .. from copy in ExportSummary.Of(export).WithApplicable(directory).ToCopies(directory, [])
                select copy with
                {
                    Commits = export.Sides[0].Commits,
                },
            ];
    }

    /// <summary>
    /// Warns of rows in unlogged tables. Every failover loses them, so they are not a gap, which would prevent every
    /// rewind. Unlike that of an index, the initial file of a table is empty.
    /// </summary>
    void ReportUnloggedTables()
    {
        var files = DataFiles
            .ListRelations(Local.DataDirectory)
            .Where(file => file is { IsUnlogged: true, Bytes: > 0 })
            .Select(file => file.Path)
            .Where(path =>
                new FileInfo(Path.Combine(Local.DataDirectory, $"{path}_init")) is { Exists: true, Length: 0 }
            );
        if (files.FirstOrDefault() is { } first)
            Report($"Warning: the rows of unlogged tables, such as the one in {first}, are not exported.");
    }

    /// <summary>Its WAL may go on past its target, or on a timeline that its control data does not show yet.</summary>
    async Task<bool> IsKeptInThePastAsync(ControlData control, CancellationToken cancellation)
    {
        try
        {
            return control.IsInRecovery && await Local.FindReplayLimitAsync(cancellation) is not null;
        }
        // With an invalid configuration, only the decoder can read the server.
        catch (RejoinException)
        {
            return false;
        }
    }

    /// <summary>Turns a failure into a result without a side.</summary>
    async Task<DataDivergence> TryAsync(Func<Task<DataDivergence>> export, CancellationToken cancellation)
    {
        try
        {
            return await export();
        }
        catch (Exception fault)
            when (!cancellation.IsCancellationRequested
                && (fault is RejoinException || ReplicationErrors.IsExpected(fault))
            )
        {
            return new()
            {
                At = Time.GetUtcNow(),
                Sides = [],
                Gaps = [new(GapKind.UnreadServer, Loser.Name, $"{fault.Message.TrimEnd('.')}.")],
            };
        }
    }

    /// <param name="archived">The segments that only the archive still had.</param>
    async Task<DataDivergence> QueryAsync(
        ControlData control,
        Dictionary<Lsn, string> archived,
        ExportDirectory files,
        CancellationToken cancellation
    )
    {
        if (await FindReasonToRecoverAsync(control, cancellation) is { } reason)
        {
            Report($"{reason} Replaying its WAL in single-user mode.");
            var directory = Directory.CreateTempSubdirectory("primacy-").FullName;
            (await LinkedProcess.RecoverAsync(Local, directory, cancellation)).Check();
            control = await Local.ReadControlDataAsync(cancellation);
        }
        Report("Exporting the rows that only this server has.");
        await using var server = new PrivateServer(Local, control, Time);
        var own = await server.StartAsync(Kept, cancellation);
        var reader = new DivergenceReader(Time, QueryTimeout)
        {
            FindRecording = (instance, info) => new(instance == Loser ? archived : [], info.SegmentBytes),
        };
        var read = await reader.ExportAsync((Loser, own), (Primary, Kept), files, cancellation);
        // The user may not be allowed to read the primary's WAL.
        return read.Sides.Count == 0 && Fork is { At: var at }
            ? await reader.ExportAsync((Loser, own), at, files, cancellation)
            : read;
    }

    /// <summary>
    /// Only a recovery as a primary ends open transactions. It writes WAL, so a standby gets one only if it needs a
    /// rewind anyway.
    /// </summary>
    async Task<string?> FindReasonToRecoverAsync(ControlData control, CancellationToken cancellation)
    {
        if (!control.IsInRecovery)
            return control.IsCrashedPrimary ? "The server has crashed." : null;
        var wal = new LocalWal(Local, control);
        var isNeeded =
            wal.HasStandbyObstacles(cancellation)
            && wal.FindLastRecord(cancellation) >= Fork?.At
            && await Local.FindReplayLimitAsync(cancellation) is null;
        return isNeeded ? "The server has open transactions that would never end." : null;
    }

    async Task<DataDivergence> DecodeAsync(
        Lsn at,
        Dictionary<Lsn, string> archived,
        Exporter target,
        CancellationToken cancellation
    )
    {
        var wal = new LocalWal(Local, await Local.ReadControlDataAsync(cancellation));
        var branch = new RecordedBranch(wal.ToRecording(Loser, at, archived, cancellation), at, Time);
        return await target.ExportAsync(new WalSource(branch, (Primary, Kept)), cancellation);
    }
}
