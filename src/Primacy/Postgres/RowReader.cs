using System.Globalization;

namespace Primacy.Postgres;

/// <summary>
/// Executes one statement at a time and reads its rows as they arrive. All rows must be read before the connection is
/// used again. Columns are read by position: their names would be a sixth of the memory of a monitored instance.
/// </summary>
internal sealed class RowReader(PostgresConnection connection)
{
    /// <summary>By the identity of their text, which is a constant and may be long.</summary>
    readonly Dictionary<string, PreparedQuery> _prepared = new(ReferenceEqualityComparer.Instance);
    readonly ResultRow _row = new();
    PreparedQuery? _running;

    /// <summary>Starts a statement, which the server plans only the first time.</summary>
    public Task ExecutePreparedAsync(string sql)
    {
        if (!_prepared.TryGetValue(sql, out var statement))
        {
            var name = string.Create(CultureInfo.InvariantCulture, $"primacy_{_prepared.Count}");
            _prepared[sql] = statement = new PreparedQuery(name, sql);
        }
        return ExecuteAsync(statement);
    }

    /// <summary>Runs a statement once. The caller may stop reading early.</summary>
    public async IAsyncEnumerable<ResultRow> ReadAllAsync(string sql)
    {
        var statement = new PreparedQuery("", sql);
        await ExecuteAsync(statement);
        try
        {
            while (await ReadAsync() is { } row)
            {
                // Keeps only the strings of one row.
                statement.Texts.Begin();
                yield return row;
            }
        }
        finally
        {
            await SkipRestAsync();
        }
    }

    /// <summary>Returns the next row, which is valid until the next call; null after the last.</summary>
    /// <exception cref="ServerErrorException">The server reports an error.</exception>
    public async ValueTask<ResultRow?> ReadAsync()
    {
        // Stays null unless a row is returned, so that nothing is read after the end or an error.
        if (Interlocked.Exchange(ref _running, null) is not { } statement)
            return null;
        ServerErrorException? error = null;
        while (true)
        {
            switch (await connection.ReadAnswerAsync(error))
            {
                case 'D':
                    _row.Read(statement.Columns ?? RowDescription.None, connection.Message, statement.Texts);
                    _running = statement;
                    return _row;
                case 'T':
                    statement.Columns = RowDescription.Parse(connection.Message.Span) with { Names = [] };
                    break;
                case 'E':
                    error = ServerErrorException.Parse(connection.Message.Span);
                    break;
                case 'Z':
                    return error is null ? null : throw error;
                // Completed steps of the protocol, and messages that a server may send at any time.
                case '1' or '2' or '3' or 't' or 'n' or 'C' or 'N' or 'S' or 'A':
                    break;
                case var type:
                    throw MessageFraming.UnexpectedMessage(type);
            }
        }
    }

    /// <summary>Reads up to the end of the result.</summary>
    public async ValueTask SkipRestAsync()
    {
        while (await ReadAsync() is not null) { }
    }

    Task ExecuteAsync(PreparedQuery statement)
    {
        if (statement.Columns is null)
        {
            // An earlier attempt may have failed after the server had prepared the statement.
            FrontendMessages.Close(connection.Output, statement.Name);
            FrontendMessages.Parse(connection.Output, statement.Name, statement.Sql);
            FrontendMessages.Describe(connection.Output, statement.Name);
        }
        FrontendMessages.BindAndExecute(connection.Output, statement.Name);
        FrontendMessages.Sync(connection.Output);
        statement.Texts.Begin();
        _running = statement;
        return connection.SendAsync();
    }
}

/// <summary>
/// A query with the statement that the server has prepared for it, so that it is planned only once.
/// </summary>
internal sealed class PreparedQuery(string name, string sql)
{
    public string Name => name;

    public string Sql => sql;

    /// <summary>The columns of the result; null until the server has described them.</summary>
    public RowDescription? Columns { get; set; }

    /// <summary>True if the text consists of several statements, which cannot be prepared.</summary>
    public bool HasMultipleStatements { get; set; }

    public ResultStringCache Texts { get; } = new();
}
