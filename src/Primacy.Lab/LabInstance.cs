using Primacy.Lab.Registry;

namespace Primacy.Lab;

/// <param name="SocketDirectory">The directory of the lab, which also contains the data and the log.</param>
internal sealed record LabInstance(InstancePorts Ports, string Host, string SocketDirectory)
{
    public const string NamePattern = "node-*";

    public int Number => Ports.Number;

    public string Name => NameOf(Number);

    public const string Loopback = "127.0.0.1";

    /// <summary>
    /// The port for clients, which a partition disconnects: that of the proxy, or the server's own with network
    /// namespaces.
    /// </summary>
    public int Port => Ports.Port;

    /// <summary>The server's own port, which bypasses the proxy.</summary>
    public int RealPort => Ports.RealPort;

    /// <summary>The port of the proxy through which the WAL receiver of this instance reaches its upstream.</summary>
    public int UpstreamPort => Ports.UpstreamPort;

    public string DataDirectory => Path.Combine(SocketDirectory, Name);

    public string LogFile => Path.Combine(SocketDirectory, $"{Name}.log");

    /// <summary>The name is also the cluster_name, and so the application_name of the WAL receiver.</summary>
    public static string NameOf(int number) => $"node-{number}";
}
