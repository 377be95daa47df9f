using System.Text.Json.Serialization;
using Primacy.Incidents;
using Primacy.Losses;

namespace Primacy.Web.Api;

/// <summary>The result of a rescue on the host of a former primary.</summary>
/// <param name="System">The system identifier of its data directory.</param>
/// <param name="Timeline">The timeline that it was on.</param>
/// <param name="Fork">The last position that it has in common with the primary; null if unknown.</param>
/// <param name="Host">The name of the host.</param>
/// <param name="Path">The directory with the export, or after a failure with the WAL.</param>
/// <param name="Commits">The transactions after the fork; null if the rescue has failed.</param>
/// <param name="Tables">The changed rows by table.</param>
/// <param name="Gaps">The parts that the export lacks, one sentence each.</param>
/// <param name="Error">The reason of a failure.</param>
/// <param name="Databases">All databases with changed rows or definitions; null if some may be missing.</param>
/// <param name="OnlyMerges">True if it has nothing but merges of rows from the other side of its fork.</param>
/// <param name="Prepared">The identifiers of the transactions that were prepared after the fork, and not ended.</param>
internal sealed record RescueRequest(
    string? System = null,
    long? Timeline = null,
    string? Fork = null,
    string? Host = null,
    string? Path = null,
    long? Commits = null,
    IReadOnlyList<LostTable>? Tables = null,
    IReadOnlyList<string>? Gaps = null,
    string? Error = null,
    IReadOnlyList<string>? Databases = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] bool? OnlyMerges = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<string>? Prepared = null
);
