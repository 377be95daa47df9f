namespace Primacy.Configuration.Setup;

/// <summary>The extensions whose rows a recovery does not cover. Each of them has to be preloaded.</summary>
internal static class LimitedExtensions
{
    static readonly Dictionary<string, string> Limits = new()
    {
        ["citus"] =
            "This cluster uses Citus. Primacy finds and fences a second primary of each group, but do not expect it "
            + "to get rows of distributed tables back.",
        ["timescaledb"] =
            "This cluster uses TimescaleDB. Primacy gets rows of hypertables back, but no changes of compressed rows. "
            + "After a merge, two rows of a hypertable may have the same serial ID.",
    };

    /// <summary>Returns a paragraph for each such extension in a value of shared_preload_libraries.</summary>
    public static IEnumerable<string> Describe(string libraries) =>
        libraries
            .Split(',')
            .Select(library => Limits.GetValueOrDefault(Path.GetFileNameWithoutExtension(library.Trim(' ', '"'))))
            .OfType<string>();
}
