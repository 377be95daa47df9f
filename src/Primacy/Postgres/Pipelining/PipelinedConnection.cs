namespace Primacy.Postgres.Pipelining;

/// <summary>
/// An open connection that sends all queries at once and reads their results one by one; a failed query does not affect
/// the others.
/// </summary>
internal sealed class PipelinedConnection : IAsyncDisposable
{
    const string UseCatalogPath = "SET search_path = pg_catalog";

    const string UseRolePath = "RESET search_path";

    readonly PostgresConnection _connection;
    readonly RowReader _rows;
    readonly Dictionary<string, PreparedQuery> _statements = [];

    /// <summary>The changes of the search_path, by the query before which they were sent.</summary>
    readonly Dictionary<PipelinedQuery, PreparedQuery> _pathChanges = [];
    bool _usesRolePath = true;

    public PipelinedConnection(PostgresConnection connection)
    {
        (_connection, _rows) = (connection, new RowReader(connection));
        connection.MessageBytesMax = ResultTooLargeException.BytesMax;
        connection.MessageTooLarge = _ => new ResultTooLargeException();
    }

    /// <summary>Sends all queries. May block until results are read.</summary>
    public async Task SendAsync(IEnumerable<PipelinedQuery> queries)
    {
        foreach (var query in queries)
        {
            if (query.UsesRolePath != _usesRolePath)
            {
                _usesRolePath = query.UsesRolePath;
                _pathChanges[query] = PreparedQuery.Simple(_usesRolePath ? UseRolePath : UseCatalogPath);
                _pathChanges[query].Write(_connection.Output);
            }
            StatementOf(query).Write(_connection.Output);
        }
        await _connection.SendAsync();
    }

    /// <summary>
    /// Reads the result of the next query; returns the failure, or null. Throws if the connection is lost.
    /// </summary>
    public async ValueTask<Exception?> ReceiveAsync(PipelinedQuery query)
    {
        if (_pathChanges.Remove(query, out var pathChange))
        {
            _rows.Expect(pathChange);
            await _rows.SkipRestAsync();
        }
        var statement = _statements[query.Name];
        var wasPrepared = statement.Columns is not null;
        _rows.Expect(statement);
        try
        {
            return await ProcessRowsAsync(query);
        }
        catch (ServerErrorException error) when (_rows.IsComplete)
        {
            PrepareAgain(query, statement, error, wasPrepared);
            return error;
        }
    }

    /// <summary>Releases the receive buffer between scrapes.</summary>
    public void ReleaseBuffer() => _connection.Input.Release();

    /// <inheritdoc cref="PostgresConnection.Abort"/>
    public void Abort() => _connection.Abort();

    /// <inheritdoc cref="PostgresConnection.AbortOn"/>
    public CancellationTokenRegistration AbortOn(CancellationToken cancellation) => _connection.AbortOn(cancellation);

    public ValueTask DisposeAsync() => _connection.DisposeAsync();

    /// <summary>Passes the rows to the query. Returns the exception of its callback, which fails it alone.</summary>
    async ValueTask<Exception?> ProcessRowsAsync(PipelinedQuery query)
    {
        Exception? failure = null;
        var bytes = 0L;
        while (await _rows.ReadAsync() is { } row)
        {
            if (_rows.IsFirstResultOver || failure is not null)
                continue;
            bytes += _connection.Message.Length;
            if (query.Rows == ResultTooLargeException.RowsMax || bytes > ResultTooLargeException.BytesMax)
                throw new ResultTooLargeException();
            try
            {
                query.ProcessRow(row);
            }
            catch (Exception e)
            {
                failure = e;
            }
        }
        return failure;
    }

    /// <summary>Returns the prepared statement by the query's name, as two queries may have the same text.</summary>
    PreparedQuery StatementOf(PipelinedQuery query)
    {
        if (_statements.TryGetValue(query.Name, out var known) && known.Sql == query.Sql)
            return known;
        return _statements[query.Name] = new PreparedQuery(known?.Name ?? $"scrape_{_statements.Count}", query.Sql);
    }

    /// <summary>
    /// Discards a statement that failed and requests another attempt if that can help: if a table was altered, so that
    /// the cached plan has another result type, or if the text has several statements, which cannot be prepared.
    /// </summary>
    static void PrepareAgain(
        PipelinedQuery query,
        PreparedQuery statement,
        ServerErrorException error,
        bool wasPrepared
    )
    {
        if (statement.IsSimple)
            return;
        statement.Columns = null;
        statement.IsSimple = error.SqlState is SqlStates.SyntaxError && query.Sql.TrimEnd(' ', '\n', ';').Contains(';');
        if (statement.IsSimple || (wasPrepared && error.SqlState is SqlStates.FeatureNotSupported))
            query.RequestRetry();
    }
}

/// <summary>A result exceeds the size limit for metrics. The rest of it is not read.</summary>
internal sealed class ResultTooLargeException()
    : Exception(FormattableString.Invariant($"the result has more than {RowsMax} rows or {BytesMax} bytes"))
{
    public const int RowsMax = 100_000;

    public const int BytesMax = 16 * 1024 * 1024;
}
