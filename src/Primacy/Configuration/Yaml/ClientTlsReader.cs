using Primacy.Files;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>ca</c>, <c>cert</c> and <c>key</c> of Patroni, a receiver or the heartbeat.</summary>
internal static class ClientTlsReader
{
    public static ClientTls Read(MappingReader reader)
    {
        var (certificate, key) = (reader.TakePath("cert"), reader.TakeText("key"));
        if (key is { } && certificate is null)
            reader.Problems.Add(key.At, "'key' requires 'cert'");
        return new(reader.TakePath("ca"), certificate, reader.ToPath(key));
    }
}
