using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Microsoft.Data.Sqlite;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>
/// An SQL statement. The values in an interpolated string become parameters in their stored form, never a part of the
/// text.
/// </summary>
[InterpolatedStringHandler]
internal readonly struct Sql(int literalLength, int formattedCount)
{
    readonly StringBuilder _text = new(literalLength);
    readonly List<object?> _values = new(formattedCount);

    /// <summary>Converts a statement without parameters.</summary>
    public static implicit operator Sql(string text)
    {
        var sql = new Sql(text.Length, 0);
        sql.AppendLiteral(text);
        return sql;
    }

    public void AppendLiteral(string text) => _text.Append(text);

    public void AppendFormatted(string? value) => Add(value);

    public void AppendFormatted(long? value) => Add(value);

    public void AppendFormatted(bool value) => Add(value ? 1 : 0);

    public void AppendFormatted(Enum value) => Add(value.ToString());

    public void AppendFormatted(DateTimeOffset? value) => Add(StoredTime.Write(value));

    public void AppendFormatted(Lsn? value) => Add(value?.ToString());

    public void AppendFormatted(InstanceId? value) => Add(value?.Name);

    public void AppendFormatted(TimelineId? value) => Add((long?)value?.Value);

    /// <summary>Inserts the start of the statement, which several statements share.</summary>
    public Sql After(string start)
    {
        _text.Insert(0, $"{start} ");
        return this;
    }

    public SqliteCommand ToCommand(SqliteConnection connection)
    {
        var command = connection.CreateCommand();
        command.CommandText = _text.ToString();
        foreach (var (number, value) in _values.Index())
            command.Parameters.AddWithValue($"$p{number}", value ?? DBNull.Value);
        return command;
    }

    void Add(object? value)
    {
        _text.Append("$p").Append(_values.Count);
        _values.Add(value);
    }
}

internal static class SqliteCommands
{
    public static int Execute(this SqliteConnection connection, Sql sql)
    {
        using var command = sql.ToCommand(connection);
        return command.ExecuteNonQuery();
    }

    public static IReadOnlyList<T> Query<T>(this SqliteConnection connection, Sql sql, Func<SqliteDataReader, T> read)
    {
        using var command = sql.ToCommand(connection);
        using var rows = command.ExecuteReader();
        var all = new List<T>();
        while (rows.Read())
            all.Add(read(rows));
        return all;
    }

    /// <summary>Runs one statement in a transaction of its own.</summary>
    public static void Execute(this JournalFile file, Sql sql) => file.Write(connection => connection.Execute(sql));

    public static IReadOnlyList<T> Query<T>(this JournalFile file, Sql sql, Func<SqliteDataReader, T> read) =>
        file.Read(connection => connection.Query(sql, read));

    public static long LastId(this SqliteConnection connection) =>
        connection.Query("SELECT last_insert_rowid()", row => row.GetInt64(0))[0];

    public static string? Text(this SqliteDataReader row, int column) =>
        row.IsDBNull(column) ? null : row.GetString(column);

    public static TimelineId? Timeline(this SqliteDataReader row, int column) =>
        row.IsDBNull(column) ? null : new TimelineId(checked((uint)row.GetInt64(column)));

    public static DateTimeOffset Time(this SqliteDataReader row, int column) => StoredTime.Read(row.GetString(column));

    public static DateTimeOffset? TimeOrNull(this SqliteDataReader row, int column) =>
        StoredTime.ReadOrNull(row.Text(column));
}

/// <summary>
/// Stores unsigned 64-bit numbers as text, because they exceed SQLite's integers and the numbers of some JSON readers.
/// </summary>
internal static class StoredNumber
{
    public static string Write(ulong number) => number.ToString(CultureInfo.InvariantCulture);

    public static ulong Read(string text) => ulong.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);
}

/// <summary>Stores times as UTC text of constant length with full precision, so that the text sorts by time.</summary>
internal static class StoredTime
{
    const string Form = "yyyy-MM-dd'T'HH:mm:ss.fffffff'Z'";

    public static string Write(DateTimeOffset time) => time.UtcDateTime.ToString(Form, CultureInfo.InvariantCulture);

    public static string? Write(DateTimeOffset? time) => time is { } known ? Write(known) : null;

    public static DateTimeOffset Read(string text) =>
        DateTimeOffset.ParseExact(text, Form, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal);

    public static DateTimeOffset? ReadOrNull(string? text) => text is null ? null : Read(text);
}
