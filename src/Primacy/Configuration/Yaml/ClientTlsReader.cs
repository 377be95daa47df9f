using Primacy.Files;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>ca</c>, <c>cert</c> and <c>key</c> of Patroni, a receiver or the heartbeat.</summary>
internal static class ClientTlsReader
{
    public static ClientTls Read(MappingReader reader)
    {
        Check(reader);
        return ReadKeys(reader);
    }

    public static ClientTls ReadKeys(MappingReader reader) =>
        new(reader.TakePath("ca"), reader.TakePath("cert"), reader.TakePath("key"));

    public static void Check(MappingReader reader)
    {
        if (reader.TakeText("key") is { } key && !reader.Has("cert"))
            reader.Problems.Add(key.At, "'key' requires 'cert'");
        var tls = ReadKeys(reader);
        TryFiles(reader, "ca", new(tls.AuthorityFile));
        TryFiles(reader, "cert", tls with { AuthorityFile = null });
    }

    /// <summary>Only warns, because the service may run as another user or on another host than this check.</summary>
    static void TryFiles(MappingReader reader, string key, ClientTls tls)
    {
        try
        {
            if (reader.Has(key) && reader.Problems.IsUnchecked($"{tls}"))
                _ = tls.CreateOptions();
        }
        catch (IOException fault)
        {
            reader.Problems.Warn(reader.Take(key)!.At, fault.Message);
        }
    }
}
