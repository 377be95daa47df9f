using System.CommandLine;

namespace Primacy.Cli;

/// <summary><c>primacy mcp</c> lets an assistant read the API of a running service.</summary>
internal static class McpCommand
{
    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy mcp --url https://watcher:9432 --token-file ~/.primacy-token
            Enter this as the command of an MCP server in the assistant, which starts it.
        """
    );

    public static Command Create()
    {
        var command = new CliCommand("mcp", "Serve read-only tools to an assistant (Model Context Protocol).", Examples)
        {
            ServiceConnection.Options,
        };
        command.SetAction(RunAsync);
        return command;
    }

    static async Task<int> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        var server = new McpServer(path => GetAsync(arguments, path, cancellation));
        using var input = new StreamReader(Console.OpenStandardInput());
        // A read of the console cannot be cancelled.
        while (await input.ReadLineAsync(cancellation).AsTask().WaitAsync(cancellation) is { } line)
        {
            if (line.Length > 0 && await server.RespondAsync(line) is { } response)
                await arguments.InvocationConfiguration.Output.WriteLineAsync(response.ToJsonString());
        }
        return ExitCodes.Success;
    }

    static async Task<McpResult> GetAsync(ParseResult arguments, string path, CancellationToken cancellation)
    {
        using var error = new StringWriter();
        try
        {
            var request = ServiceRequest.Get(path) with { Errors = error };
            var body = await ServiceClient.RequestTextAsync(arguments, request, cancellation);
            return new(body ?? error.ToString(), IsError: body is null);
        }
        catch (IOException fault)
        {
            return new(fault.Message, IsError: true);
        }
    }
}
