using System.Net.NetworkInformation;
using System.Net.Sockets;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Networking;

/// <summary>
/// Puts every instance into a network namespace with its own IP address. They are connected by a bridge in another
/// namespace, which can drop packets in one or both directions, unnoticed by either end. See
/// https://man7.org/linux/man-pages/man7/network_namespaces.7.html.
/// </summary>
internal sealed class NamespaceNetwork(LabDirectory directory, string subnet, TimeProvider time) : ILabNetwork
{
    readonly NamespaceNames _names = new(directory);

    /// <summary>Throws if this machine does not support network namespaces.</summary>
    public static void Check()
    {
        if (LibC.EffectiveUserId() != 0)
            throw new LabException("--network namespaces requires root. Run the lab as root, or use --network proxy.");
        if (NetworkCommand.Missing() is { Count: > 0 } missing)
            throw new LabException(
                $"--network namespaces requires {string.Join(", ", missing)}: apt-get install iproute2 nftables util-linux"
            );
    }

    /// <summary>Removes the network of a lab, even if it is incomplete.</summary>
    public static async Task RemoveAsync(LabDirectory directory, CancellationToken cancellationToken)
    {
        var names = new NamespaceNames(directory);
        // The kernel deletes a namespace asynchronously. Its interface is deleted first, as the next lab may use the
        // same address.
        if (Directory.Exists($"/sys/class/net/{names.Outside}"))
            await NetworkCommand.RunAsync("ip", ["link", "delete", names.Outside], cancellationToken);
        foreach (var name in names.Existing())
            await NetworkCommand.RunAsync("ip", ["netns", "delete", name], cancellationToken);
    }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        var instances = directory.Instances();
        await IpAsync([], Wires(instances), cancellationToken);
        await IpAsync(["-n", _names.Switch], Ports(instances), cancellationToken);
        foreach (var instance in instances)
            await IpAsync(["-n", _names.Of(instance.Number)], Interfaces(instance), cancellationToken);
        await RefreshAsync(cancellationToken);
    }

    public Task<bool> IsUpAsync(CancellationToken cancellationToken) =>
        Task.FromResult(File.Exists(NamespaceNames.FileOf(_names.Switch)));

    public async Task ChangeAsync(Func<Routes, Routes> change, CancellationToken cancellationToken)
    {
        using (await FileLock.TakeAsync(directory.RoutesLock, time, cancellationToken))
        {
            directory.Write(change(directory.ReadRoutes()));
            await RefreshAsync(cancellationToken);
        }
    }

    public Task RefreshAsync(CancellationToken cancellationToken) =>
        NetworkCommand.RunAsync(
            "nsenter",
            [EntranceTo(_names.Switch), "nft", "-f", "-"],
            SwitchRules.For(directory.ReadRoutes(), subnet),
            cancellationToken
        );

    public (string Host, int Port) UpstreamAddress(LabInstance upstream, LabInstance standby) =>
        (upstream.Host, upstream.Port);

    public IReadOnlyList<string> CommandPrefix(int number) => ["nsenter", EntranceTo(_names.Of(number))];

    /// <summary>The network is removed with the lab, not with this object.</summary>
    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    IEnumerable<string> Wires(IReadOnlyList<LabInstance> instances) =>
        [
            $"netns add {_names.Switch}",
            $"link add {_names.Outside} type veth peer name outside netns {_names.Switch}",
            $"address add {Subnet.Outside(subnet)}/24 dev {_names.Outside}",
            $"link set {_names.Outside} up",
            .. instances.SelectMany(instance =>
                (string[])
                    [
                        $"netns add {_names.Of(instance.Number)}",
                        $"link add {instance.Name} netns {_names.Switch} type veth "
                            + $"peer name eth0 netns {_names.Of(instance.Number)}",
                    ]
            ),
        ];

    static IEnumerable<string> Ports(IReadOnlyList<LabInstance> instances) =>
        [
            "link add switch type bridge",
            "link set switch up",
            .. instances
                .Select(instance => instance.Name)
                .Append("outside")
                .Select(name => $"link set {name} master switch up"),
        ];

    static IEnumerable<string> Interfaces(LabInstance instance) =>
        [$"address add {instance.Host}/24 dev eth0", "link set eth0 up", "link set lo up"];

    static Task IpAsync(string[] options, IEnumerable<string> commands, CancellationToken cancellationToken) =>
        NetworkCommand.RunAsync(
            "ip",
            [.. options, "-batch", "-"],
            string.Concat(commands.Select(command => $"{command}\n")),
            cancellationToken
        );

    static string EntranceTo(string name) => $"--net={NamespaceNames.FileOf(name)}";
}

/// <summary>
/// The names of network namespaces and interfaces. They contain the name of the lab's directory, so that leftovers can
/// be assigned to a lab.
/// </summary>
internal sealed class NamespaceNames(LabDirectory directory)
{
    const string NamespaceDirectory = "/run/netns";

    /// <summary>Interface names have at most 15 bytes, so only the random suffix of the directory is used.</summary>
    const int RandomSuffixLength = 6;

    public string Switch => $"{Prefix}switch";

    /// <summary>The interface that connects this machine to the bridge.</summary>
    public string Outside => $"lab-{directory.Path[^RandomSuffixLength..]}";

    string Prefix => $"primacy-{Path.GetFileName(directory.Path)}-";

    public string Of(int number) => $"{Prefix}{number}";

    public static string FileOf(string name) => Path.Combine(NamespaceDirectory, name);

    public IReadOnlyList<string> Existing() =>
        Directory.Exists(NamespaceDirectory)
            ? [.. Directory.EnumerateFiles(NamespaceDirectory, $"{Prefix}*").Select(path => Path.GetFileName(path))]
            : [];
}

/// <summary>Runs ip, nft and nsenter with commands on standard input.</summary>
internal static class NetworkCommand
{
    static readonly string[] Programs = ["ip", "nft", "nsenter"];

    public static IReadOnlyList<string> Missing() => [.. Programs.Where(program => !ExternalProgram.IsInPath(program))];

    public static Task RunAsync(string program, string[] arguments, CancellationToken cancellationToken) =>
        RunAsync(program, arguments, "", cancellationToken);

    public static async Task RunAsync(
        string program,
        string[] arguments,
        string input,
        CancellationToken cancellationToken
    )
    {
        var result = await ExternalProgram
            .Command(program, arguments)
            .WithStandardInputPipe(PipeSource.FromString(input))
            .ExecuteBufferedAsync(cancellationToken);
        if (result.ExitCode != 0)
            throw new LabException(
                $"Cannot create the network of the lab: '{program} {string.Join(' ', arguments)}' failed with exit code "
                    + $"{result.ExitCode}: {result.StandardError.Trim()}"
            );
    }
}

/// <summary>
/// The subnet of a lab: a /24 in 198.18.0.0/15, which is reserved for network tests and never routed. See
/// https://www.rfc-editor.org/rfc/rfc2544.
/// </summary>
internal static class Subnet
{
    const int FirstInstance = 11;

    /// <summary>Returns the first three octets of a subnet that neither this machine nor another lab uses.</summary>
    public static string Pick(IReadOnlyCollection<string> taken)
    {
        var used = NetworkInterface
            .GetAllNetworkInterfaces()
            .SelectMany(network => network.GetIPProperties().UnicastAddresses)
            .Where(unicast => unicast.Address.AddressFamily == AddressFamily.InterNetwork)
            .Select(unicast => unicast.Address.ToString())
            .Select(address => address[..address.LastIndexOf('.')])
            .Concat(taken);
        var free = Enumerable.Range(0, 512).Select(i => $"198.{18 + i / 256}.{i % 256}").Except(used).ToArray();
        return free is []
            ? throw new LabException(
                "All 512 subnets for labs are in use. Remove labs with: primacy lab down --name NAME"
            )
            : Random.Shared.GetItems(free, 1)[0];
    }

    /// <summary>The address of this machine.</summary>
    public static string Outside(string subnet) => $"{subnet}.1";

    public static string Instance(string subnet, int number) => $"{subnet}.{FirstInstance + number - 1}";
}

/// <summary>
/// The nftables rules of a lab's bridge. See https://wiki.nftables.org/wiki-nftables/index.php/Bridge_filtering.
/// </summary>
internal static class SwitchRules
{
    /// <summary>Returns the complete rule set, which nftables applies atomically.</summary>
    public static string For(Routes routes, string subnet)
    {
        var partitioned = routes
            .Partitioned.Select(AddressOf)
            .SelectMany(address => (string[])[$"ip saddr {address} drop", $"ip daddr {address} drop"]);
        var oneWay = routes.Cuts.Select(cut => $"ip saddr {AddressOf(cut.From)} ip daddr {AddressOf(cut.To)} drop");
        return $$"""
            table bridge lab
            delete table bridge lab
            table bridge lab {
                chain passing {
                    type filter hook forward priority 0; policy accept;
                    {{string.Join("\n        ", partitioned.Concat(oneWay))}}
                }
            }

            """;

        string AddressOf(int number) =>
            number == OneWayCut.Outside ? Subnet.Outside(subnet) : Subnet.Instance(subnet, number);
    }
}
