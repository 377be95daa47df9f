using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>Tells the failed logins that concern every client from those that concern only Primacy.</summary>
internal static class LoginErrors
{
    /// <summary>
    /// Checks for an error that Primacy's role, database or settings have caused. PgBouncer and pgpool have one code
    /// for nearly all of their errors, so their text decides, which is always in English.
    /// </summary>
    public static bool IsAboutOwnLogin(Exception error) =>
        (
            error is ServerErrorException rejection
            && PoolerRejections.Any(text => rejection.MessageText.Contains(text, StringComparison.Ordinal))
        )
        || ProbeFailureClassifier.Classify(error, "").Failure
            is ProbeFailure.Authentication
                or ProbeFailure.Tls
                or ProbeFailure.Configuration
                or ProbeFailure.Permission
                or ProbeFailure.DatabaseMissing;

    static string[] PoolerRejections => ["authenticat", "no such user", "no such database", "login rejected"];
}
