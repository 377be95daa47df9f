using System.Text.Json.Serialization;
using System.Text.RegularExpressions;

namespace Primacy.Export.Writing;

/// <summary>
/// A part of a <see cref="TransactionFile"/>: one line of JSON. Rows and facts continue with lines in the text format
/// of COPY, up to the line \. This file has one transaction, 731, which has inserted an order:
/// <code>
/// {"part":"source","format":1,"database":"shop","side":"db1",…}
/// {"part":"table","staged":"merge_rows_1","name":"\"public\".\"orders\"","oid":16385,"columns":["id"],"key":["id"]}
/// {"part":"rows","staged":"merge_rows_1","columns":["#row","#net","#group","#transaction","#change",…,"id"]}
/// 1   \N  0   731 i   …   1001
/// \.
/// {"part":"facts","fact":"transactions","columns":["g","id","committed",…]}
/// 0   731 2026-03-01 03:12:00+00  …
/// \.
/// {"part":"end","isComplete":true}
/// </code>
/// </summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "part")]
[JsonDerivedType(typeof(SourcePart), "source")]
[JsonDerivedType(typeof(TablePart), "table")]
[JsonDerivedType(typeof(RowsPart), "rows")]
[JsonDerivedType(typeof(FactsPart), "facts")]
[JsonDerivedType(typeof(EndPart), "end")]
internal abstract partial record FilePart
{
    /// <summary>
    /// A file may come from a member's host, and a superuser loads it. So it can only name the tables and columns that
    /// take an export: the others have the merge's options and decisions, and text that it runs.
    /// </summary>
    public bool IsValid() =>
        this switch
        {
            TablePart table => StagedName().IsMatch(table.Staged),
            RowsPart rows => StagedName().IsMatch(rows.Staged) && Array.TrueForAll(rows.Columns, IsName),
            FactsPart facts => !facts.Columns.Except(FactKinds.ColumnsOf(facts.Fact)).Any(),
            _ => true,
        };

    static bool IsName(string? column) => column is [_, ..];

    [GeneratedRegex(@"\Amerge_rows_[0-9]+\z")]
    private static partial Regex StagedName();
}

/// <summary>The first part, which names the format and the server that has committed the transactions.</summary>
/// <param name="System">Its system identifier.</param>
/// <param name="Started">The start of its postmaster.</param>
/// <param name="Timeline">In eight hexadecimal digits; null if it is unknown.</param>
/// <param name="FirstTransaction">The lowest ID among its lost transactions; null if there are none.</param>
internal sealed record SourcePart(
    int Format,
    string Database,
    string Side,
    string? System,
    DateTimeOffset Started,
    string? Timeline,
    uint? FirstTransaction
) : FilePart
{
    /// <summary>The columns that the merge adds up without an answer. Only a converted script has any.</summary>
    [JsonIgnore]
    public string[] Added { get; init; } = [];
}

/// <summary>The only field of the first line that all formats will have.</summary>
internal sealed record FormatNumber(int Format);

/// <summary>A changed table. It precedes its rows.</summary>
/// <param name="Staged">The name by which other parts refer to it, and of the table that takes its rows.</param>
/// <param name="Name">The quoted name that the merge looks for if it does not find the OID.</param>
/// <param name="Oid">Its OID at the fork; 0 for a new table.</param>
/// <param name="Key">The columns that identify a row.</param>
internal sealed record TablePart(string Staged, string Name, uint Oid, string[] Columns, string[] Key) : FilePart
{
    /// <summary>The columns that the lost side has written. Only a converted script of release 0.2 has them.</summary>
    [JsonIgnore]
    public string[]? Assigned { get; init; }
}

/// <summary>A part that lines follow.</summary>
/// <param name="Columns">The names of their fields.</param>
internal abstract record LinesPart(string[] Columns) : FilePart
{
    /// <summary>The lines of a part that was read. They can be read once, before the next part.</summary>
    [JsonIgnore]
    public IEnumerable<string> Lines { get; init; } = [];
}

/// <summary>Changes of a table's rows. The procedure "stage" in Input.sql explains the fields.</summary>
internal sealed record RowsPart(string Staged, string[] Columns) : LinesPart(Columns);

internal sealed record FactsPart(FactKind Fact, string[] Columns) : LinesPart(Columns);

/// <summary>The last part, without which the file is cut off.</summary>
/// <param name="IsComplete">False if the export of the database has failed.</param>
internal sealed record EndPart(bool IsComplete) : FilePart;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    Converters = [typeof(FactConverter)],
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(FilePart))]
[JsonSerializable(typeof(FormatNumber))]
internal sealed partial class FilePartJson : JsonSerializerContext
{
    sealed class FactConverter()
        : JsonStringEnumConverter<FactKind>(
            System.Text.Json.JsonNamingPolicy.SnakeCaseLower,
            allowIntegerValues: false
        );
}
