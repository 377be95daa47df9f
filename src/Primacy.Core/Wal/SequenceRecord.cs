using System.Buffers.Binary;

namespace Primacy.Wal;

/// <summary>The state of a sequence in its WAL record.</summary>
internal readonly record struct SequenceRecord(long Value, bool IsCalled)
{
    /// <summary>The name of the file and the header of the row precede last_value, log_cnt and is_called.</summary>
    const int ValueAt = 12 + 24;
    const int IsCalledAt = ValueAt + 2 * sizeof(long);

    /// <summary>Returns null if the record is too short.</summary>
    public static SequenceRecord? Read(ReadOnlySpan<byte> main) =>
        main.Length > IsCalledAt
            ? new(BinaryPrimitives.ReadInt64LittleEndian(main[ValueAt..]), main[IsCalledAt] != 0)
            : null;
}
