using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>An address at which the application writes, with Primacy's login there.</summary>
internal sealed record WriteAddress(ConnectionSettings Connection, AddressOrigin Origin)
{
    public string Name => Connection.HostAndPort;

    /// <summary>pgpool keeps no connection to the database postgres, but one in each process to any other.</summary>
    public static WriteAddress OfPgpool(ConnectionSettings login, AddressOrigin origin) =>
        new(login with { Database = "postgres" }, origin);
}

/// <summary>
/// Logs in at an address of the application, and asks which server it has reached. The session sets nothing and writes
/// nothing, because a pooler may pass its connection on.
/// </summary>
internal sealed class AddressProbe(WriteAddress address, TimeSpan timeout, TimeProvider time, QueryDefects? defects)
{
    /// <summary>
    /// The comment keeps pgpool from asking a standby. JSON has the same format of a time under every DateStyle. All
    /// names are qualified, because the session has the search_path of its role.
    /// </summary>
    const string Sql = """
        /*NO LOAD BALANCE*/ SELECT pg_catalog.pg_is_in_recovery(),
            pg_catalog.to_json(pg_catalog.pg_postmaster_start_time())
        """;

    /// <param name="releasesServer">
    /// True to leave within a transaction. A pooler then closes its own connection for Primacy's role, which it would
    /// otherwise keep open, and for which a smart shutdown would wait.
    /// </param>
    /// <returns>A report without the history of the address.</returns>
    public async Task<AddressReport> AskAsync(bool releasesServer, CancellationToken cancellation)
    {
        var report = new AddressReport(address.Name, address.Origin) { At = time.GetUtcNow() };
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            var settings = address.Connection with { IsRouter = true };
            await using var session = await PostgresConnection.OpenAsync(
                settings,
                SessionKind.Application,
                timeout,
                time,
                deadline.Token
            );
            var row = await session.QueryRowAsync(Sql);
            if (releasesServer)
                await session.QueryAsync("BEGIN");
            var startedAt = DateTimeOffset.Parse($"{row[1]}".Trim('"'), CultureInfo.InvariantCulture);
            return report with { Server = new(startedAt.ToUniversalTime(), IsInRecovery: row[0] is "t") };
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            var error = deadline.HasExpired ? new TimeoutException() : fault;
            defects?.Log(error);
            return report with
            {
                Error = Describe(error),
                IsOwnLoginRejected = LoginErrors.IsAboutOwnLogin(error),
                IsFailureAnswered =
                    error is ServerErrorException
                    || ProbeFailureClassifier.Classify(error, "").Failure is ProbeFailure.Disconnected,
            };
        }
    }

    /// <summary>A pooler's own error is quoted, because the usual explanations are about servers.</summary>
    string Describe(Exception error)
    {
        if (error is ServerErrorException rejection)
            return $"responds with the error \"{Evidence.UntrustedText.Sanitize(rejection.MessageText)}\"";
        var failed = ProbeFailureClassifier.Classify(error, $"no response within {timeout.TotalSeconds:0.###} s");
        return failed.Failure switch
        {
            ProbeFailure.Refused => "refuses connections",
            ProbeFailure.Disconnected => "closes the connection without a response",
            _ => $"{failed.Failure.Sentence} ({failed.Detail})",
        };
    }
}
