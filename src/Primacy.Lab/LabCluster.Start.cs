using System.Text.RegularExpressions;
using Primacy.Lab.Binaries;
using Primacy.Lab.Networking;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab;

internal sealed partial class LabCluster
{
    const int StartAttemptsMax = 3;

    /// <summary>Starts instance 1 as the primary and the others as its standbys, and returns when all stream.</summary>
    public static async Task<LabCluster> StartAsync(
        LabOptions options,
        IProgress<string>? progress = null,
        CancellationToken cancellationToken = default
    )
    {
        Check(options);
        var account = ServerAccount.Choose();
        var registry = await LabRegistry.OpenAsync(path: null, TimeProvider.System);
        var binaries =
            options.Binaries
            ?? await PostgresSource.GetAsync(options.PostgresMajor, account, progress, cancellationToken);
        // Installing Debian's package creates the user postgres, which later commands choose.
        account = ServerAccount.Choose();
        for (var attempt = 1; ; attempt++)
        {
            var lab = await CreateAsync(registry, options, binaries, account, progress, cancellationToken);
            try
            {
                await lab.BootAsync(options, progress, cancellationToken);
                return lab;
            }
            catch (LabException failure) when (failure.IsPortTaken && attempt < StartAttemptsMax)
            {
                progress?.Report("A port was taken by another process, retrying with others");
                await lab.DisposeAsync();
            }
            catch (Exception)
            {
                await lab.DisposeAsync();
                throw;
            }
        }
    }

    static void Check(LabOptions options)
    {
        if (!NamePattern().IsMatch(options.Name))
            throw new LabException(
                $"Invalid lab name '{options.Name}': use up to 32 lower-case letters, digits and hyphens."
            );
        if (options.Network is LabNetworkKind.Namespaces)
            NamespaceNetwork.Check();
        if (options.Instances is < 1 or > LabOptions.InstancesMax)
            throw new LabException(
                $"A lab must have 1 to {LabOptions.InstancesMax} instances, got {options.Instances}."
            );
    }

    static async Task<LabCluster> CreateAsync(
        LabRegistry registry,
        LabOptions options,
        PostgresBinaries binaries,
        ServerAccount account,
        IProgress<string>? progress,
        CancellationToken cancellationToken
    )
    {
        using var held = await registry.LockAsync(cancellationToken);
        await registry.SweepAsync(progress, cancellationToken);
        var ports = PortPicker.Pick(options.Instances * 3, registry.Ports());
        var manifest = new LabManifest
        {
            Name = options.Name,
            Owner = LabOwner.ThisProcess(),
            IsKept = false,
            PostgresDirectory = binaries.Directory,
            PostgresVersion = binaries.Version,
            PostgresMajor = binaries.Major,
            Password = Random.Shared.GetHexString(24, lowercase: true),
            Subnet = options.Network is LabNetworkKind.Namespaces ? FreeSubnet(registry) : null,
            ProxyCommand = options.ProxyCommand,
            Instances = [.. ports.Chunk(3).Select((three, index) => Ports(index + 1, three, options.Network))],
        };
        var directory = registry.Create(options.Name, account);
        directory.Write(manifest);
        return new LabCluster(directory, manifest, account, TimeProvider.System) { _isOwned = true };
    }

    static string FreeSubnet(LabRegistry registry) =>
        Subnet.Pick([.. registry.List().Select(lab => lab.Manifest.Subnet).OfType<string>()]);

    /// <summary>With network namespaces there is no proxy, so all ports are the same.</summary>
    static InstancePorts Ports(int number, int[] three, LabNetworkKind network) =>
        network is LabNetworkKind.Namespaces
            ? new InstancePorts(number, three[0], three[0], three[0])
            : new InstancePorts(number, three[0], three[1], three[2]);

    async Task BootAsync(LabOptions options, IProgress<string>? progress, CancellationToken cancellationToken)
    {
        var (primary, standbys) = (_servers[0], _servers.Skip(1).ToList());
        var upstreams = standbys.ToDictionary(server => server.Instance.Number, _ => primary.Instance.Number);
        _directory.Write(new Routes { Upstreams = upstreams });
        LabDirectory.Replace(PasswordFile, PasswordLines());

        progress?.Report($"Creating a database cluster of PostgreSQL {PostgresVersion}");
        await Task.WhenAll(
            Network.StartAsync(cancellationToken),
            primary.InitializeAsync(options.WalSegmentMebibytes, cancellationToken)
        );
        ServerConfiguration.Write(primary.Instance, _account);
        await Task.WhenAll(
            standbys.Select(server => Task.Run(() => CopyCold(primary.Instance, server.Instance), cancellationToken))
        );
        progress?.Report($"Starting {primary.Instance.Name}");
        await primary.StartAsync(cancellationToken);
        await ExecuteAsync(primary.Instance.Number, Roles(), cancellationToken);
        await Network.RefreshAsync(cancellationToken);
        if (standbys is not [])
            progress?.Report(
                $"Starting its standbys: {string.Join(", ", standbys.Select(server => server.Instance.Name))}"
            );
        await Task.WhenAll(standbys.Select(server => server.StartAsync(cancellationToken)));
        await Network.RefreshAsync(cancellationToken);
        await StreamingAsync(primary, standbys, cancellationToken);
    }

    /// <summary>Copies the files before the first start, which is enough for a standby.</summary>
    void CopyCold(LabInstance primary, LabInstance standby)
    {
        new DataDirectoryCopy(_account, isRunning: false).Copy(primary.DataDirectory, standby.DataDirectory);
        ServerConfiguration.Write(standby, _account);
        MakeStandby(standby, primary);
    }

    public string Roles() =>
        $"""
            ALTER ROLE {SuperuserRole} PASSWORD '{Password}';
            CREATE ROLE {ServerConfiguration.ReplicationRole} LOGIN REPLICATION PASSWORD '{Password}';
            CREATE ROLE {MonitorRole} LOGIN REPLICATION PASSWORD '{Password}';
            GRANT pg_monitor TO {MonitorRole};
            {ReadAccess()}
            """;

    /// <summary>Lets the monitoring role compare keys and export rows after a split.</summary>
    string ReadAccess() =>
        PostgresMajor >= 14
            ? $"GRANT pg_read_all_data TO {MonitorRole};"
            : $"""
                ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO {MonitorRole};
                ALTER DEFAULT PRIVILEGES GRANT SELECT ON SEQUENCES TO {MonitorRole};
                """;

    string PasswordLines() =>
        string.Concat(Instances.Select(instance => $"{instance.Host}:{instance.Port}:*:*:{Password}\n"));

    [GeneratedRegex(@"\A[a-z0-9][a-z0-9-]{0,31}\z")]
    private static partial Regex NamePattern();
}
