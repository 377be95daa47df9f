using System.Buffers;

namespace Primacy.Postgres;

/// <summary>
/// Reads the answer to one query at a time, row by row as it arrives. All rows must be read before the connection is
/// used again.
/// </summary>
internal sealed class RowReader(PostgresConnection connection)
{
    readonly ResultRow _row = new();
    PreparedQuery? _running;

    /// <summary>True if the last answer was read to its end, so that the connection is usable after an error.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>True once a statement of the query has returned all its rows. Further rows belong to another.</summary>
    public bool IsFirstResultOver { get; private set; }

    /// <summary>Sends a query and expects its answer.</summary>
    public Task ExecuteAsync(PreparedQuery query)
    {
        query.IsSimple |= connection.IsWalSender;
        query.Write(connection.Output);
        Expect(query);
        return connection.SendAsync();
    }

    /// <summary>Expects the answer to a query that the caller has sent.</summary>
    public void Expect(PreparedQuery query)
    {
        query.Texts.Begin();
        if (query.IsSimple)
            query.Columns = null;
        (_running, IsComplete, IsFirstResultOver) = (query, false, false);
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
                    statement.Columns = RowDescription.Parse(connection.Message.Span);
                    if (!statement.KeepsNames)
                        statement.Columns = statement.Columns with { Names = [] };
                    break;
                case 'n':
                    statement.Columns = RowDescription.None;
                    break;
                case 'C':
                    IsFirstResultOver |= statement.Columns is { Types.Length: > 0 };
                    break;
                case 'E':
                    error = ServerErrorException.Parse(connection.Message.Span);
                    break;
                case 'Z':
                    IsComplete = true;
                    return error is null ? null : throw error;
                // Completed steps of the protocol, COPY data, and messages that a server may send at any time.
                case '1' or '2' or '3' or 't' or 'I' or 'H' or 'd' or 'c' or 'N' or 'S' or 'A':
                    break;
                case var type:
                    throw MessageFraming.UnexpectedMessage(type);
            }
        }
    }

    public async ValueTask SkipRestAsync()
    {
        while (await ReadAsync() is not null) { }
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

    /// <summary>
    /// True if it is sent in the simple query protocol and not prepared. That permits several statements, and
    /// replication connections and pgpool support it, too.
    /// </summary>
    public bool IsSimple { get; set; }

    /// <summary>False if columns are read by position only.</summary>
    public bool KeepsNames { get; init; } = true;

    /// <summary>Commands without rows that run first. After an error, the server skips the rest.</summary>
    public IReadOnlyList<string> PrecedingCommands { get; init; } = [];

    public ResultStringCache Texts { get; } = new();

    public static PreparedQuery Simple(string sql) => new("", sql) { IsSimple = true };

    /// <summary>Writes the messages that execute the query, and that prepare it the first time.</summary>
    public void Write(ArrayBufferWriter<byte> output)
    {
        if (IsSimple)
        {
            FrontendMessages.Query(output, sql);
            return;
        }
        foreach (var command in PrecedingCommands)
        {
            FrontendMessages.Parse(output, "", command);
            FrontendMessages.BindAndExecute(output, "");
        }
        if (Columns is null)
        {
            // An earlier attempt may have failed after the server had prepared the statement.
            FrontendMessages.Close(output, name);
            FrontendMessages.Parse(output, name, sql);
            FrontendMessages.Describe(output, name);
        }
        FrontendMessages.BindAndExecute(output, name);
        FrontendMessages.Sync(output);
    }
}
