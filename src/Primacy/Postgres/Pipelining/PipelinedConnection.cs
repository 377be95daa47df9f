using System.Globalization;

namespace Primacy.Postgres.Pipelining;

/// <summary>
/// An open connection that sends all queries at once and reads their results one by one; a failed query does not affect
/// the others.
/// </summary>
internal sealed class PipelinedConnection(PostgresConnection connection) : IAsyncDisposable
{
    const string UseCatalogPath = "SET search_path = pg_catalog";

    const string UseRolePath = "RESET search_path";

    readonly Dictionary<string, PreparedQuery> _statements = [];

    /// <summary>The queries before which the search_path is changed.</summary>
    readonly HashSet<PipelinedQuery> _pathChanges = [];
    readonly List<string> _statementsToClose = [];
    readonly ResultRow _row = new();
    int _statementCount;
    bool _usesRolePath = true;

    /// <summary>Sends all queries. May block until results are read.</summary>
    public async Task SendAsync(IEnumerable<PipelinedQuery> queries)
    {
        foreach (var name in _statementsToClose)
            FrontendMessages.Close(connection.Output, name);
        _statementsToClose.Clear();
        foreach (var query in queries)
            Write(query);
        await connection.SendAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Reads the result of the next query; returns the failure, or null. Throws if the connection is lost.
    /// </summary>
    public async ValueTask<Exception?> ReceiveAsync(PipelinedQuery query)
    {
        if (_pathChanges.Remove(query))
            await ReadPathChangeAsync().ConfigureAwait(false);
        var statement = _statements[query.Name];
        var wasPrepared = statement.Columns is { };
        var answer = new ResultReader(query, statement, connection.Input, _row);
        while (!answer.Read())
        {
            try
            {
                await connection.ReceiveAsync().ConfigureAwait(false);
            }
            catch (IOException) when (answer.ServerError is { })
            {
                // The server reported an error and closed the connection: its message is the better explanation.
                throw answer.ServerError;
            }
        }
        if (answer.ServerError is { } complaint)
            DropStatement(query, statement, complaint, wasPrepared);
        return answer.Failure;
    }

    /// <summary>Releases the receive buffer between scrapes.</summary>
    public void ReleaseBuffer() => connection.Input.Release();

    /// <inheritdoc cref="PostgresConnection.Abort"/>
    public void Abort() => connection.Abort();

    /// <inheritdoc cref="PostgresConnection.AbortOn"/>
    public CancellationTokenRegistration AbortOn(CancellationToken cancellation) => connection.AbortOn(cancellation);

    public ValueTask DisposeAsync() => connection.DisposeAsync();

    async Task ReadPathChangeAsync()
    {
        while (await connection.ReadMessageAsync().ConfigureAwait(false) is var type and not 'Z')
        {
            if (type is 'E')
                throw ServerErrorException.Parse(connection.Message.Span);
        }
    }

    void Write(PipelinedQuery query)
    {
        if (query.UsesRolePath != _usesRolePath)
        {
            FrontendMessages.Query(connection.Output, query.UsesRolePath ? UseRolePath : UseCatalogPath);
            _usesRolePath = query.UsesRolePath;
            _pathChanges.Add(query);
        }
        var statement = StatementOf(query);
        if (statement.HasMultipleStatements)
        {
            FrontendMessages.Query(connection.Output, query.Sql);
            return;
        }
        if (statement.Columns is null)
        {
            FrontendMessages.Parse(connection.Output, statement.Name, query.Sql);
            FrontendMessages.Describe(connection.Output, statement.Name);
        }
        FrontendMessages.BindAndExecute(connection.Output, statement.Name);
        FrontendMessages.Sync(connection.Output);
    }

    /// <summary>Returns the prepared statement by the query's name, as two queries may have the same text.</summary>
    PreparedQuery StatementOf(PipelinedQuery query)
    {
        if (_statements.TryGetValue(query.Name, out var known) && known.Sql == query.Sql)
            return known;
        var name = string.Create(CultureInfo.InvariantCulture, $"scrape_{_statementCount++}");
        return _statements[query.Name] = new PreparedQuery(name, query.Sql);
    }

    /// <summary>
    /// Drops a statement that failed and requests another attempt if that can help: if a table was altered, so that the
    /// cached plan has another result type, or if the text consists of several statements, which cannot be prepared.
    /// </summary>
    void DropStatement(PipelinedQuery query, PreparedQuery statement, ServerErrorException complaint, bool wasPrepared)
    {
        if (statement.HasMultipleStatements)
            return;
        _statementsToClose.Add(statement.Name);
        _statements.Remove(query.Name);
        if (complaint.SqlState is SqlStates.SyntaxError && query.Sql.TrimEnd(' ', '\n', ';').Contains(';'))
        {
            _statements[query.Name] = new PreparedQuery(statement.Name, query.Sql) { HasMultipleStatements = true };
            query.RequestRetry();
        }
        else if (wasPrepared && complaint.SqlState is SqlStates.FeatureNotSupported)
        {
            query.RequestRetry();
        }
    }
}
