using System.Globalization;

namespace Primacy.Wal;

/// <summary>The transactions that a query can see, as pg_current_snapshot() returns them.</summary>
/// <remarks>See https://www.postgresql.org/docs/current/functions-info.html#FUNCTIONS-PG-SNAPSHOT.</remarks>
internal sealed class TransactionSnapshot(uint next, HashSet<uint> inProgress)
{
    /// <summary>The ID after the highest one that has ended.</summary>
    public uint Next => next;

    /// <summary>Parses "xmin:xmax:xip,xip"; null if the text has another form.</summary>
    public static TransactionSnapshot? Parse(string text)
    {
        var parts = text.Split(':');
        if (parts.Length != 3 || !TryParse(parts[1], out var next))
            return null;
        var inProgress = new HashSet<uint>();
        foreach (var one in parts[2].Split(',', StringSplitOptions.RemoveEmptyEntries))
        {
            if (!TryParse(one, out var id))
                return null;
            inProgress.Add(id);
        }
        return new TransactionSnapshot(next, inProgress);
    }

    /// <summary>
    /// Returns whether the changes of a committed transaction are visible. Transaction IDs wrap around.
    /// </summary>
    public bool Contains(uint transaction) => (int)(transaction - next) < 0 && !inProgress.Contains(transaction);

    /// <summary>WAL has the lower half of these numbers only.</summary>
    static bool TryParse(string text, out uint id)
    {
        var isNumber = ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var full);
        id = (uint)full;
        return isNumber;
    }
}
