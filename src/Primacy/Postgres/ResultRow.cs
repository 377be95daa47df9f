using System.Globalization;
using System.Text;

namespace Primacy.Postgres;

/// <summary>
/// The current row of a result; one instance is reused for all rows of a connection. Values are in PostgreSQL's text
/// format, so that columns of any type can be read.
/// </summary>
internal sealed class ResultRow
{
    (int Start, int Length)[] _cells = [];
    RowDescription _columns = RowDescription.None;
    ResultStringCache _texts = new();
    ReadOnlyMemory<byte> _body;

    public int Count => _columns.Types.Length;

    public string Name(int column) => _columns.Names[column];

    /// <summary>Returns the index of the last column with a name; -1 if there is none.</summary>
    public int Find(string name) => Array.LastIndexOf(_columns.Names, name);

    public bool IsNull(int column) => _cells[column].Length == MessageFraming.NullLength;

    /// <summary>Returns the OID of the column's type.</summary>
    public uint Type(int column) => _columns.Types[column];

    /// <summary>Returns the encoded value, which is empty for NULL.</summary>
    public ReadOnlySpan<byte> Bytes(int column) =>
        IsNull(column) ? default : _body.Span.Slice(_cells[column].Start, _cells[column].Length);

    public string? Text(int column) => IsNull(column) ? null : _texts.Get(Bytes(column));

    /// <summary>Copies all values, so that they stay valid after the next row is read.</summary>
    public string?[] ToArray() =>
        [.. Enumerable.Range(0, Count).Select(i => IsNull(i) ? null : Encoding.UTF8.GetString(Bytes(i)))];

    /// <summary>Returns a value that cannot be NULL, as the following methods do.</summary>
    public string GetString(int column) => Text(column) ?? throw MessageFraming.UnexpectedRow();

    public bool GetBoolean(int column) =>
        Bytes(column) is [var letter] ? letter == 't' : throw MessageFraming.UnexpectedRow();

    public int GetInt32(int column) => GetNumber<int>(column);

    public long GetInt64(int column) => GetNumber<long>(column);

    public double GetDouble(int column) => GetNumber<double>(column);

    /// <summary>Returns a timestamptz of a session whose time zone is UTC.</summary>
    public DateTimeOffset GetTime(int column) =>
        DateTimeOffset.ParseExact(GetString(column), "yyyy-MM-dd HH:mm:ss.FFFFFFzz", CultureInfo.InvariantCulture);

    /// <summary>Points the row to the body of a DataRow message, without copying it.</summary>
    public void Read(RowDescription columns, ReadOnlyMemory<byte> body, ResultStringCache texts)
    {
        var count = columns.Types.Length;
        if (_cells.Length < count)
            _cells = new (int, int)[count];
        MessageFraming.FindValues(body.Span, _cells.AsSpan(0, count));
        (_columns, _body, _texts) = (columns, body, texts);
    }

    T GetNumber<T>(int column)
        where T : IUtf8SpanParsable<T> =>
        T.TryParse(Bytes(column), CultureInfo.InvariantCulture, out var number)
            ? number
            : throw MessageFraming.UnexpectedRow();
}

/// <summary>
/// Reuses the strings of the previous result, which are mostly the same in the same order, so that unchanged labels are
/// not allocated at every scrape.
/// </summary>
internal sealed class ResultStringCache
{
    const int CountMax = 10_000;

    readonly List<string> _texts = [];
    int _next;

    /// <summary>Starts a new result.</summary>
    public void Begin()
    {
        if (_next < _texts.Count)
            _texts.RemoveRange(_next, _texts.Count - _next);
        _next = 0;
    }

    public string Get(ReadOnlySpan<byte> utf8)
    {
        if (utf8.IsEmpty)
            return "";
        if (_next < _texts.Count)
        {
            var known = _texts[_next];
            if (!Ascii.Equals(utf8, known))
                _texts[_next] = known = Encoding.UTF8.GetString(utf8);
            _next++;
            return known;
        }
        var text = Encoding.UTF8.GetString(utf8);
        if (_texts.Count < CountMax)
        {
            _texts.Add(text);
            _next++;
        }
        return text;
    }
}
