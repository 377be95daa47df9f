namespace Primacy.Lab;

internal sealed record LabInstance
{
    public const string NamePattern = "node-*";

    public required int Number { get; init; }

    public string Name => NameOf(Number);

    public const string Loopback = "127.0.0.1";

    public required string Host { get; init; }

    /// <summary>
    /// The port for clients, which a partition disconnects: that of the proxy, or the server's own with network
    /// namespaces.
    /// </summary>
    public required int Port { get; init; }

    /// <summary>The server's own port, which bypasses the proxy.</summary>
    public required int RealPort { get; init; }

    /// <summary>The port of the proxy through which the WAL receiver of this instance reaches its upstream.</summary>
    public required int UpstreamPort { get; init; }

    public required string DataDirectory { get; init; }

    public required string SocketDirectory { get; init; }

    public required string LogFile { get; init; }

    /// <summary>The name is also the cluster_name, and so the application_name of the WAL receiver.</summary>
    public static string NameOf(int number) => $"node-{number}";
}
