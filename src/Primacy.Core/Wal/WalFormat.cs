namespace Primacy.Wal;

/// <summary>
/// The parts of the WAL format that depend on the major version. A new version needs an entry in <see cref="All"/> and
/// a run of all tests.
/// </summary>
/// <param name="Magic">XLOG_PAGE_MAGIC in access/xlog_internal.h: the first two bytes of each page.</param>
/// <param name="OverwriteFlag">XLP_FIRST_IS_OVERWRITE_CONTRECORD in access/xlog_internal.h.</param>
/// <param name="CompressionFlags">All flags of compressed page images in access/xlogrecord.h.</param>
/// <param name="DroppedStatisticsBytes">The size of xl_xact_stats_item in access/xact.h.</param>
/// <param name="NextTransactionOffset">The offset of nextXid in CheckPoint, in catalog/pg_control.h.</param>
/// <param name="PrepareHeaderBytes">The size of xl_xact_prepare in access/xact.h.</param>
internal sealed record WalFormat(
    int Major,
    ushort Magic,
    ushort OverwriteFlag,
    byte CompressionFlags,
    uint DroppedStatisticsBytes,
    uint NextTransactionOffset,
    int PrepareHeaderBytes
)
{
    /// <summary>All supported versions, in ascending order.</summary>
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static EquatableArray<WalFormat> All { get; } =
    [
        new(13, 0xD106, 8, 0x02, 12, 24, 64),
        new(14, 0xD10D, 8, 0x02, 12, 24, 64),
        new(15, 0xD110, 8, 0x1C, 12, 24, 72),
        new(16, 0xD113, 8, 0x1C, 12, 24, 72),
        new(17, 0xD116, 8, 0x1C, 12, 24, 72),
        new(18, 0xD118, 8, 0x1C, 16, 24, 72),
        new(19, 0xD122, 4, 0x1C, 16, 32, 72),
    ];

    /// <summary>The supported versions as text: "13 to 19".</summary>
    public static string Supported => $"{All[0].Major} to {All[^1].Major}";

    /// <summary>Returns the format with this magic number; null if it is not supported.</summary>
    public static WalFormat? Find(ushort magic)
    {
        foreach (var format in All)
        {
            if (format.Magic == magic)
                return format;
        }
        return null;
    }
}
