using System.Text;
using Primacy.Export.RowComparison;
using Primacy.Topology;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// Describes changes of databases, and of the default settings of databases and roles. Those of Primacy's own fence
/// are left out.
/// </summary>
internal static class DatabaseOptions
{
    /// <summary>Checks for a change that is certainly not that of a fence.</summary>
    public static bool IsOfClient(CatalogChange change) =>
        change switch
        {
            { Table.Name: StoredCatalog.Databases, Old: { } old, New: { } row } => DescribeDatabase(old, row).Any(),
            { Operation: RowOperation.Update } and ({ Old: null } or { New: null }) => false,
            { Table.Name: StoredCatalog.Settings } => DescribeSettings(change, _ => "").Any(),
            _ => false,
        };

    public static IEnumerable<(DdlAction Action, string Text)> DescribeDatabase(
        StoredCatalogRow old,
        StoredCatalogRow row
    )
    {
        var name = row.GetText("datname");
        if (row.Differs(old, "datname"))
            yield return (DdlAction.Renamed, $"renamed database {old.GetText("datname")} to {name}");
        if (row.Differs(old, "datacl"))
            yield return (DdlAction.Altered, $"altered the privileges on database {name}");
        // The fence of earlier releases has set the limit to 0.
        var hasNewLimit = row.Differs(old, "datconnlimit") && row.GetNumber("datconnlimit") != 0;
        if (hasNewLimit || row.Differs(old, "datdba") || row.Differs(old, "datistemplate"))
            yield return (DdlAction.Altered, $"altered database {name}");
    }

    /// <summary>Names the settings without their values, which may be secrets.</summary>
    public static IEnumerable<string> DescribeSettings(CatalogChange change, Func<uint, string> nameOf)
    {
        var (before, after) = (ReadSettings(change.Old), ReadSettings(change.New));
        var owner = (change.Parent, change.Row?.GetNumber("setdatabase") ?? 0) switch
        {
            (0, 0) => "all roles",
            (0, var database) => $"database {nameOf(database)}",
            (var role, 0) => $"role {nameOf(role)}",
            var (role, database) => $"role {nameOf(role)} in database {nameOf(database)}",
        };
        if (before is null || after is null)
            return [$"altered the settings of {owner}"];
        return before
            .Except(after)
            .Concat(after.Except(before))
            .Select(setting => setting.Split('=', 2))
            .Where(parts => parts[^1] is not (FenceSettings.Mark or FenceSettings.ChoiceMark))
            .Select(parts => $"altered the setting {parts[0]} of {owner}");
    }

    /// <summary>Returns each setting as NAME=VALUE; null if they are stored outside of the row.</summary>
    static List<string>? ReadSettings(StoredCatalogRow? row)
    {
        List<string> settings = [];
        if (row is null || row.Get("setconfig") is not { IsEmpty: false } stored)
            return settings;
        if (StoredValue.IsPointer(stored))
            return null;
        var items = StoredValue.Unpack(stored)[StoredValue.FirstElementAt..];
        var text = new StoredType("textout", -1, sizeof(int));
        for (var offset = 0; offset < items.Length; offset = StoredValue.Align(offset, sizeof(int)))
            settings.Add(Encoding.UTF8.GetString(StoredValue.Unpack(StoredValue.Take(items, ref offset, text))));
        return settings;
    }
}
