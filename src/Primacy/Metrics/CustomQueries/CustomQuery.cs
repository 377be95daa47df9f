namespace Primacy.Metrics.CustomQueries;

internal sealed record CustomQuery
{
    /// <summary>The prefix of its metric names.</summary>
    public required string Name { get; init; }

    public required string Sql { get; init; }

    public EquatableArray<CustomColumn> Columns { get; init; } = [];

    /// <summary>True if it only runs in the configured database when several are scraped.</summary>
    public bool IsForMaster { get; init; }

    public TimeSpan CacheFor { get; init; }

    /// <summary>The server versions on which it runs; null for all.</summary>
    public VersionRange? Versions { get; init; }

    /// <summary>The place of its definition, such as "queries.yaml:3".</summary>
    public required string Origin { get; init; }
}

/// <summary>The usage of a custom query's column, as named in postgres_exporter's file format.</summary>
internal enum ColumnUsage
{
    Discard,
    Label,
    Counter,
    Gauge,
    Histogram,
    MappedMetric,
    Duration,
}

internal sealed record CustomColumn
{
    public required string Name { get; init; }

    public required ColumnUsage Usage { get; init; }

    public string Description { get; init; } = "";

    /// <summary>The numbers of texts for <see cref="ColumnUsage.MappedMetric"/>.</summary>
    public EquatableArray<MappedValue> Mapping { get; init; } = [];

    /// <summary>The server versions on which the column is exported; null for all.</summary>
    public VersionRange? Versions { get; init; }
}

internal sealed record MappedValue(string Text, double Value);

/// <summary>A file of custom queries.</summary>
/// <param name="Name">The path as configured.</param>
/// <param name="Hash">The SHA-256 hash of its content in hexadecimal.</param>
internal sealed record CustomQueryFile(string Name, string Hash);
