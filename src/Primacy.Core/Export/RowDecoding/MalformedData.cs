namespace Primacy.Export.RowDecoding;

/// <summary>
/// Recognises bytes that do not have the expected layout. The decoders rely on the bounds checks of spans, instead of
/// checking each length themselves.
/// </summary>
internal static class MalformedData
{
    public static bool HasCaused(Exception fault) =>
        fault is IndexOutOfRangeException or ArgumentException or OverflowException;
}
