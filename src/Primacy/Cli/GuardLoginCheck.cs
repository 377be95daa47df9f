using Primacy.DataDirectory;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary><c>primacy guard --check-login</c> tries what a rejoin needs from each member.</summary>
internal static class GuardLoginCheck
{
    /// <summary>The functions of pg_rewind that the user may not run. The export only needs replication.</summary>
    const string DeniedSql = """
        SELECT string_agg(name, ', ')
          FROM unnest(ARRAY['pg_ls_dir(text, boolean, boolean)', 'pg_stat_file(text, boolean)',
                            'pg_read_binary_file(text)', 'pg_read_binary_file(text, bigint, bigint, boolean)']) name
         WHERE NOT has_function_privilege(name, 'EXECUTE')
        """;

    /// <exception cref="RejoinException">A member rejects a login, or none responds.</exception>
    public static async Task<int> RunAsync(CommandCall call, ClusterOptions cluster)
    {
        var results = await Task.WhenAll(
            cluster.Instances.Select(one =>
                TryAsync(one.Instance.Id, one.Connection, cluster.Timeout, call.Cancellation)
            )
        );
        var warnings = results.Select(one => one.Warning).OfType<string>().ToArray();
        var names = string.Join(", ", results.Where(one => one.Answers).Select(one => one.Member));
        if (names is "")
            throw new RejoinException($"no member responds. {string.Join(". ", warnings)}");
        call.Output.WriteLine(ConsoleOutput.Sanitize($"The login works on {names}, also for replication."));
        foreach (var warning in warnings)
            call.Output.WriteLine(ConsoleOutput.Sanitize($"Warning: {warning}."));
        return ExitCodes.Success;
    }

    static async Task<(InstanceId Member, bool Answers, string? Warning)> TryAsync(
        InstanceId member,
        ConnectionSettings login,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        try
        {
            await using var query = await PostgresConnection.OpenAsync(login, timeout, cancellation);
            var warning = (await query.QueryRowAsync(DeniedSql))[0] is { } denied
                ? $"a rejoin would copy all of {member}. For pg_rewind, grant {login.User} EXECUTE on {denied}"
                : null;
            login = login with { Database = "replication" };
            await using var stream = await PostgresConnection.OpenAsStandbyAsync(login, timeout, cancellation);
            return (member, true, warning);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            var reason = ConnectionErrors.Describe(fault);
            if (IsUnavailable(ProbeFailureClassifier.Classify(fault, reason).Failure))
                return (member, false, $"{member} is not checked: {reason}");
            throw new RejoinException(
                $"{login.User} cannot log in to the database {login.Database} on {member}: {reason}. Check that its "
                    + $"pg_hba.conf admits this host, and that {PassFile.PathOf(login)} has the password",
                fault
            );
        }
    }

    static bool IsUnavailable(ProbeFailure failure) =>
        failure
            is ProbeFailure.Refused
                or ProbeFailure.TimedOut
                or ProbeFailure.Unreachable
                or ProbeFailure.Disconnected
                or ProbeFailure.NameNotFound
                or ProbeFailure.StartingUp
                or ProbeFailure.ShuttingDown
                or ProbeFailure.TooManyClients;
}
