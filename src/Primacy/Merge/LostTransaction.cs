using System.Text.Json;
using System.Text.Json.Serialization;

namespace Primacy.Merge;

/// <param name="State">ready, held, skipped or earlier.</param>
/// <param name="Reason">The reason why it is held back; otherwise null.</param>
internal sealed record LostTransaction(
    long Id,
    DateTimeOffset? Committed,
    string State,
    string? Reason,
    bool ChangesDefinitions,
    IReadOnlyList<ChangedTable> Tables
)
{
    public const string Ready = "ready";
    public const string Skipped = "skipped";
    public const string Earlier = "earlier";

    /// <summary>One of <see cref="Fates"/>.</summary>
    public string Fate { get; init; } = Fates.Ready;

    /// <summary>The user or the rule that has left it out; null if it is not left out, or that is unknown.</summary>
    public string? DecidedBy { get; init; }

    /// <summary>True if the export lacks rows of it, as it does those of a huge transaction.</summary>
    [JsonIgnore]
    public bool LacksRows { get; init; }
}

internal sealed record ChangedTable(string Table, long Inserted, long Updated, long Deleted);

/// <summary>A row on the old primary. Its masked values are JSON objects, or empty if it did not exist.</summary>
internal sealed record LostRow(long Transaction, string Table, string Change, string Before, string After)
{
    /// <summary>Its keys and references that differ on the primary, or would after the merge.</summary>
    public IReadOnlyList<NewKey> Keys { get; init; } = [];

    /// <summary>The other short values of an updated row, as a JSON object; empty if none are known.</summary>
    public string Context { get; init; } = "";

    /// <summary>The rows that it refers to, such as the customer of an order.</summary>
    public IReadOnlyList<RowReference> Parents { get; init; } = [];

    /// <summary>Its table on the primary, which for a partition is the whole table; null if there is none.</summary>
    public string? Root { get; init; }

    /// <summary>The name of this change among those of its database.</summary>
    public string Number { get; init; } = "";

    /// <summary>
    /// For a row that is back, the values that differ on the primary now, as a JSON object. It is empty if the row no
    /// longer exists, and null if that is not known.
    /// </summary>
    public string? Present { get; init; }

    public MaskedRow Parse() => new(Transaction, Table, Change, Parse(Before), Parse(After), Keys);

    /// <summary>Returns one of its JSON objects by columns; null if it is empty.</summary>
    public static Dictionary<string, string?>? Parse(string values) =>
        values is ""
            ? null
            : JsonElement.Parse(values).EnumerateObject().ToDictionary(one => one.Name, one => one.Value.GetString());
}

/// <summary>A lost row as the terminal and JSON show it.</summary>
internal sealed record MaskedRow(
    long Transaction,
    string Table,
    string Change,
    Dictionary<string, string?>? Before,
    Dictionary<string, string?>? After,
    IReadOnlyList<NewKey> Keys
);

/// <summary>What has become of a lost transaction.</summary>
internal static class Fates
{
    /// <summary>A merge has brought it back.</summary>
    public const string Applied = "applied";

    /// <summary>The next merge would bring it back.</summary>
    public const string Ready = "ready";

    /// <summary>It was entered again, and is not needed.</summary>
    public const string Repeated = "repeated";

    public const string Waiting = "waiting";

    /// <summary>A person has left it out.</summary>
    public const string Skipped = "skipped";
}
