using Primacy.DataDirectory;
using Primacy.Guarding;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary><c>primacy guard --check-login</c> tries what a rejoin or a running guard needs from each member.</summary>
internal static class GuardLoginCheck
{
    /// <summary>The functions of pg_rewind that the user may not run. The export only needs replication.</summary>
    const string DeniedSql = """
        SELECT string_agg(name, ', '), current_user
          FROM unnest(ARRAY['pg_ls_dir(text, boolean, boolean)', 'pg_stat_file(text, boolean)',
                            'pg_read_binary_file(text)', 'pg_read_binary_file(text, bigint, bigint, boolean)']) name
         WHERE NOT has_function_privilege(name, 'EXECUTE')
        """;

    /// <summary>Tries a member with the sessions that it opens, and returns a warning or null.</summary>
    delegate Task<string?> Attempt(InstanceId member, Func<SessionKind, Task<PostgresConnection>> open);

    /// <exception cref="RejoinException">A member rejects a login, or none responds.</exception>
    public static Task<int> RunAsync(CommandCall call, ClusterOptions cluster) =>
        TryAllAsync(call, cluster, TryRejoinAsync, ", also for replication");

    /// <exception cref="RejoinException">A member rejects a login, or none responds.</exception>
    /// <exception cref="GuardException">The guard could not make the commits of this server wait.</exception>
    public static async Task<int> RunForWatchAsync(CommandCall call, ClusterOptions members, GuardFiles files)
    {
        await TryAllAsync(call, members, TryQueryAsync, "");
        if (files.ReadyLockFile is not { } lockFile)
        {
            Warn(call, $"the guard's privileges are not checked, because no server runs in {files.Directory}");
            return ExitCodes.Success;
        }
        await using var server = await GuardedServer.OpenAsync(members, lockFile, call.Time, call.Cancellation);
        if (members.Managers.Patroni is { } patroni)
        {
            using var leader = new LeaderQuestion(patroni, () => default, call.Time);
            if (await leader.AskAsync(call.Cancellation) is { } fault)
                Warn(call, $"Patroni's leader lock will not end a hold, because {patroni.Urls[0]} {fault}");
        }
        return ExitCodes.Success;
    }

    static async Task<int> TryAllAsync(CommandCall call, ClusterOptions cluster, Attempt attempt, string scope)
    {
        var results = await Task.WhenAll(
            cluster.Instances.Select(one => TryAsync(one, attempt, cluster.Timeout, call.Cancellation))
        );
        var warnings = results.Select(one => one.Warning).OfType<string>().ToArray();
        var names = string.Join(", ", results.Where(one => one.Answers).Select(one => one.Member));
        if (names is "")
            throw new RejoinException($"no member responds. {string.Join(". ", warnings)}");
        call.Output.WriteLine(ConsoleOutput.Sanitize($"The login works on {names}{scope}."));
        foreach (var warning in warnings)
            Warn(call, warning);
        return ExitCodes.Success;
    }

    static void Warn(CommandCall call, string warning) =>
        call.Output.WriteLine(ConsoleOutput.Sanitize($"Warning: {warning}."));

    static async Task<string?> TryQueryAsync(InstanceId member, Func<SessionKind, Task<PostgresConnection>> open)
    {
        await using var query = await open(SessionKind.Queries);
        return null;
    }

    static async Task<string?> TryRejoinAsync(InstanceId member, Func<SessionKind, Task<PostgresConnection>> open)
    {
        await using var query = await open(SessionKind.Queries);
        var row = await query.QueryRowAsync(DeniedSql);
        await using var stream = await open(SessionKind.Standby);
        return row is [{ } denied, var user]
            ? $"a rejoin would copy all of {member}. For pg_rewind, grant {user} EXECUTE on {denied}"
            : null;
    }

    static async Task<(InstanceId Member, bool Answers, string? Warning)> TryAsync(
        InstanceOptions instance,
        Attempt attempt,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var (member, login) = (instance.Instance.Id, instance.Connection);
        try
        {
            return (member, true, await attempt(member, OpenAsync));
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

        Task<PostgresConnection> OpenAsync(SessionKind kind) =>
            kind is SessionKind.Standby
                ? PostgresConnection.OpenAsStandbyAsync(
                    login = login with { Database = "replication" },
                    timeout,
                    cancellation
                )
                : PostgresConnection.OpenAsync(login, timeout, cancellation);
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
