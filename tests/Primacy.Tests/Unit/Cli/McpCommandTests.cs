using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;
using Primacy.Cli;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Cli;

public sealed class McpCommandTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task OfficialClient_ListsAndCallsTools()
    {
        await using var server = await WebServer.Start();
        server.Feed.Publish(Snapshots.Split());
        var transport = new StdioClientTransport(
            new()
            {
                Command = TestedProgram.Path,
                Arguments = ["mcp", "--url", $"{server.Client.BaseAddress}"],
                ShutdownTimeout = TimeSpan.FromMilliseconds(100),
            }
        );
        await using var client = await McpClient.CreateAsync(transport, cancellationToken: Cancellation);

        var tools = await client.ListToolsAsync(cancellationToken: Cancellation);

        Assert.Contains(tools, tool => tool.Name == "listFailovers");
        Assert.All(tools, tool => Assert.Matches("^(get|list|explain|report)", tool.Name));
        await CallAsync("getCluster", new() { ["name"] = "orders" }, false, "\"multiple-primaries\"");
        await CallAsync("listIncidents", new() { ["all"] = true, ["limit"] = 5 }, false, "[");
        await CallAsync("listIncidents", new() { ["state"] = "a&b" }, true, "got 'a&b'");
        await CallAsync("getCluster", new() { ["name"] = "../audit" }, true, "There is no cluster");
        await CallAsync("getCluster", new() { ["name"] = ".." }, true, "requires the argument 'name'");
        await CallAsync("getCluster", new() { ["nam"] = "orders" }, true, "has no argument 'nam'");

        async Task CallAsync(string tool, Dictionary<string, object?> arguments, bool isError, string text)
        {
            var result = await client.CallToolAsync(tool, arguments, cancellationToken: Cancellation);
            Assert.Contains(
                text,
                Assert.IsType<TextContentBlock>(Assert.Single(result.Content)).Text,
                StringComparison.Ordinal
            );
            Assert.Equal(isError, result.IsError);
        }
    }

    [Theory]
    [InlineData("2025-03-26", "2024-11-05")]
    [InlineData("2025-06-18", "2025-06-18")]
    [InlineData("2027-01-01", "2025-11-25")]
    public async Task Initialize_OffersNoNewerVersionThanTheClients(string requested, string offered)
    {
        var message = $$"""{"id":1,"method":"initialize","params":{"protocolVersion":"{{requested}}"} }""";

        var response = await new McpServer(path => throw new InvalidOperationException(path)).RespondAsync(message);

        Assert.Equal(offered, (string?)response!["result"]!["protocolVersion"]);
    }

    [Theory]
    [InlineData("server/discover", "2026-07-28")]
    [InlineData("tools/list", "getCluster")]
    public async Task Request_WithoutHandshake_HasCompleteCacheableResult(string method, string text)
    {
        const string Meta = """{"_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28"}}""";
        var server = new McpServer(path => throw new InvalidOperationException(path));

        var result = (await server.RespondAsync($$"""{"id":1,"method":"{{method}}","params":{{Meta}} }"""))!["result"]!;

        Assert.Equal(("complete", "public"), ((string?)result["resultType"], (string?)result["cacheScope"]));
        Assert.True((int)result["ttlMs"]! > 0);
        Assert.Contains(text, result.ToJsonString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"id":1,"params":{"_meta":{"io.modelcontextprotocol/protocolVersion":"2099-01-01"}}}""", -32022)]
    [InlineData("{", -32700)]
    [InlineData("""{"id":1,"id":2}""", -32700)]
    [InlineData("[]", -32600)]
    [InlineData("""{"id":1,"method":7}""", -32601)]
    [InlineData("""{"id":1,"method":"tools/call","params":{"name":"reload"}}""", -32602)]
    public async Task InvalidMessage_IsAnsweredWithAnError(string message, int code)
    {
        var response = await new McpServer(path => throw new InvalidOperationException(path)).RespondAsync(message);

        Assert.Equal(code, (int)response!["error"]!["code"]!);
    }
}
