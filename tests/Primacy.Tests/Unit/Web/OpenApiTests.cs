using System.Text.Json;
using Primacy.Web.Api;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Tests the OpenAPI document.</summary>
public sealed class OpenApiTests
{
    [Fact]
    public async Task Document_MatchesGoldenFileAndReferencesResolve()
    {
        await using var server = await WebServer.Start();
        var (_, text, answer) = await server.Send(HttpMethod.Get, "/openapi.json", null);

        Assert.Equal("application/json", answer.Content.Headers.ContentType?.MediaType);
        using var document = JsonDocument.Parse(text);
        foreach (var pointer in References(document.RootElement).Distinct())
            Assert.True(Resolves(document.RootElement, pointer), $"{pointer} does not resolve");
        var version = document.RootElement.GetProperty("info").GetProperty("version").GetString();
        Golden.Verify("openapi", text.Replace($"\"{version}\"", "\"VERSION\"", StringComparison.Ordinal) + "\n");
    }

    [Fact]
    public void Operations_HaveUniqueIdsAndDescribePathParameters()
    {
        Assert.Distinct(ApiEndpoints.Operations.Select(operation => operation.Id));
        Assert.All(
            ApiEndpoints.Operations,
            operation =>
                Assert.Equal(
                    operation.Path.Split('/').Where(part => part.StartsWith('{')).Select(part => part.Trim('{', '}')),
                    operation.Parameters.Where(one => one.Location == "path").Select(one => one.Name)
                )
        );
    }

    static IEnumerable<string> References(JsonElement element) =>
        element.ValueKind switch
        {
            JsonValueKind.Object => element
                .EnumerateObject()
                .SelectMany(one =>
                    one is { Name: "$ref", Value.ValueKind: JsonValueKind.String }
                        ? [one.Value.GetString()!]
                        : References(one.Value)
                ),
            JsonValueKind.Array => element.EnumerateArray().SelectMany(References),
            _ => [],
        };

    static bool Resolves(JsonElement root, string pointer)
    {
        foreach (var part in pointer.Split('/').Skip(1))
        {
            if (root.ValueKind is not JsonValueKind.Object || !root.TryGetProperty(part, out root))
                return false;
        }
        return pointer.StartsWith('#');
    }
}
