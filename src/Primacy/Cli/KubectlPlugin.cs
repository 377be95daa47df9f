using System.CommandLine;
using Primacy.Programs;

namespace Primacy.Cli;

/// <summary>
/// Under the name kubectl-primacy, commands find the chart's Service and read it through the proxy of the API server.
/// kubectl makes the requests, so that every kubeconfig works as it does there.
/// </summary>
internal sealed class KubectlPlugin(ParseResult arguments) : HttpMessageHandler
{
    const string Selector = "app.kubernetes.io/name=primacy,!primacy/service";

    const string ProxyPaths =
        "jsonpath={range .items[*]}/api/v1/namespaces/{.metadata.namespace}/services/{.metadata.name}:http/proxy {end}";

    static readonly Option<string?> Namespace = new("--namespace", "-n")
    {
        Description = "Use the Primacy in this namespace. Default: search all.",
        HelpName = "NAME",
    };

    static readonly Option<string?>[] Options =
    [
        Namespace,
        new("--context") { Description = "Use this context of the kubeconfig.", HelpName = "NAME" },
        new("--kubeconfig") { Description = "Use this kubeconfig file.", HelpName = "FILE" },
    ];

    /// <summary>Checks the name under which the program was started. .NET only has that of a link's target.</summary>
    public static bool IsStartedAsPlugin()
    {
        const string Arguments = "/proc/self/cmdline";
        var program = File.Exists(Arguments) ? File.ReadAllText(Arguments).Split('\0')[0] : Environment.ProcessPath;
        return Path.GetFileNameWithoutExtension(program) == "kubectl-primacy";
    }

    /// <summary>Adds the options of kubectl to all commands that query a service.</summary>
    public static void AddOptions(Command command)
    {
        if (command.Options.Contains(SharedOptions.Url))
            Array.ForEach(Options, command.Options.Add);
        foreach (var subcommand in command.Subcommands)
            AddOptions(subcommand);
    }

    public static bool Handles(ParseResult arguments) =>
        arguments.CommandResult.Command.Options.Contains(Namespace)
        && arguments.GetResult(SharedOptions.Url) is not { Implicit: false };

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        if (request.Method != HttpMethod.Get)
            throw new IOException(
                "changes need a token, which the API server does not pass on: use 'kubectl port-forward' and --url"
            );
        var everywhere = $"--all-namespaces={arguments.GetValue(Namespace) is null}";
        var found = await GetAsync(
            ["services", everywhere, "--selector", Selector, "--output", ProxyPaths],
            cancellationToken
        );
        var services = found.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (services is not [var proxy])
            throw new IOException(
                $"expected one Service with the labels {Selector}, found {services.Length}: set --namespace or --url"
            );
        // The API server decodes the path once, and keys of incidents contain escaped slashes.
        var path = request.RequestUri!.AbsolutePath.Replace("%2F", "%252F", StringComparison.Ordinal);
        return new()
        {
            Content = new StringContent(
                await GetAsync(["--raw", proxy + path + request.RequestUri.Query], cancellationToken)
            ),
        };
    }

    async Task<string> GetAsync(string[] words, CancellationToken cancellation)
    {
        var options = Options
            .Where(one => arguments.GetValue(one) is { })
            .Select(one => $"{one.Name}={arguments.GetValue(one)}");
        try
        {
            var call = new ProgramCall("kubectl", ["get", .. words, .. options]) { Input = [] };
            var result = await call.RunAsync(cancellation);
            return result.IsSuccess
                ? result.Output
                : throw new IOException($"kubectl: {ConsoleOutput.Sanitize(result.Errors.Trim())}");
        }
        catch (ProgramStartException fault)
        {
            throw new IOException("cannot start kubectl: check PATH", fault);
        }
    }
}
