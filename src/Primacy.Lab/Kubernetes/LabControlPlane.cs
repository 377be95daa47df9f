using System.Text.RegularExpressions;
using CliWrap.Buffered;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Kubernetes;

/// <summary>
/// A Kubernetes control plane on the loopback interface: etcd, the API server and the controller manager, with all data
/// in one directory.
/// </summary>
internal sealed class LabControlPlane : IAsyncDisposable
{
    const string Administrator = "CN=kubernetes-admin, O=system:masters";

    const int StartAttemptsMax = 3;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    readonly string _directory;
    readonly ControlPlanePrograms _programs;
    readonly TimeProvider _time;
    readonly int _etcdPort;
    readonly int _apiPort;
    LabProcess? _etcd;
    LabProcess? _apiServer;
    LabProcess? _controllers;

    LabControlPlane(string directory, ControlPlanePrograms programs, TimeProvider time)
    {
        (_directory, _programs, _time) = (directory, programs, time);
        var ports = PortPicker.Pick(2, []);
        (_etcdPort, _apiPort) = (ports[0], ports[1]);
        using var certificates = new ControlPlaneCertificates(time);
        Write("ca.crt", certificates.Authority);
        Write("accounts.key", ControlPlaneCertificates.SigningKey());
        var (certificate, key) = certificates.ForServer();
        Write("server.crt", certificate);
        Write("server.key", key);
        Write("kubeconfig", certificates.Kubeconfig(Server, Administrator));
        Write("controllers.kubeconfig", certificates.Kubeconfig(Server, "CN=system:kube-controller-manager"));
        Client = new LabApiClient(Server, certificates.Authority, certificates.ForClient(Administrator));
    }

    /// <summary>The kubeconfig of a cluster administrator.</summary>
    public string Kubeconfig => At("kubeconfig");

    /// <summary>A client with the rights of a cluster administrator.</summary>
    public LabApiClient Client { get; }

    string Server => $"https://127.0.0.1:{_apiPort}";

    string EtcdServer => $"http://127.0.0.1:{_etcdPort}";

    /// <summary>Starts the control plane below a directory, and returns when it accepts pods.</summary>
    public static async Task<LabControlPlane> StartAsync(
        string directory,
        ControlPlanePrograms programs,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        for (var attempt = 1; ; attempt++)
        {
            var own = Directory.CreateDirectory(Path.Combine(directory, $"plane-{attempt}")).FullName;
            var plane = new LabControlPlane(own, programs, time);
            try
            {
                await plane.StartProcessesAsync(cancellation);
                return plane;
            }
            catch (Exception failure)
            {
                await plane.DisposeAsync();
                // If another process took a port in the meantime, the next attempt uses others.
                if (failure is not LabException { IsPortTaken: true } || attempt == StartAttemptsMax)
                    throw;
            }
        }
    }

    /// <summary>Starts the API server, or restarts it with the same port and data after it was killed.</summary>
    public async Task StartApiServerAsync(CancellationToken cancellation)
    {
        _apiServer = StartApiServer();
        await UntilAsync(_apiServer, () => AnswersAsync("readyz", cancellation), cancellation);
    }

    /// <summary>Kills the API server with SIGKILL, which interrupts watches in the middle of a line.</summary>
    public Task KillApiServerAsync() => _apiServer!.KillAsync();

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        foreach (var process in new[] { _controllers, _apiServer, _etcd })
        {
            if (process is not null)
                await process.KillAsync();
        }
    }

    async Task StartProcessesAsync(CancellationToken cancellation)
    {
        _etcd = StartEtcd();
        await StartApiServerAsync(cancellation);
        await UntilAsync(_apiServer!, () => AnswersAsync("api/v1/namespaces/default", cancellation), cancellation);
        if (!_programs.RunsControllers)
            return;
        _controllers = StartControllers();
        // Pods are rejected until the namespace has its default service account.
        await UntilAsync(_controllers, () => Client.HasAccountAsync("default", cancellation), cancellation);
    }

    LabProcess StartEtcd() =>
        Start(
            "etcd",
            _programs.Etcd,
            "--name=default",
            $"--data-dir={At("etcd")}",
            "--unsafe-no-fsync",
            $"--listen-client-urls={EtcdServer}",
            $"--advertise-client-urls={EtcdServer}",
            "--listen-peer-urls=http://127.0.0.1:0"
        );

    /// <summary>See https://kubernetes.io/docs/reference/command-line-tools-reference/kube-apiserver/.</summary>
    LabProcess StartApiServer() =>
        Start(
            "kube-apiserver",
            _programs.ApiServer,
            $"--etcd-servers={EtcdServer}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            $"--secure-port={_apiPort}",
            "--endpoint-reconciler-type=none",
            $"--tls-cert-file={At("server.crt")}",
            $"--tls-private-key-file={At("server.key")}",
            $"--client-ca-file={At("ca.crt")}",
            $"--cert-dir={_directory}",
            "--authorization-mode=RBAC",
            // This plugin requires the default service accounts, which the controllers create.
            $"--{(_programs.RunsControllers ? "enable" : "disable")}-admission-plugins=ServiceAccount",
            "--service-account-issuer=https://kubernetes.default.svc",
            $"--service-account-signing-key-file={At("accounts.key")}",
            $"--service-account-key-file={At("accounts.key")}",
            "--service-cluster-ip-range=10.96.0.0/16"
        );

    /// <summary>
    /// Starts the controllers, except those that would evict pods from a node without a kubelet. See
    /// https://kubernetes.io/docs/reference/command-line-tools-reference/kube-controller-manager/.
    /// </summary>
    LabProcess StartControllers()
    {
        string[] portOptions = _programs.HavePlainPort ? ["--port=0"] : [];
        return Start(
            "kube-controller-manager",
            _programs.Controllers,
            [
                .. portOptions,
                $"--kubeconfig={At("controllers.kubeconfig")}",
                "--secure-port=0",
                "--leader-elect=false",
                "--use-service-account-credentials",
                $"--service-account-private-key-file={At("accounts.key")}",
                $"--root-ca-file={At("ca.crt")}",
                "--controllers=*,-nodelifecycle,-podgc,-nodeipam,-attachdetach,-route,-service",
            ]
        );
    }

    LabProcess Start(string name, string program, params IReadOnlyList<string> arguments) =>
        LabProcess.Start(program, arguments, _directory, At($"{name}.log"));

    async Task UntilAsync(LabProcess process, Func<Task<bool>> condition, CancellationToken cancellation)
    {
        var isReady = await Polling.UntilAsync(
            async () => process.HasExited || await condition(),
            Timeout,
            _time,
            cancellation
        );
        if (isReady && !process.HasExited)
            return;
        var log = LogTail.Read(process.Log, 8);
        throw new LabException(
            $"{Path.GetFileNameWithoutExtension(process.Log)} "
                + (isReady ? "exited" : $"was not ready within {Timeout.TotalSeconds:0} s")
                + $". Last lines of {process.Log}:\n{log}"
        )
        {
            IsPortTaken = log.Contains("address already in use", StringComparison.OrdinalIgnoreCase),
        };
    }

    async Task<bool> AnswersAsync(string path, CancellationToken cancellation)
    {
        try
        {
            using var response = await Client.Http.GetAsync(new Uri($"{Server}/{path}"), cancellation);
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            // The API server does not listen yet.
            return false;
        }
    }

    string At(string name) => Path.Combine(_directory, name);

    void Write(string name, string content) => LabDirectory.Replace(At(name), content);
}

/// <summary>
/// The programs of a control plane, in the directory that the tests of Kubernetes operators use by convention.
/// </summary>
internal sealed partial record ControlPlanePrograms(string Folder, Version Version)
{
    public const string Variable = "KUBEBUILDER_ASSETS";

    /// <summary>False for etcd and the API server alone, where objects change only by request.</summary>
    public bool RunsControllers { get; init; } = true;

    public string Etcd => Path.Combine(Folder, "etcd");

    public string ApiServer => Path.Combine(Folder, "kube-apiserver");

    public string Controllers => Path.Combine(Folder, "kube-controller-manager");

    /// <summary>
    /// Whether the controller manager opens an additional port without TLS by default, which is always the same one.
    /// </summary>
    public bool HavePlainPort => Version < new Version(1, 24);

    /// <exception cref="LabException">A program is missing; the message says where to get it.</exception>
    public static async Task<ControlPlanePrograms> FindAsync(CancellationToken cancellation)
    {
        var folder = Environment.GetEnvironmentVariable(Variable);
        if (string.IsNullOrEmpty(folder))
            throw new LabException($"{Variable} is not set: a lab on Kubernetes requires a directory with {Origin}");
        var programs = new ControlPlanePrograms(Path.GetFullPath(folder), new Version());
        foreach (var program in (string[])[programs.Etcd, programs.ApiServer, programs.Controllers])
        {
            if (!File.Exists(program))
                throw new LabException(
                    $"{Variable} is '{folder}', which lacks {Path.GetFileName(program)}. It must contain {Origin}"
                );
        }
        return programs with { Version = await VersionOfAsync(programs.ApiServer, cancellation) };
    }

    const string Origin =
        "etcd, kube-apiserver and kube-controller-manager. The latter two are in the archive "
        + "kubernetes-server-linux-ARCH.tar.gz of a release of Kubernetes (https://kubernetes.io/releases/download/), "
        + "etcd is at https://github.com/etcd-io/etcd/releases; what setup-envtest fetches lacks "
        + "kube-controller-manager.";

    static async Task<Version> VersionOfAsync(string program, CancellationToken cancellation)
    {
        var result = await ExternalProgram.Command(program, ["--version"]).ExecuteBufferedAsync(cancellation);
        return VersionPattern().Match(result.StandardOutput) is { Success: true } match
            ? Version.Parse(match.Groups[1].Value)
            : throw new LabException($"'{program} --version' did not print a version: {result.StandardError.Trim()}");
    }

    [GeneratedRegex(@"v(\d+\.\d+)")]
    private static partial Regex VersionPattern();
}
