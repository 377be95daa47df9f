namespace Primacy.Export.RowDecoding;

/// <summary>The types of a branch. Both sides of a fork give the same OIDs to different new types and labels.</summary>
internal sealed class BranchTypes
{
    static readonly StoredType NameType = new("nameout", 64, 1);

    readonly ValuePrinter _values;
    readonly Dictionary<uint, string> _outputs;

    /// <param name="values">Has the types of the server, and gets those of the branch.</param>
    public BranchTypes(CatalogHistory history, ServerCatalog server, ValuePrinter values)
    {
        _values = values;
        _outputs = new(server.TypeOutputs);
        foreach (var type in history.Types)
        {
            var row = type.Last;
            var output = _outputs[row.Oid] = server.FunctionOutputs.GetValueOrDefault(row.GetNumber("typoutput"), "");
            var stored = StoredType.Of(output, row.GetSmallNumber("typlen"), row.GetText("typalign"));
            if (type.IsNew && !server.IsOwn)
                values.ForgetType(row.Oid);
            values.DefineElement(row.Oid, stored with { Delimiter = row.GetText("typdelim") });
        }
        DefineLabels(history);
        foreach (var relation in history.Columns.Where(_ => !server.IsOwn))
            values.ForgetFields(relation.Key);
    }

    /// <summary>Returns null if the name has no equivalent in Unicode.</summary>
    public string? ReadName(StoredCatalogRow row, string column) =>
        _values.PrintStored(NameType, row.Get(column), (_, _, _) => null);

    public ColumnVersion ReadColumn(CatalogVersion version)
    {
        var row = version.Row;
        var output = _outputs.GetValueOrDefault(row.GetNumber("atttypid"), "");
        var type = StoredType.Of(output, row.GetSmallNumber("attlen"), row.GetText("attalign"));
        var isDropped = row.IsTrue("attisdropped");
        var hasMissing = row.IsTrue("atthasmissing") && !isDropped;
        var missing = hasMissing ? _values.PrintOnlyElement(type, row.Get("attmissingval")) : null;
        var name = ReadName(row, "attname");
        return new(name ?? "", type, missing, isDropped, IsGenerated: row.GetText("attgenerated") is not "")
        {
            DeclaredType = (row.GetNumber("atttypid"), row.GetNumber("atttypmod")),
            IsKnown = name is not null && (missing is not null || !hasMissing),
            Transaction = version.Transaction,
            At = version.At,
        };
    }

    /// <summary>A label that has taken the name of another one would mean that one on the kept primary.</summary>
    void DefineLabels(CatalogHistory history)
    {
        var former = history
            .Labels.Where(label => !label.IsNew && KeyOf(label.First) != KeyOf(label.Last))
            .Select(label => KeyOf(label.First))
            .ToHashSet();
        foreach (var row in history.Labels.Select(label => label.Last))
            _values.DefineLabel(row.Oid, former.Contains(KeyOf(row)) ? null : ReadName(row, "enumlabel"));

        (uint, string?) KeyOf(StoredCatalogRow row) => (row.GetNumber("enumtypid"), ReadName(row, "enumlabel"));
    }
}
