namespace Primacy.Saving.Fetching;

/// <summary>
/// The beginnings of the names of empty files in DATA.rescue, which <c>primacy hooks</c> writes for the service. The
/// function <see cref="WalFunctions.List"/> of every release shows such names, so no privilege has to be renewed.
/// </summary>
internal static class HookNotes
{
    public const string Prefix = "rescue-hook-";

    /// <summary>Is followed by the name of a hook that the operator has removed.</summary>
    public const string Removed = $"{Prefix}removed-";

    /// <summary>Is followed by the digest of the member's token for catch-ups.</summary>
    public const string Token = $"{Prefix}token-";

    /// <summary>Returns what follows a beginning in the names that have it.</summary>
    public static IEnumerable<string> Read(IEnumerable<string> names, string kind) =>
        names.Where(one => one.StartsWith(kind, StringComparison.Ordinal)).Select(one => one[kind.Length..]);
}
