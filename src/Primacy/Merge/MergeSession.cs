using Primacy.Postgres;

namespace Primacy.Merge;

/// <summary>A connection that runs the statements of a merge. Closing it rolls an open transaction back.</summary>
internal sealed class MergeSession(PostgresConnection connection) : IAsyncDisposable
{
    const int BatchBytes = 256 << 10;
    const int MessageBytesMax = 256 << 20;

    /// <summary>Makes the server release its locks soon after Ctrl-C. That needs PostgreSQL 14 on Linux.</summary>
    const string CheckClientSql = """
        SELECT set_config(name, '1s', false) FROM pg_settings
         WHERE name = 'client_connection_check_interval' AND version() ~ 'linux'
        """;

    public static TimeSpan ConnectTimeout { get; } = TimeSpan.FromSeconds(15);

    /// <summary>Receives the warnings of the server as they arrive.</summary>
    public Action<string>? Warn { get; set; }

    public StepProgress? Progress { get; set; }

    /// <summary>Opens a session without a time limit for statements, since their time grows with the rows.</summary>
    public static async Task<MergeSession> OpenAsync(
        ConnectionSettings login,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var limits = new SessionParameters(
            SessionKind.Queries,
            login.ConnectTimeout ?? ConnectTimeout,
            TimeSpan.MaxValue
        );
        var connection = await PostgresConnection.OpenAsync(login, limits, time, cancellation);
        connection.MessageBytesMax = MessageBytesMax;
        return new(connection);
    }

    public async Task RunAsync(IEnumerable<MergeStatement> statements)
    {
        foreach (var statement in statements.Prepend(new(CheckClientSql)))
            await RunAsync(statement);
    }

    public async Task RunAsync(MergeStatement statement)
    {
        if (statement.Continue is { } listNext)
        {
            foreach (var next in listNext(await ListTextsAsync(statement.Sql)))
                await RunAsync(next);
            return;
        }
        FrontendMessages.Query(connection.Output, statement.Sql);
        await connection.SendAsync();
        ServerErrorException? error = null;
        while (await connection.ReadMessageAsync(error) is var type and not 'Z')
        {
            if (type is 'G')
                await CopyAsync(statement.Data ?? []);
            else if (type is 'E')
                error = ServerErrorException.Parse(connection.Message.Span);
            else if (
                type is 'N'
                && ServerErrorException.Parse(connection.Message.Span) is { Severity: "WARNING" } notice
            )
                Warn?.Invoke(Describe(notice));
        }
        if (error is not null)
            throw error;
        if (statement.Share is { } share)
            Progress?.Reach(share);
    }

    /// <summary>Converts all rows of a query, whose columns must have distinct names.</summary>
    public async Task<IReadOnlyList<T>> ListAsync<T>(string sql, Func<NamedRow, T> convert)
    {
        List<T> rows = [];
        Dictionary<string, int>? positions = null;
        await foreach (var row in new RowReader(connection).ReadAllAsync(sql))
        {
            positions ??= NamedRow.IndexNames(Enumerable.Range(0, row.Count).Select(row.Name));
            rows.Add(convert(new(positions, row.ToArray())));
        }
        return rows;
    }

    public Task<IReadOnlyList<NamedRow>> ListAsync(string sql) => ListAsync(sql, row => row);

    /// <summary>Returns the values of a query with one column.</summary>
    public Task<IReadOnlyList<string>> ListTextsAsync(string sql) => ListAsync(sql, row => row.Only());

    /// <summary>Returns the message of the server, followed by its hint.</summary>
    public static string Describe(ServerErrorException error) =>
        error.Hint is null ? error.MessageText : $"{error.MessageText.TrimEnd('.')}. {error.Hint}";

    public ValueTask DisposeAsync() => connection.DisposeAsync();

    async Task CopyAsync(IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            FrontendMessages.CopyLine(connection.Output, line);
            if (connection.Output.WrittenCount >= BatchBytes)
                await connection.SendAsync();
        }
        FrontendMessages.CopyDone(connection.Output);
        await connection.SendAsync();
    }
}
