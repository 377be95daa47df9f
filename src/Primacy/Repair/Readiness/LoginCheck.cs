using Primacy.Analysis;
using Primacy.Files;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Readiness;

/// <summary>Tries new logins of both roles. Open sessions outlast a changed password, and so prove nothing.</summary>
internal static class LoginCheck
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns why a member does not admit all roles; null if it does.</summary>
    /// <param name="isOwnVerified">True if the role for monitoring has just logged in.</param>
    public static async Task<LoginFailure?> RunAsync(
        ClusterOptions cluster,
        ConnectionSettings own,
        CancellationToken cancellation,
        bool isOwnVerified = false
    )
    {
        ConnectionSettings[] logins = cluster is { RepairLogin: { } repair, Repair: not RepairMode.Observe }
            ? [own, repair.ApplyTo(own)]
            : [own];
        var patroni = cluster.Managers.Patroni is null ? "" : " Patroni writes that file from postgresql.pg_hba.";
        foreach (var login in logins.Skip(isOwnVerified ? 1 : 0))
        {
            try
            {
                await using var session = await PostgresConnection.OpenAsync(login, Timeout, cancellation);
            }
            catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
            {
                return HbaLine.For(fault, login, string.Join(',', logins.Select(one => one.QuotedUser))) is { } line
                    ? new($"Add this first in pg_hba.conf, and run SELECT pg_reload_conf();{patroni}\n{line}", true)
                    : Describe(fault, login, cluster.Policy.InPods);
            }
        }
        return null;
    }

    static LoginFailure Describe(Exception fault, ConnectionSettings login, bool inPods)
    {
        var create = $"If the role does not exist, {PlatformAdvice.CreateRole(inPods, login.QuotedUser)}.";
        var file = login.PasswordFile is { } path ? InputFile.Show(path) : "'passwordFile'";
        var (failure, detail) = ProbeFailureClassifier.Classify(fault, "it did not respond in time");
        var remedy = fault switch
        {
            ServerErrorException { SqlState: SqlStates.InvalidPassword } =>
                $"\nPut the password of {login.User} in {file}. {create}",
            ServerErrorException { SqlState: SqlStates.InvalidAuthorizationSpecification } =>
                $"\n{create} If it exists, run: ALTER ROLE {login.QuotedUser} LOGIN;",
            _ => "",
        };
        var isRejected = failure is ProbeFailure.Authentication or ProbeFailure.Tls or ProbeFailure.Configuration;
        return new($"{detail}.{remedy}", isRejected);
    }
}

/// <summary>A login that has failed.</summary>
/// <param name="Detail">The error and, on a line of its own, the remedy.</param>
/// <param name="IsRejected">True if credentials or rules are at fault, and not a server that is busy or down.</param>
internal sealed record LoginFailure(string Detail, bool IsRejected);
