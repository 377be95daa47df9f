using Primacy.Files;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows;
using Primacy.Rows.Decoding;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>
/// Gets the rows of a stopped server in two ways. Queries of a private server can read every type and new tables. The
/// decoder needs only the WAL, and so tries what they could not read.
/// </summary>
/// <param name="fork">The fork of the histories; null if only the WAL can show it.</param>
internal sealed class StoppedServerExport(
    LocalServer local,
    ConnectionSettings primary,
    HistoryFork? fork,
    Action<string> report,
    TimeProvider time
)
{
    static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(30);
    static readonly InstanceId Loser = new("loser");
    static readonly InstanceId Primary = new("primary");

    /// <summary>The segments that only the archive still had.</summary>
    Dictionary<Lsn, string> _archived = [];

    /// <exception cref="RejoinException">Nothing was exported.</exception>
    public async Task<DataDivergence> WriteAsync(ExportDirectory files, CancellationToken cancellation)
    {
        // The directory of a database never begins with a dot.
        var work = Path.Combine(files.Path, ".work");
        var control = await local.ReadControlDataAsync(cancellation);
        _archived = await new LocalWal(local, control).RestoreAsync(fork, work, cancellation);
        ReportUnloggedTables();
        var read = await TryAsync(() => QueryAsync(control, files, cancellation), cancellation);
        if (
            read.Gaps.Count > 0
            && fork is { At: var at }
            && read.Sides.All(side => side.Fork == at)
            && !await IsKeptInThePastAsync(control, cancellation)
        )
        {
            report($"{read.Gaps[0]} Trying to decode the rows from the WAL.");
            var target = ExportDirectory.Create(Path.Combine(work, "decoded"));
            if (
                await TryAsync(() => DecodeAsync(at, target, cancellation), cancellation) is
                { Sides.Count: > 0 } decoded
            )
                read = Combine(read, files.Path, decoded, target.Path);
        }
        Directory.Delete(work, recursive: true);
        return read.Sides.Count > 0 ? read : throw new RejoinException(string.Join(' ', read.Gaps).TrimEnd('.'));
    }

    /// <summary>A complete decoding replaces all scripts. Another adds those of the databases that have none.</summary>
    static DataDivergence Combine(DataDivergence queried, string path, DataDivergence decoded, string decodedPath)
    {
        var replacesAll = decoded.Gaps.Count == 0 || queried.Sides.Count == 0;
        var hasAdded = false;
        foreach (var script in MergeScript.FindAll(new(decodedPath)).ToList())
        {
            var target = Path.Combine(path, Path.GetRelativePath(decodedPath, script.FullName));
            if (File.Exists(target) && !replacesAll)
                continue;
            PrivateDirectory.Create(Path.GetDirectoryName(target)!);
            script.MoveTo(target, overwrite: true);
            hasAdded = true;
        }
        if (replacesAll)
            return decoded;
        return !hasAdded
            ? queried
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
    }

    /// <summary>
    /// Warns of rows in unlogged tables. Every failover loses them, so they are not a gap, which would prevent every
    /// rewind. Unlike that of an index, the initial file of a table is empty.
    /// </summary>
    void ReportUnloggedTables()
    {
        var files = DataFiles
            .ListRelations(local.DataDirectory)
            .Where(file => file is { IsUnlogged: true, Bytes: > 0 })
            .Select(file => file.Path)
            .Where(path =>
                new FileInfo(Path.Combine(local.DataDirectory, $"{path}_init")) is { Exists: true, Length: 0 }
            );
        if (files.FirstOrDefault() is { } first)
            report($"Warning: the rows of unlogged tables, such as the one in {first}, are not exported.");
    }

    /// <summary>Its WAL may go on past its target, or on a timeline that its control data does not show yet.</summary>
    async Task<bool> IsKeptInThePastAsync(ControlData control, CancellationToken cancellation)
    {
        try
        {
            return control.IsInRecovery && await local.FindReplayLimitAsync(cancellation) is not null;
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
                At = time.GetUtcNow(),
                Sides = [],
                Gaps = [new(GapKind.UnreadServer, Loser.Name, $"{fault.Message.TrimEnd('.')}.")],
            };
        }
    }

    async Task<DataDivergence> QueryAsync(ControlData control, ExportDirectory files, CancellationToken cancellation)
    {
        if (await FindReasonToRecoverAsync(control, cancellation) is { } reason)
        {
            report($"{reason} Replaying its WAL in single-user mode.");
            var directory = Directory.CreateTempSubdirectory("primacy-").FullName;
            (await LinkedProcess.RecoverAsync(local, directory, cancellation)).Check();
            control = await local.ReadControlDataAsync(cancellation);
        }
        report("Exporting the rows that only this server has.");
        await using var server = new PrivateServer(local, control, time);
        var own = await server.StartAsync(primary, cancellation);
        var reader = new DivergenceReader(time, QueryTimeout)
        {
            FindRecording = (instance, info) => new(instance == Loser ? _archived : [], info.SegmentBytes),
            DecodesTables = true,
        };
        var read = await reader.ExportAsync((Loser, own), (Primary, primary), files, cancellation);
        // The user may not be allowed to read the primary's WAL.
        return read.Sides.Count == 0 && fork is { At: var at }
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
        var wal = new LocalWal(local, control);
        var isNeeded =
            wal.HasStandbyObstacles(cancellation)
            && wal.FindLastRecord(cancellation) >= fork?.At
            && await local.FindReplayLimitAsync(cancellation) is null;
        return isNeeded ? "The server has open transactions that would never end." : null;
    }

    async Task<DataDivergence> DecodeAsync(Lsn at, ExportDirectory files, CancellationToken cancellation)
    {
        var wal = new LocalWal(local, await local.ReadControlDataAsync(cancellation));
        var branch = new RecordedBranch(wal.ToRecording(Loser, at, _archived, cancellation), at, time);
        return await branch.ExportAsync((Primary, primary), files, cancellation);
    }
}
