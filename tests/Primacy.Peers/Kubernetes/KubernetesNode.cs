using System.Diagnostics;
using CliWrap;
using CliWrap.Buffered;

namespace Primacy.Peers.Kubernetes;

/// <summary>The real Kubernetes node of <c>eng/node</c>. It ends with this process, even if that is killed.</summary>
internal sealed class KubernetesNode : IAsyncDisposable
{
    readonly Process _server;

    KubernetesNode(string repository)
    {
        Repository = repository;
        _server = Process.Start(
            new ProcessStartInfo(ScriptIn(repository), "serve")
            {
                Environment = { ["NODE_DIR"] = Directory },
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
    }

    public string Repository { get; }

    public string Directory { get; } = System.IO.Directory.CreateTempSubdirectory("primacy-node-").FullName;

    /// <summary>Returns why no node can run on this machine, in one line; null if one can.</summary>
    public static async Task<string?> FindObstacleAsync(string repository) =>
        await Cli.Wrap(ScriptIn(repository))
            .WithArguments("check")
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync()
            is { IsSuccess: false } result
            ? result.StandardError.Trim()
            : null;

    public static async Task<KubernetesNode> StartAsync(string repository)
    {
        var node = new KubernetesNode(repository);
        var errors = node._server.StandardError.ReadToEndAsync();
        if (await node._server.StandardOutput.ReadLineAsync() is null)
            throw new InvalidOperationException($"The node did not start: {await errors}");
        return node;
    }

    /// <summary>Returns where a file of the node's /var/log is on this machine.</summary>
    public string LogPath(string name) => Path.Combine(Directory, "state/var/log", name);

    /// <summary>Returns the complete lines of the logs of the pods that match NAMESPACE_NAME_UID.</summary>
    public IEnumerable<string> ReadLogs(string pods) =>
        from pod in System.IO.Directory.GetDirectories(LogPath("pods"), pods)
        from file in System.IO.Directory.GetFiles(pod, "*.log", SearchOption.AllDirectories)
        where File.Exists(file)
        from line in File.ReadAllText(file).Split('\n')[..^1]
        select line;

    /// <summary>Runs a command on the node, in the repository, and returns its output.</summary>
    public async Task<string> RunAsync(params string[] command)
    {
        var result = await TryRunAsync(command);
        return result.IsSuccess
            ? result.StandardOutput.Trim()
            : throw new InvalidOperationException(
                $"'{string.Join(' ', command)}' failed: {result.StandardOutput}{result.StandardError}"
            );
    }

    public Task<BufferedCommandResult> TryRunAsync(params string[] command) =>
        Cli.Wrap(ScriptIn(Repository))
            .WithArguments(["run", .. command])
            .WithWorkingDirectory(Repository)
            .WithEnvironmentVariables(variables => variables.Set("NODE_DIR", Directory))
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync();

    public async ValueTask DisposeAsync()
    {
        _server.StandardInput.Close();
        await _server.WaitForExitAsync();
        _server.Dispose();
        System.IO.Directory.Delete(Directory, recursive: true);
    }

    static string ScriptIn(string repository) => Path.Combine(repository, "eng/node/node");
}
