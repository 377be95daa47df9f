using Primacy.Topology;

namespace Primacy.Files;

/// <summary>The control file of a data directory. In every version, it begins with the system identifier.</summary>
internal static class ControlFile
{
    public const string Name = "global/pg_control";

    /// <summary>Returns null if the file is missing or too short.</summary>
    public static SystemIdentifier? ReadSystem(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, Name);
        return File.Exists(path) && File.ReadAllBytes(path) is { Length: >= sizeof(ulong) } content
            ? new SystemIdentifier(BitConverter.ToUInt64(content))
            : null;
    }
}
