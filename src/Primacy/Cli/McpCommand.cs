using System.CommandLine;

namespace Primacy.Cli;

/// <summary><c>primacy mcp</c> lets an assistant read the API of a running service.</summary>
internal static class McpCommand
{
    const string Examples = """
        primacy mcp --url https://watcher:9432 --token-file ~/.primacy-token
            Enter this as the command of an MCP server in the assistant, which starts it.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("mcp", "Serve read-only tools to an assistant (Model Context Protocol).", Examples)
        {
            Options = { ServiceConnection.Options },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var server = new McpServer(path => GetAsync(call, path));
        using var input = new StreamReader(Console.OpenStandardInput());
        // A read of the console cannot be cancelled.
        while (await input.ReadLineAsync(call.Cancellation).AsTask().WaitAsync(call.Cancellation) is { } line)
        {
            if (line.Length > 0 && await server.RespondAsync(line) is { } response)
                await call.Output.WriteLineAsync(response.ToJsonString());
        }
        return ExitCodes.Success;
    }

    static async Task<McpResult> GetAsync(CommandCall call, string path)
    {
        using var error = new StringWriter();
        try
        {
            var request = ServiceRequest.Get(path) with { Errors = error };
            var body = await call.Api.RequestTextAsync(request);
            return new(body ?? error.ToString(), IsError: body is null);
        }
        catch (IOException fault)
        {
            return new(fault.Message, IsError: true);
        }
    }
}
