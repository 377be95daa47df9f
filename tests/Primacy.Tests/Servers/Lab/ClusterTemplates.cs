using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Numerics;
using Primacy.Lab.Servers;
using Xunit;

[assembly: AssemblyFixture(typeof(Primacy.Tests.Lab.ClusterTemplates))]

namespace Primacy.Tests.Lab;

/// <summary>
/// Runs initdb once per installation and copies the result, which takes a tenth of the processor time.
/// </summary>
public sealed class ClusterTemplates : IAsyncDisposable
{
    /// <summary>The offset of xlp_sysid in the first page of a WAL segment.</summary>
    const int WalSystemOffset = 24;

    readonly ConcurrentDictionary<string, Lazy<Task<string>>> _templates = new();
    readonly ServerAccount _account = ServerAccount.Choose();
    readonly string _directory = Path.Combine(Path.GetTempPath(), $"primacy-templates-{Guid.NewGuid():N}");
    readonly CleanupProcess _cleanup;

    public ClusterTemplates()
    {
        _account.CreateDirectory(_directory);
        _cleanup = CleanupProcess.Start(_directory);
        PostgresServer.Initializer = CopyAsync;
    }

    public ValueTask DisposeAsync() => _cleanup.DisposeAsync();

    async Task CopyAsync(string key, Func<string, Task> initialize, string target)
    {
        var template = await _templates.GetOrAdd(key, _ => new(() => CreateAsync(initialize))).Value;
        new DataDirectoryCopy(_account, isRunning: false).Copy(template, target);
        AssignNewSystemIdentifier(target);
    }

    async Task<string> CreateAsync(Func<string, Task> initialize)
    {
        var template = Path.Combine(_directory, Guid.NewGuid().ToString("N"));
        _account.CreateDirectory(template);
        await initialize(template);
        return template;
    }

    /// <summary>Like initdb, it puts the current time into the upper half.</summary>
    static void AssignNewSystemIdentifier(string data)
    {
        var path = Path.Combine(data, "global", "pg_control");
        var control = File.ReadAllBytes(path);
        // The checksum follows the fields, whose size depends on the version.
        var size = Enumerable
            .Range(2, 128)
            .Select(words => words * sizeof(uint))
            .First(end => Checksum(control[..end]) == BinaryPrimitives.ReadUInt32LittleEndian(control.AsSpan(end)));
        var system =
            (TimeProvider.System.GetUtcNow().ToUnixTimeSeconds() << 32) | Random.Shared.NextInt64(uint.MaxValue);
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
