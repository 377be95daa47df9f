namespace Primacy.Postgres.Pipelining;

/// <summary>Reads the result of one query from the messages of the server.</summary>
internal sealed class ResultReader
{
    readonly PipelinedQuery _query;
    readonly PreparedQuery _statement;
    readonly ReceiveBuffer _input;
    readonly ResultRow _row;
    RowDescription? _columns;
    Exception? _exception;
    int _rows;
    long _bytes;
    bool _isComplete;

    public ResultReader(PipelinedQuery query, PreparedQuery statement, ReceiveBuffer input, ResultRow row)
    {
        (_query, _statement, _input, _row) = (query, statement, input, row);
        _columns = statement.Columns;
        statement.Texts.Begin();
    }

    /// <summary>The error that the server reported.</summary>
    public ServerErrorException? ServerError { get; private set; }

    /// <summary>The reason for which there is no usable result.</summary>
    public Exception? Failure => (Exception?)ServerError ?? _exception;

    /// <summary>Processes the received messages. Returns whether the result is complete.</summary>
    public bool Read()
    {
        int length;
        while (_input.TryReadMessage(out var type, out var start, out length))
        {
            var body = _input.Buffer.AsSpan(start, length);
            switch (type)
            {
                case 'Z':
                    return true;
                case 'D':
                    ProcessRow(start, length);
                    break;
                case 'E':
                    ServerError ??= ServerErrorException.Parse(body);
                    break;
                case 'T' when !_isComplete:
                    _columns = RowDescription.Parse(body);
                    CacheColumns();
                    break;
                case 'n':
                    _columns = RowDescription.None;
                    CacheColumns();
                    break;
                case 'C':
                    // Of several statements, the first that returns rows counts.
                    _isComplete = _columns is { Names.Length: > 0 };
                    break;
                default:
                    ThrowIfUnexpected(type);
                    break;
            }
        }
        if (length > ResultTooLargeException.BytesMax)
            throw new ResultTooLargeException();
        return false;
    }

    void CacheColumns()
    {
        if (!_statement.HasMultipleStatements)
            _statement.Columns = _columns;
    }

    void ProcessRow(int start, int length)
    {
        if (_isComplete || _exception is { })
            return;
        if (++_rows > ResultTooLargeException.RowsMax || (_bytes += length) > ResultTooLargeException.BytesMax)
            throw new ResultTooLargeException();
        try
        {
            _row.Read(_columns ?? RowDescription.None, _input.Buffer.AsMemory(start, length), _statement.Texts);
            _query.ProcessRow(_row);
        }
        catch (Exception e)
        {
            // Any exception fails this query only.
            _exception = e;
        }
    }

    /// <summary>
    /// Accepts the completion of protocol steps, parameter descriptions, COPY data, and the asynchronous messages that
    /// a server may send at any time: notices, parameter changes, notifications.
    /// </summary>
    static void ThrowIfUnexpected(char type)
    {
        if (type is not ('1' or '2' or '3' or 't' or 'T' or 'I' or 'H' or 'd' or 'c' or 'N' or 'S' or 'A'))
            throw MessageFraming.UnexpectedMessage(type);
    }
}

/// <summary>A result exceeds the size limit for metrics. The rest of it is not read.</summary>
internal sealed class ResultTooLargeException()
    : Exception(FormattableString.Invariant($"the result has more than {RowsMax} rows or {BytesMax} bytes"))
{
    public const int RowsMax = 100_000;

    public const int BytesMax = 16 * 1024 * 1024;
}
