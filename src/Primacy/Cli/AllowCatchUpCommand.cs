using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Primacy.Configuration;
using Primacy.Configuration.Setup;
using Primacy.Monitoring;
using Primacy.Saving.CatchUp;
using Primacy.Web.Access;

namespace Primacy.Cli;

/// <summary><c>primacy hooks allow-catch-up</c> sets up the service, and writes the file for the members.</summary>
internal static class AllowCatchUpCommand
{
    static readonly TimeSpan ServiceTimeout = TimeSpan.FromSeconds(30);
    static readonly TimeSpan ConnectPause = TimeSpan.FromMilliseconds(50);

    static readonly Option<string> Config = new("--config", "-c")
    {
        Description = "Change this configuration.",
        HelpName = "FILE",
        DefaultValueFactory = _ => "/etc/primacy/primacy.yaml",
    };

    static readonly Option<string?> Listen = new("--listen")
    {
        Description = $"Listen for members at this address. Default: :{CatchUpOptions.PortDefault}.",
        HelpName = "ADDRESS:PORT",
    };

    static readonly Option<string?> Host = new("--host")
    {
        Description = "Have members connect to this host. Default: the address of --listen, else this host's name.",
        HelpName = "HOST",
    };

    const string Examples = """
        primacy hooks allow-catch-up orders --host watcher.example.org
            Allow it for the cluster, and write the token file for its members.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("allow-catch-up", "Let the standbys of a cluster fetch WAL. Run it on Primacy's host.", Examples)
        {
            Arguments = { SharedOptions.Cluster },
            Options = { Config, Listen, Host },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var (name, path) = (
            call.GetRequiredValue(SharedOptions.Cluster),
            Path.GetFullPath(call.GetRequiredValue(Config))
        );
        if (call.Load(new() { ConfigFile = path }) is not { } options)
            return ExitCodes.Failed;
        if (options.Clusters.FirstOrDefault(one => one.Name == name) is not { } cluster)
            return call.Fail(
                $"{path} has no cluster '{name}'.{Spelling.Suggest(name, options.Clusters.Select(one => one.Name))}"
            );
        try
        {
            var listener = ChooseListener(call.GetValue(Listen), options.CatchUp, path);
            var before = await File.ReadAllTextAsync(path);
            var after = Edit(before, cluster, options.CatchUp is null ? listener : null);
            await WriteCredentialAsync(call, listener, name);
            if (after != before)
            {
                await SetupFiles.ReplaceAsync(path, before, after);
                call.Output.WriteLine($"Changed {path}: members of {name} may fetch WAL at {listener.Listen}");
            }
            if (!await TryReloadAsync(call, options))
                call.Output.WriteLine("Now run: systemctl reload primacy");
            else if (await WaitForListenerAsync(call, listener.Listen))
                call.Output.WriteLine("Reloaded the service.");
            else
                call.Output.WriteLine(
                    $"Reloaded the service, but it does not listen at {listener.Listen} yet. Its log has the reason."
                );
            var file = listener.CredentialFileOf(name);
            call.Output.WriteLine($"Copy {file} to each member, and run there:");
            call.Output.WriteLine($"  primacy hooks install --catch-up --token-file {Path.GetFileName(file)}");
            return ExitCodes.Success;
        }
        catch (Exception fault) when (fault is SetupException or UnauthorizedAccessException or CryptographicException)
        {
            return call.Fail(fault.Message);
        }
    }

    static CatchUpOptions ChooseListener(string? given, CatchUpOptions? configured, string path)
    {
        var setting = new Setting(given ?? $":{CatchUpOptions.PortDefault}", new("--listen", 1, 1));
        if (ListenAddress.Read("--listen", setting, new())?.EndPoint is not { Port: > 0 } address)
            throw new SetupException($"--listen must be ADDRESS:PORT, or :PORT for all interfaces, got '{given}'");
        if (given is not null && configured?.Listen.Equals(address) is false)
            throw new SetupException($"'catchUp' in {path} has the address {configured.Listen}: change it there");
        return configured ?? new(address, Path.GetDirectoryName(path)!);
    }

    static string Edit(string text, ClusterOptions cluster, CatchUpOptions? newListener)
    {
        if (!cluster.RepairOptions.AllowsCatchUp)
            text =
                CatchUpSettings.Allow(text, cluster.Name)
                ?? throw ByHand($"'catchUp: true' to 'repair' of {cluster.Name}");
        return newListener?.Listen is { } address
            ? CatchUpSettings.AddListener(text, $"{address}") ?? throw ByHand($"'catchUp: {{ listen: \"{address}\" }}'")
            : text;

        static SetupException ByHand(string what) => new($"add {what} in the configuration, and run this again");
    }

    static async Task WriteCredentialAsync(CommandCall call, CatchUpOptions listener, string cluster)
    {
        var (listen, file) = (listener.Listen, listener.CredentialFileOf(cluster));
        var host = call.GetValue(Host) ?? (IsWildcard(listen) ? Dns.GetHostName() : $"{listen.Address}");
        if (Uri.CheckHostName(host) is UriHostNameType.Unknown)
            throw new SetupException($"--host must be a host name or an IP address, got '{host}'");
        var url = new UriBuilder(Uri.UriSchemeHttps, host, listen.Port).Uri;
        var files = new SetupFiles(listener.Directory, Environment.IsPrivilegedProcess, call.Output.WriteLine);
        await files.CreateAsync(listener.CertificateFile, CatchUpCredential.CreateCertificate(call.Time.GetUtcNow()));
        using var certificate = X509Certificate2.CreateFromPemFile(listener.CertificateFile);
        await files.CreateAsync(file, CatchUpCredential.Create(url, certificate).Format());
        var written = CatchUpCredential.Parse(await File.ReadAllTextAsync(file));
        var hasAddress = call.GetValue(Host) is null ? written?.Url.Port == url.Port : written?.Url == url;
        if (written?.Trusts(certificate) is not true || !hasAddress)
            throw new SetupException($"{file} is for another address or certificate: delete it, and run this again");
    }

    /// <summary>Reloads only a service whose local token is for the address in this configuration.</summary>
    static async Task<bool> TryReloadAsync(CommandCall call, WatchOptions options)
    {
        if (options is not { Listen: { } listen })
            return false;
        var url = new Uri($"http://{LocalAddressOf(listen)}/-/reload");
        string[] directories = [options.StateDirectory, DefaultStateDirectory.OfSystem];
        if (LocalSocket.Find(directories.Where(one => LocalToken.Find(one, url) is not null)) is not { } local)
            return false;
        using var http = new HttpClient(local.CreateHandler()) { Timeout = ServiceTimeout };
        http.DefaultRequestHeaders.Authorization = new("Bearer", local.Token);
        try
        {
            using var response = await http.PostAsync(url, null, call.Cancellation);
            return response.IsSuccessStatusCode;
        }
        catch (Exception fault) when (fault is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>The listener starts after the reload has answered, which takes seconds on a busy host.</summary>
    static async Task<bool> WaitForListenerAsync(CommandCall call, IPEndPoint listen)
    {
        using var deadline = new Deadline(ServiceTimeout, call.Time, call.Cancellation);
        while (!deadline.Token.IsCancellationRequested)
        {
            try
            {
                using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
                await socket.ConnectAsync(LocalAddressOf(listen), deadline.Token);
                return true;
            }
            catch (Exception fault) when (fault is SocketException or OperationCanceledException)
            {
                await Task.Delay(ConnectPause, call.Time, call.Cancellation);
            }
        }
        return false;
    }

    static IPEndPoint LocalAddressOf(IPEndPoint listen) =>
        IsWildcard(listen) ? new(IPAddress.Loopback, listen.Port) : listen;

    static bool IsWildcard(IPEndPoint listen) =>
        listen.Address.Equals(IPAddress.Any) || listen.Address.Equals(IPAddress.IPv6Any);
}
