using Primacy.Files;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>ca</c>, <c>cert</c> and <c>key</c> of Patroni, a receiver or the heartbeat.</summary>
internal static class ClientTlsReader
{
    public static ClientTls Read(MappingReader reader)
    {
        RequireCertificateOfKey(reader);
        return ReadKeys(reader);
    }

    public static ClientTls ReadKeys(MappingReader reader) =>
        new(reader.TakePath("ca"), reader.TakePath("cert"), reader.TakePath("key"));

    public static void RequireCertificateOfKey(MappingReader reader)
    {
        if (reader.TakeText("key") is { } key && !reader.Has("cert"))
            reader.Problems.Add(key.At, "'key' requires 'cert'");
    }
}
