namespace Primacy.Metrics.Collectors;

/// <summary>The facts about a server that collectors need.</summary>
internal interface IScrapedServer
{
    ServerVersion Version { get; }

    /// <summary>
    /// The databases to read, starting with the configured one; the others only if discovery is enabled.
    /// </summary>
    IReadOnlyList<string> Databases { get; }

    /// <summary>Selects the statements that stat_statements exports.</summary>
    StatementFilter Statements { get; }

    bool IsExcluded(string database);

    /// <summary>
    /// Returns the schema of an extension in the configured database, as SQL. Without the extension, queries fail in
    /// pg_catalog with the name of the missing function.
    /// </summary>
    string SchemaOf(string extension);
}

/// <summary>A server version as in <c>server_version_num</c>: 180004 is 18.4.</summary>
internal readonly record struct ServerVersion(int Number)
{
    public int Major => Number / 10_000;

    public int Minor => Number % 10_000;

    public bool IsAtLeast(int major) => Major >= major;

    public override string ToString() => $"{Major}.{Minor}";
}

/// <summary>
/// Selects the statements that the collector stat_statements exports, like the flags of postgres_exporter.
/// </summary>
internal sealed record StatementFilter
{
    /// <summary>True if the text of the statements is exported.</summary>
    public bool HasText { get; init; }

    /// <summary>The length to which the text is truncated.</summary>
    public int TextLength { get; init; } = 120;

    public int Limit { get; init; } = 100;

    public EquatableArray<string> ExcludedDatabases { get; init; } = [];

    public EquatableArray<string> ExcludedUsers { get; init; } = [];
}
