namespace Primacy.Wal;

/// <summary>The initial file numbers of system catalogs, which they have until VACUUM FULL rewrites them.</summary>
internal static class CatalogFiles
{
    /// <summary>pg_class.</summary>
    public const uint Relations = 1259;

    /// <summary>pg_attribute.</summary>
    public const uint Columns = 1249;

    /// <summary>pg_authid.</summary>
    public const uint Roles = 1260;

    /// <summary>pg_database.</summary>
    public const uint Databases = 1262;

    /// <summary>pg_am.</summary>
    public const uint AccessMethods = 2601;

    /// <summary>pg_db_role_setting.</summary>
    public const uint DefaultSettings = 2964;

    const uint LargeObjects = 2613;
    const uint LargeObjectOwners = 2995;
    const uint Statistic = 2619;
    const uint StatisticToast = 2840;
    const uint ExtendedData = 3429;
    const uint ExtendedDataToast = 3430;
    const uint FirstUserFile = 16384;

    public static bool IsInitial(uint number) => number < FirstUserFile;

    /// <summary>Checks for the catalogs that describe objects and rights. Roles and large objects are data.</summary>
    public static bool IsDefinition(uint number) =>
        IsInitial(number) && number is not (0 or Roles or LargeObjects or LargeObjectOwners);

    /// <summary>Checks for the catalogs with planner statistics.</summary>
    public static bool IsStatistics(uint number) =>
        number is Statistic or StatisticToast or ExtendedData or ExtendedDataToast;
}
