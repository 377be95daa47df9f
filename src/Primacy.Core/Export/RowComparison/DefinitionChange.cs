using Primacy.Topology;

namespace Primacy.Export.RowComparison;

/// <summary>An object that one side has created, altered or dropped since the fork.</summary>
/// <param name="Database">The name of its database; null if it belongs to all, as a role does.</param>
/// <param name="Type">Its type, in the words of pg_identify_object: "table column", "index".</param>
/// <param name="Name">Its qualified name.</param>
internal sealed record DefinitionChange(
    InstanceId Instance,
    string? Database,
    DefinitionChangeKind Kind,
    string Type,
    string Name
)
{
    /// <summary>Orders by side, database and name.</summary>
    public static EquatableArray<DefinitionChange> Sort(IEnumerable<DefinitionChange> changes) =>
        [.. changes.OrderBy(change => (change.Instance.Name, change.Database, change.Name, change.Type))];
}

/// <summary>The net effect on an object. One that was dropped and created again is altered.</summary>
internal enum DefinitionChangeKind
{
    Created,
    Altered,
    Dropped,
}
