namespace Primacy.Postgres.Pipelining;

/// <summary>A query to one database. All queries to a database are sent together.</summary>
/// <param name="name">A name that is unique among the queries that are sent together.</param>
/// <param name="sql">The SQL text; of several statements, the first that returns rows counts.</param>
/// <param name="onRow">Called for each row, which is only valid during the call.</param>
internal sealed class PipelinedQuery(string name, string sql, Action<ResultRow> onRow, TimeBudget budget)
{
    bool _wasRetried;

    public string Name => name;

    public string Sql => sql;

    public TimeBudget Budget => budget;

    /// <summary>
    /// True if it uses the search_path of the role, as custom queries may expect. Others only find objects of
    /// pg_catalog, because everyone who may create functions could otherwise have them executed by this role.
    /// </summary>
    public bool UsesRolePath { get; init; }

    /// <summary>Called when the query has failed.</summary>
    public Action? OnFailure { get; init; }

    public QueryFailure? Failure { get; private set; }

    /// <summary>True if the query is sent again, because it failed for a reason that the next attempt avoids.</summary>
    public bool IsRetryRequested { get; private set; }

    public int Rows { get; private set; }

    public void ProcessRow(ResultRow row)
    {
        Rows++;
        onRow(row);
    }

    public void Complete() => IsRetryRequested = false;

    /// <summary>Requests another attempt, at most once and only if no row was processed.</summary>
    public void RequestRetry() => (IsRetryRequested, _wasRetried) = (!_wasRetried && Rows == 0, true);

    public void Fail(Exception cause) => Fail(QueryFailure.Of(cause, budget.Limit));

    public void Fail(QueryFailure failure)
    {
        (Failure, IsRetryRequested) = (failure, false);
        OnFailure?.Invoke();
    }
}

/// <summary>The time that a collector may use on one server in one scrape, over all databases.</summary>
internal sealed class TimeBudget(TimeSpan limit)
{
    public TimeSpan Limit => limit;

    public TimeSpan Spent { get; private set; }

    public TimeSpan Remaining => limit - Spent;

    public void Spend(TimeSpan time) => Spent += time;
}

internal sealed record QueryFailure(string Message)
{
    public bool IsTimeout { get; init; }

    /// <summary>True if the server may still execute the query, because it notices a closed connection late.</summary>
    public bool MayStillRun { get; init; }

    public bool IsTooLarge { get; init; }

    /// <summary>The scrape ended before the query could complete.</summary>
    public static QueryFailure Cancelled { get; } = new("the scrape ended before the query completed");

    /// <summary>Creates a failure from an error of the connection or the server.</summary>
    public static QueryFailure Of(Exception cause, TimeSpan limit) =>
        new(ProbeFailureClassifier.Classify(cause, TimeoutMessage(limit)).Detail)
        {
            IsTimeout = ProbeFailureClassifier.IsTimeout(cause),
            IsTooLarge = cause is ResultTooLargeException,
        };

    /// <summary>The query was given up after its time limit.</summary>
    public static QueryFailure TimedOut(TimeSpan limit) =>
        new(TimeoutMessage(limit)) { IsTimeout = true, MayStillRun = true };

    static string TimeoutMessage(TimeSpan limit) => $"no response within {limit.TotalSeconds:0.###} s";
}
