using System.Globalization;
using Primacy.Repair.Branches;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>splits:</c>.</summary>
internal static class SplitsReader
{
    public static SplitOptions? Read(YamlNode? item, Problems problems)
    {
        if (item is null || MappingReader.Open(item, "'splits'", problems) is not { } reader)
            return null;
        var options = new SplitOptions { ExportsRows = reader.TakeFlag("exportRows") };
        if (reader.TakeText("maxMiB") is { } size)
        {
            if (!uint.TryParse(size.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var mebibytes))
                problems.Add(size.At, $"'maxMiB' must be a whole number without a unit, got '{size.Value}'");
            else if (mebibytes == 0 && options.ExportsRows is true)
                problems.Add(size.At, "'maxMiB' must be more than 0 with 'exportRows'");
            options = options with { BytesMax = (long)mebibytes << 20 };
        }
        reader.ReportUnknownKeys();
        return options;
    }
}
