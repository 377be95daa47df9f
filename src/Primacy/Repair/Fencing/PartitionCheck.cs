using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Checks from the host of a losing primary whether the primary to keep answers. That Primacy reaches both says nothing
/// about the network between them, and a pod that starts without finding a primary becomes one again.
/// </summary>
internal static class PartitionCheck
{
    const string ProgramFailed = "38000";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(8);

    /// <summary>
    /// Returns why the loser must not be restarted yet, as a sentence; null if it reaches the primary. Also returns
    /// null if the role may not run programs or the host lacks pg_isready: only an attempt can show it then.
    /// </summary>
    /// <param name="login">The login on the loser; null if there is none.</param>
    public static async Task<string?> FindAsync(
        ConnectionSettings? login,
        RepairTarget loser,
        RepairTarget keep,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        // The host becomes part of a shell command, so it has to be a plain address or name.
        if (login is null || !keep.Host.All(one => char.IsAsciiLetterOrDigit(one) || one is '.' or ':' or '-'))
            return null;
        using var deadline = new Deadline(Timeout, time, cancellation);
        try
        {
            await using var session = await PostgresConnection.OpenAsync(login, Timeout, deadline.Token);
            await session.QueryAsync($"COPY (SELECT 1 WHERE false) TO PROGRAM {SqlLiteral.Of(CommandFor(keep))}");
            return null;
        }
        catch (ServerErrorException failed) when (failed.SqlState is ProgramFailed)
        {
            return $"{loser.Instance} cannot reach {keep.Instance}, and would start as a primary again. "
                + "It is rejoined when the network between them works.";
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            cancellation.ThrowIfCancellationRequested();
            var (failure, cause) = ProbeFailureClassifier.Classify(
                fault,
                $"no response within {Timeout.TotalSeconds:0} s"
            );
            return IsPassing(failure)
                ? $"{loser.Instance} could not be asked whether it reaches {keep.Instance}: {cause.TrimEnd('.')}. "
                    + "Primacy keeps asking. If this lasts, check the network between them. "
                    + $"When it works and the rows are saved, run: kubectl delete pod {loser.Instance}"
                : null;
        }
    }

    /// <summary>No wait cures a rejected login, a denied statement or a server that is full of idle sessions.</summary>
    static bool IsPassing(ProbeFailure failure) =>
        failure
            is ProbeFailure.TimedOut
                or ProbeFailure.Refused
                or ProbeFailure.Disconnected
                or ProbeFailure.Unreachable
                or ProbeFailure.StartingUp
                or ProbeFailure.ShuttingDown;

    /// <summary>
    /// Returns a command that runs the pg_isready beside the server's own program, which sends no password. It fails
    /// only for that program's exit codes 1 (rejected) and 2 (no response).
    /// </summary>
    static string CommandFor(RepairTarget keep) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"\"$(dirname \"$(readlink /proc/$PPID/exe)\")/pg_isready\" --quiet --timeout=2 --username=postgres "
                + $"--host={keep.Host} --port={keep.Port}; case $? in 1|2) exit 1;; esac; exit 0"
        );
}
