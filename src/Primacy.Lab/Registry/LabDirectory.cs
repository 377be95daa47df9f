using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Lab.Networking;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Registry;

internal sealed record LabDirectory(string Path)
{
    public string ControlSocket => System.IO.Path.Combine(Path, "proxy.sock");

    /// <summary>The libpq password file for connections through the proxy.</summary>
    public string PasswordFile => System.IO.Path.Combine(Path, "pgpass");

    public string ProxyLog => System.IO.Path.Combine(Path, "proxy.log");

    public string RoutesLock => System.IO.Path.Combine(Path, "routes.lock");

    public string ServersLock => System.IO.Path.Combine(Path, "servers.lock");

    public bool Exists => File.Exists(ManifestFile);

    string ManifestFile => System.IO.Path.Combine(Path, "lab.json");

    string RoutesFile => System.IO.Path.Combine(Path, "routes.json");

    /// <summary>
    /// Returns the manifest; null when it is missing or invalid, for example because its creator was killed.
    /// </summary>
    public LabManifest? ReadManifest()
    {
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllText(ManifestFile), LabJson.Default.LabManifest);
        }
        catch (Exception unreadable) when (unreadable is IOException or JsonException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    public void Write(LabManifest manifest) =>
        Replace(ManifestFile, JsonSerializer.Serialize(manifest, LabJson.Default.LabManifest));

    public Routes ReadRoutes() =>
        File.Exists(RoutesFile)
            ? JsonSerializer.Deserialize(File.ReadAllText(RoutesFile), LabJson.Default.Routes) ?? new Routes()
            : new Routes();

    public void Write(Routes routes) => Replace(RoutesFile, JsonSerializer.Serialize(routes, LabJson.Default.Routes));

    public IReadOnlyList<LabInstance> Instances() => ReadManifest() is { } manifest ? Instances(manifest) : [];

    public IReadOnlyList<LabInstance> Instances(LabManifest manifest) =>
        [.. manifest.Instances.Select(ports => new LabInstance(ports, manifest.HostOf(ports.Number), Path))];

    /// <summary>Replaces a file atomically, and makes it readable only for its owner.</summary>
    public static void Replace(string file, string content)
    {
        var draft = $"{file}.new";
        File.WriteAllText(draft, content);
        File.SetUnixFileMode(draft, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        File.Move(draft, file, overwrite: true);
    }
}

/// <summary>
/// The TCP ports of an instance: the proxy in front of it, its own, and the proxy in front of its upstream.
/// </summary>
internal sealed record InstancePorts(int Number, int Port, int RealPort, int UpstreamPort);

[JsonSourceGenerationOptions(
    WriteIndented = true,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UseStringEnumConverter = true
)]
[JsonSerializable(typeof(LabManifest))]
[JsonSerializable(typeof(Routes))]
[JsonSerializable(typeof(LabStatus))]
internal sealed partial class LabJson : JsonSerializerContext;

/// <summary>The properties of a lab. Written at its start, and again when it is kept.</summary>
internal sealed record LabManifest
{
    public required string Name { get; init; }

    /// <summary>The process that owns the lab. The lab is removed after it ends, unless it is kept.</summary>
    public required LabOwner Owner { get; init; }

    /// <summary>Whether the lab outlives its owner.</summary>
    public required bool IsKept { get; init; }

    public required string PostgresDirectory { get; init; }

    public required string PostgresVersion { get; init; }

    public required int PostgresMajor { get; init; }

    /// <summary>The password of all roles.</summary>
    public required string Password { get; init; }

    public required IReadOnlyList<InstancePorts> Instances { get; init; }

    /// <summary>The first three octets of the subnet with network namespaces; null with a proxy.</summary>
    public string? Subnet { get; init; }

    /// <summary>The command that restarts the proxy; null when it runs in the owner's process.</summary>
    public IReadOnlyList<string>? ProxyCommand { get; init; }

    public string HostOf(int number) =>
        Subnet is null ? LabInstance.Loopback : Networking.Subnet.Instance(Subnet, number);
}

/// <summary>A process, identified by its ID and start time, since IDs are reused.</summary>
internal sealed record LabOwner(int ProcessId, string StartTime)
{
    [JsonIgnore]
    public bool IsAlive => ProcessTable.StartTimeOf(ProcessId) == StartTime;

    public static LabOwner ThisProcess() =>
        new(Environment.ProcessId, ProcessTable.StartTimeOf(Environment.ProcessId) ?? "");
}
