using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Numerics;

namespace Primacy.Lab.Servers;

/// <summary>
/// Runs initdb once per installation and copies the result, which takes a tenth of the processor time. That pays in a
/// process that starts hundreds of labs.
/// </summary>
internal sealed class ClusterTemplates(string directory, ServerAccount account, TimeProvider time)
{
    /// <summary>The offset of xlp_sysid in the first page of a WAL segment.</summary>
    const int WalSystemOffset = 24;

    readonly ConcurrentDictionary<string, Lazy<Task<string>>> _templates = new();

    /// <summary>The templates of this process; null to run initdb for each lab.</summary>
    public static ClusterTemplates? Shared { get; set; }

    /// <param name="key">Identifies the installation and the options of initdb.</param>
    /// <param name="initialize">Runs initdb on a directory.</param>
    /// <param name="target">The new data directory.</param>
    public async Task CopyAsync(string key, Func<string, Task> initialize, string target)
    {
        var template = await _templates.GetOrAdd(key, _ => new(() => CreateAsync(initialize))).Value;
        new DataDirectoryCopy(account, isRunning: false).Copy(template, target);
        AssignNewSystemIdentifier(target);
    }

    async Task<string> CreateAsync(Func<string, Task> initialize)
    {
        var template = Path.Combine(directory, Guid.NewGuid().ToString("N"));
        account.CreateDirectory(template);
        await initialize(template);
        return template;
    }

    /// <summary>Like initdb, it puts the current time into the upper half.</summary>
    void AssignNewSystemIdentifier(string data)
    {
        var path = Path.Combine(data, "global", "pg_control");
        var control = File.ReadAllBytes(path);
        // The checksum follows the fields, whose size depends on the version.
        var size = Enumerable
            .Range(2, 128)
            .Select(words => words * sizeof(uint))
            .First(end => Checksum(control[..end]) == BinaryPrimitives.ReadUInt32LittleEndian(control.AsSpan(end)));
        var system = (time.GetUtcNow().ToUnixTimeSeconds() << 32) | Random.Shared.NextInt64(uint.MaxValue);
        BinaryPrimitives.WriteInt64LittleEndian(control, system);
        BinaryPrimitives.WriteUInt32LittleEndian(control.AsSpan(size), Checksum(control[..size]));
        File.WriteAllBytes(path, control);
        foreach (var segment in Directory.GetFiles(Path.Combine(data, "pg_wal")))
        {
            using var file = File.OpenHandle(segment, FileMode.Open, FileAccess.Write);
            RandomAccess.Write(file, control.AsSpan(0, sizeof(long)), WalSystemOffset);
        }
    }

    static uint Checksum(byte[] bytes) => ~bytes.Aggregate(uint.MaxValue, BitOperations.Crc32C);
}
