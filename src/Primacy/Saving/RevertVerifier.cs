using Primacy.Evidence;
using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving;

/// <summary>Runs <see cref="SavingJob.Verify"/>: it reads the evidence for <see cref="UnseenReverts"/>.</summary>
internal sealed class RevertVerifier(LossRegistry losses, IServerLookup lookup, TimeProvider time)
{
    /// <summary>A server writes whole pages, so a position in a header may be within a record.</summary>
    const ulong PageHeaderBytesMax = 40;

    /// <summary>Enough for a record with the images of several pages.</summary>
    const ulong LookBackBytes = 8 * WalReader.PageBytes;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    public async Task<JobResult> VerifyAsync(SavingJob.Verify job, SavingFacts facts, CancellationToken cancellation)
    {
        var view = facts.View;
        if (lookup.FindInstance(view.Cluster, job.Primary) is not { Connection: var settings })
            return JobResult.Done;
        try
        {
            using var deadline = new Deadline(Timeout, time, cancellation);
            var wal = await ReadPositionsAsync(job, settings, deadline.Token);
            // The positions may be a proof even if no WAL can be read.
            losses.Change(view.Cluster, ledger => Add(ledger, wal));
            var mayReadWal = view.HistoryOf(view.Primaries[0]) is not { Switches: null };
            if (mayReadWal && await FindRecordAcrossAsync(job, settings, deadline.Token) is { } record)
                losses.Change(view.Cluster, ledger => Add(ledger, wal with { RecordAcross = record }));
            return JobResult.Done;
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            return ReplicationErrors.IsWalRemoved(fault) ? JobResult.Done : new(JobOutcome.Failed, fault.Message);
        }

        LossLedger Add(LossLedger ledger, PrimaryWal wal) =>
            (view[job.Witness]?.LastKnown, facts.Branches.Branches) switch
            {
                ({ Role: ServerRole.Standby } standby, _) => ledger.VerifyStandby(
                    view,
                    view.Primaries[0],
                    standby,
                    wal
                ),
                (_, [{ BeforeRestart: { } former }]) => ledger.VerifyRestart(view, view.Primaries[0], former, wal),
                _ => ledger,
            };
    }

    static async Task<PrimaryWal> ReadPositionsAsync(
        SavingJob.Verify job,
        ConnectionSettings settings,
        CancellationToken cancellation
    )
    {
        await using var session = await PostgresConnection.OpenAsync(settings, Timeout, cancellation);
        if ((await WalServerInfo.ReadAsync(session)).StartedAt != job.StartedAt)
            throw new IOException("it was restarted");
        var end = Lsn.Parse((await session.QueryRowAsync("SELECT pg_catalog.pg_current_wal_lsn()"))[0]);
        try
        {
            var row = await session.QueryRowAsync(
                "SELECT redo_lsn, checkpoint_lsn FROM pg_catalog.pg_control_checkpoint()"
            );
            return new(end, Lsn.Parse(row[0]), IsCheckpointOfStart: row[0] == row[1]);
        }
        catch (ServerErrorException fault) when (fault.SqlState == SqlStates.InsufficientPrivilege)
        {
            return new(end, null, IsCheckpointOfStart: false);
        }
    }

    async Task<Lsn?> FindRecordAcrossAsync(
        SavingJob.Verify job,
        ConnectionSettings settings,
        CancellationToken cancellation
    )
    {
        var (position, offset) = (job.Position, job.Position.Value % WalReader.PageBytes);
        if (offset <= PageHeaderBytesMax)
            return null;
        await using var server = new ComparedServer(job.Primary, settings, Timeout, time);
        await server.IdentifyAsync(cancellation);
        if (server is { Error: null, Info: { } info } && info.StartedAt == job.StartedAt)
        {
            var start = new Lsn(position.BytesSince(new(offset + LookBackBytes)));
            var reader = new WalReader(Lsn.Max(start, position.SegmentStart(info.SegmentBytes)))
            {
                SegmentBytes = (uint)info.SegmentBytes,
            };
            while (reader.Error is null && await server.ReadIntoAsync(reader, cancellation))
            {
                if (FindFirstEndingAfter(reader, position) is { } record)
                    return record < position ? record : null;
            }
        }
        return server.Error is { } error ? throw new IOException(error) : null;
    }

    static Lsn? FindFirstEndingAfter(WalReader reader, Lsn position)
    {
        while (reader.Read() is WalReadResult.Record)
        {
            if (reader.Current.End > position)
                return reader.Current.Lsn;
        }
        return null;
    }
}
