namespace Primacy.Wal;

/// <summary>The changes that software makes by itself on every primary, which are not the work of clients.</summary>
/// <param name="Files">The tables that such software writes.</param>
internal sealed record Bookkeeping(IReadOnlySet<RelationFile> Files, OperatorWrites Operator)
{
    /// <summary>
    /// The time after a promotion in which definitions count as the operator's. WAL does not show who has run them.
    /// </summary>
    public static readonly TimeSpan PromotionTime = TimeSpan.FromMinutes(1);

    /// <summary>Checks a record that <see cref="ClientChanges"/> contains.</summary>
    public bool Contains(in WalRecord record) =>
        WalRecordContent.Of(record).First.File is var file && file.Number == CatalogFiles.Roles
            // To create or drop a role stays the work of a client.
            ? Operator.HasFlag(OperatorWrites.Roles) && ClientChanges.IsUpdate(record)
            : Files.Contains(file);

    /// <summary>Checks for a record that is bookkeeping if it is committed soon after a promotion.</summary>
    public bool MayBeOfPromotion(in WalRecord record) =>
        Operator.HasFlag(OperatorWrites.Definitions) && CatalogFiles.IsDefinition(WalRecordContent.Of(record).Relation);
}

/// <summary>The catalogs that an operator changes on every new primary.</summary>
[Flags]
internal enum OperatorWrites
{
    None = 0,

    /// <summary>It sets the passwords and attributes of its roles again, also long after the promotion.</summary>
    Roles = 1,

    /// <summary>Its script replaces functions and views, and repeats grants.</summary>
    Definitions = 2,
}
