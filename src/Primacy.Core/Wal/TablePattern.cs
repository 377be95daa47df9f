namespace Primacy.Wal;

/// <summary>One table, or all tables of a schema.</summary>
/// <param name="Database">The database; null for any.</param>
/// <param name="Name">The table; null for all.</param>
internal sealed record TablePattern(string? Database, string Schema, string? Name)
{
    /// <param name="table">The schema and name of a table.</param>
    public bool Matches(string database, string table) =>
        (Database ?? database) == database
        && (Name is null ? table.StartsWith($"{Schema}.", StringComparison.Ordinal) : table == $"{Schema}.{Name}");

    /// <summary>Reads SCHEMA.TABLE or DATABASE.SCHEMA.TABLE, where TABLE may be "*"; null for other texts.</summary>
    public static TablePattern? Parse(string text)
    {
        var parts = text.Split('.');
        if (parts.Length is not (2 or 3) || parts.Contains("") || parts.SkipLast(1).Contains("*"))
            return null;
        return new(parts.Length == 3 ? parts[0] : null, parts[^2], parts[^1] == "*" ? null : parts[^1]);
    }
}
