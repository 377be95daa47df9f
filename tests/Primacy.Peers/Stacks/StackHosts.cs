using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using CliWrap;
using CliWrap.Buffered;
using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Networking;
using Primacy.Lab.Servers;

namespace Primacy.Peers.Stacks;

/// <summary>
/// The hosts of a stack: each has a network namespace and a home directory. A separate process removes them with all
/// their processes on disposal, or when this process is killed. Requires root.
/// </summary>
internal sealed class StackHosts : IAsyncDisposable
{
    public const string Etcd = "etcd";
    public const string Router = "router";
    public const string Monitor = "primacy";

    /// <summary>Runs in an IPC namespace that all hosts share, so that no shared memory outlives the stack.</summary>
    const string Cleanup = """
        echo ready
        read -r _
        ip link delete "$2"
        for file in /run/netns/"${1##*/}"-*; do
            for attempt in $(seq 100); do
                ids=$(ip netns pids "${file##*/}")
                [ -z "$ids" ] && break
                kill -s KILL $ids
                sleep 0.05
            done
            ip netns delete "${file##*/}"
        done
        rm -rf "$1"
        """;

    static readonly ConcurrentDictionary<string, bool> Subnets = new();

    readonly ServerAccount _account = ServerAccount.Choose();
    readonly Process _cleanup;
    readonly string _subnet;

    /// <summary>The host that has the virtual address, or had it last.</summary>
    string? _holder;

    public StackHosts(CancellationToken cancellation)
    {
        Cancellation = cancellation;
        do _subnet = Subnet.Pick([.. Subnets.Keys]);
        while (!Subnets.TryAdd(_subnet, true));
        Root = Directory.CreateTempSubdirectory("primacy-stack-").FullName;
        _cleanup = Process.Start(
            // In its own session, since Ctrl+C in a terminal interrupts the whole process group.
            new ProcessStartInfo(
                "setsid",
                ["unshare", "--ipc", "sh", "-c", $"exec 2>/dev/null\n{Cleanup}", "cleanup", Root, Link]
            )
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                WorkingDirectory = "/",
            }
        )!;
    }

    public static bool AreSupported => LibC.EffectiveUserId() == 0 && NetworkCommand.Missing() is [];

    public int DeadlineSeconds { get; init; } = 180;

    /// <summary>The hosts that exist beside the usual ones.</summary>
    public IReadOnlyList<string> FurtherHosts { get; init; } = [];

    public string[] All => ["db1", "db2", "db3", Etcd, Router, Monitor, .. FurtherHosts];

    /// <summary>The option with which nsenter enters the IPC namespace of the hosts.</summary>
    public string IpcEntrance => $"--ipc=/proc/{_cleanup.Id}/ns/ipc";

    /// <summary>The directory in which the managers find PostgreSQL's programs.</summary>
    public string ProgramDirectory { get; private set; } = PeerPrograms.PostgresDirectory;

    /// <summary>Environment variables of all hosts, as words of a shell. Set them before the hosts exist.</summary>
    public string Variables { get; set; } = "";

    public string Root { get; }

    public CancellationToken Cancellation { get; }

    /// <summary>The address of this machine, from which the clients connect.</summary>
    public string Outside => Subnet.Outside(_subnet);

    /// <summary>An address that moves between the hosts.</summary>
    public string VirtualAddress => Subnet.Instance(_subnet, All.Length + 1);

    /// <summary>A replacement for ssh: its arguments are a host and a shell command.</summary>
    public string RemoteShell => Path.Combine(Root, "remote-shell");

    string Link => $"stack-{Root[^6..]}";

    public string Address(string host) => Subnet.Instance(_subnet, Array.IndexOf(All, host) + 1);

    public string HostAt(string address) =>
        address == VirtualAddress ? _holder! : All.Single(host => Address(host) == address);

    public string Home(string host) => Path.Combine(Root, host);

    /// <summary>Returns the option with which nsenter enters the network of a host.</summary>
    public string Entrance(string host) => $"--net={NamespaceNames.FileOf(Namespace(host))}";

    public async Task CreateAsync()
    {
        if (await _cleanup.StandardOutput.ReadLineAsync(Cancellation) is null)
            throw new LabException("Cannot create an IPC namespace: 'unshare --ipc' failed.");
        _account.TakeOwnership(Root);
        var bridge = Namespace("switch");
        await IpAsync(
            null,
            [
                $"netns add {bridge}",
                $"link add {Link} type veth peer name outside netns {bridge}",
                $"address add {Outside}/24 dev {Link}",
                $"link set {Link} up",
                .. All.Select(host => $"netns add {Namespace(host)}"),
                .. All.Select(host =>
                    $"link add {host} netns {bridge} type veth peer name eth0 netns {Namespace(host)}"
                ),
            ]
        );
        await IpAsync(
            "switch",
            [
                "link add switch type bridge",
                "link set switch up",
                .. All.Append("outside").Select(port => $"link set {port} master switch up"),
            ]
        );
        foreach (var host in All)
        {
            _account.CreateDirectory(Home(host));
            await IpAsync(host, [$"address add {Address(host)}/24 dev eth0", "link set eth0 up", "link set lo up"]);
        }
        File.WriteAllText(
            RemoteShell,
            $"""
            host=$1
            shift
            cd "{Root}/$host" || exit 255
            [ -e down ] && echo "$host is down" >&2 && exit 255
            exec nsenter {Entrance("$host")} {IpcEntrance} {string.Join(' ', _account.Switched())} \
                env -i HOME="$PWD" PGPASSFILE="$PWD/.pgpass" PATH={PeerPrograms.PostgresDirectory}:/usr/bin:/bin:/usr/sbin \
                {Variables} sh -c "$*"

            """
        );
    }

    /// <summary>
    /// Gives the managers a directory of links to PostgreSQL's programs, so that <c>primacy hooks</c> does not change
    /// those of this machine. Call it before the managers start.
    /// </summary>
    public Task LinkProgramsAsync()
    {
        ProgramDirectory = Path.Combine(Root, "programs");
        return RunAsync(
            "db1",
            $"mkdir {ProgramDirectory} && ln -s {PeerPrograms.PostgresDirectory}/* {ProgramDirectory}"
        );
    }

    public void Write(string host, string name, string content) =>
        _account.WriteFile(Path.Combine(Home(host), name), content);

    /// <summary>Returns the content of a file, or nothing if it does not exist.</summary>
    public string Read(string host, string name) =>
        Path.Combine(Home(host), name) is var path && File.Exists(path) ? File.ReadAllText(path) : "";

    /// <summary>Runs a shell command in the home of a host, as the owner of the servers; throws if it fails.</summary>
    public async Task RunAsync(string host, string command)
    {
        var result = await Cli.Wrap("sh")
            .WithArguments([RemoteShell, host, command])
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(Cancellation)
            .Task.WaitAsync(TimeSpan.FromSeconds(DeadlineSeconds), Cancellation);
        if (result.ExitCode != 0)
            throw new LabException(
                $"'{command}' on {host} exited with {result.ExitCode}:\n{result.StandardOutput}{result.StandardError}"
            );
    }

    /// <summary>Starts a program in the background, with its output in LOG.log.</summary>
    public Task StartAsync(string host, string log, string command) =>
        RunAsync(host, $"setsid --fork {command} </dev/null >>{log}.log 2>&1");

    /// <summary>Sends a signal to the processes of a host that run a program, or to all of them.</summary>
    public async Task SignalAsync(string host, HostSignal signal, string? program = null)
    {
        // The second pass finds processes that were forked during the first one.
        for (var pass = 0; pass < 2; pass++)
        {
            foreach (var id in await ProcessesAsync(host, program))
                _ = LibC.Kill(id, (int)signal);
        }
    }

    /// <summary>Kills the processes of a host that run a program, or all of them, and waits for their end.</summary>
    public Task KillAsync(string host, string? program = null) =>
        UntilAsync(
            async () =>
            {
                await SignalAsync(host, HostSignal.Kill, program);
                return await ProcessesAsync(host, program) is [];
            },
            $"the processes on {host} end"
        );

    public async Task<bool> IsRunningAsync(string host, string? program = null) =>
        await ProcessesAsync(host, program) is not [];

    /// <summary>Kills all processes of a host. It runs no commands until <see cref="PowerOn"/>.</summary>
    public Task PowerOffAsync(string host)
    {
        Write(host, "down", "");
        return KillAsync(host);
    }

    public void PowerOn(string host) => File.Delete(Path.Combine(Home(host), "down"));

    public bool IsOn(string host) => !File.Exists(Path.Combine(Home(host), "down"));

    /// <summary>Drops all packets between a host and others, by sending them to an unused MAC address.</summary>
    public Task CutAsync(string host, IEnumerable<string> others) =>
        ChangeNeighboursAsync(
            host,
            others,
            to => $"neigh replace {to} lladdr 02:00:00:00:00:99 nud permanent dev eth0"
        );

    public Task HealAsync(string host, IEnumerable<string> others) =>
        ChangeNeighboursAsync(host, others, to => $"neigh delete {to} dev eth0");

    /// <summary>
    /// Makes the switch drop all frames between two groups of hosts, also those of ARP. Unlike <see cref="CutAsync"/>,
    /// it cuts all links at the same moment. This machine still reaches both groups.
    /// </summary>
    public Task PartitionAsync(IEnumerable<string> side, IEnumerable<string> otherSide)
    {
        var (one, other) = (Ports(side), Ports(otherSide));
        return FilterAsync(
            "switch",
            "table bridge sides { chain passing { type filter hook forward priority 0; "
                + $"iifname {one} oifname {other} drop; iifname {other} oifname {one} drop; }}; }}"
        );

        static string Ports(IEnumerable<string> hosts) => $"{{ \"{string.Join("\", \"", hosts)}\" }}";
    }

    public Task EndPartitionAsync() => FilterAsync("switch", "delete table bridge sides");

    /// <summary>Takes a host off the switch, which also cuts it off from the clients.</summary>
    public Task UnplugAsync(string host) => IpAsync("switch", [$"link set {host} nomaster"]);

    public Task PlugAsync(string host) => IpAsync("switch", [$"link set {host} master switch"]);

    /// <summary>Moves the virtual address. Its clients forget the former host, as after a gratuitous ARP.</summary>
    public async Task MoveVirtualAddressAsync(string host)
    {
        if (_holder != host)
            await DropVirtualAddressAsync();
        await IpAsync(_holder = host, [$"address replace {VirtualAddress}/32 dev eth0"]);
        await IpAsync(null, [$"neigh flush to {VirtualAddress} dev {Link}"]);
        await IpAsync(Monitor, [$"neigh flush to {VirtualAddress} dev eth0"]);
    }

    public Task DropVirtualAddressAsync() =>
        _holder is null ? Task.CompletedTask : IpAsync(_holder, [$"address flush dev eth0 to {VirtualAddress}/32"]);

    /// <summary>Drops all packets to a port of a host, until <see cref="OpenPortsAsync"/>.</summary>
    public Task SilencePortAsync(string host, int port) =>
        FilterAsync(
            host,
            $"table ip ports {{ chain input {{ type filter hook input priority 0; tcp dport {port} drop; }}; }}"
        );

    public Task OpenPortsAsync(string host) => FilterAsync(host, "delete table ip ports");

    /// <summary>Waits for a condition, and throws after a deadline.</summary>
    public async Task UntilAsync(Func<Task<bool>> condition, string what)
    {
        if (!await WithinAsync(DeadlineSeconds, condition))
            throw new LabException($"Timed out after {DeadlineSeconds} s: {what}.");
    }

    public Task UntilAsync(Func<bool> condition, string what) => UntilAsync(() => Task.FromResult(condition()), what);

    /// <summary>Returns true if a condition is met in time. Connection errors count as not met.</summary>
    public async Task<bool> WithinAsync(double seconds, Func<Task<bool>> condition)
    {
        var end = Timeline.Now + seconds;
        while (true)
        {
            try
            {
                if (await condition())
                    return true;
            }
            catch (Exception e) when (IsConnectionError(e))
            {
                // Not ready yet.
            }
            if (Timeline.Now >= end)
                return false;
            await DelayUntilAsync(Math.Min(end, Timeline.Now + 0.4));
        }
    }

    public Task DelayUntilAsync(double time) =>
        Task.Delay(TimeSpan.FromSeconds(Math.Max(0, time - Timeline.Now)), TimeProvider.System, Cancellation);

    public static bool IsConnectionError(Exception e) =>
        e
            is NpgsqlException
                or HttpRequestException
                or TimeoutException
                or IOException
                or System.Net.Sockets.SocketException
                or TaskCanceledException { InnerException: TimeoutException };

    /// <summary>Returns the path and content of the log of each program.</summary>
    public IReadOnlyDictionary<string, string> Logs() =>
        All.Select(Home)
            .Where(Directory.Exists)
            .SelectMany(home => Directory.GetFiles(home, "*.log"))
            .ToDictionary(path => Path.GetRelativePath(Root, path), File.ReadAllText);

    public async ValueTask DisposeAsync()
    {
        _cleanup.StandardInput.Close();
        await _cleanup.WaitForExitAsync(CancellationToken.None);
        _cleanup.Dispose();
        Subnets.TryRemove(_subnet, out _);
    }

    static string ProgramOf(int process)
    {
        try
        {
            return File.ReadAllText($"/proc/{process}/comm").Trim();
        }
        catch (IOException)
        {
            return "";
        }
    }

    public async Task<int[]> ProcessesAsync(string host, string? program = null)
    {
        var listed = await Cli.Wrap("ip")
            .WithArguments(["netns", "pids", Namespace(host)])
            .ExecuteBufferedAsync(Cancellation);
        return
        [
            .. listed
                .StandardOutput.Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(id => int.Parse(id, CultureInfo.InvariantCulture))
                .Where(id => program is null || ProgramOf(id) == program),
        ];
    }

    async Task ChangeNeighboursAsync(string host, IEnumerable<string> others, Func<string, string> command)
    {
        foreach (var other in others)
        {
            await IpAsync(host, [command(Address(other))]);
            await IpAsync(other, [command(Address(host))]);
        }
    }

    Task FilterAsync(string host, string rules) =>
        NetworkCommand.RunAsync("nsenter", [Entrance(host), "nft", "-f", "-"], $"{rules}\n", Cancellation);

    string Namespace(string host) => $"{Path.GetFileName(Root)}-{host}";

    Task IpAsync(string? host, string[] commands) =>
        NetworkCommand.RunAsync(
            "ip",
            host is null ? ["-batch", "-"] : ["-n", Namespace(host), "-batch", "-"],
            string.Concat(commands.Select(command => $"{command}\n")),
            Cancellation
        );
}

internal enum HostSignal
{
    Hangup = 1,
    Kill = 9,
    Terminate = 15,
    Continue = 18,
    Stop = 19,
}
