using System.CommandLine;
using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Cli;
using Primacy.Configuration;
using Primacy.Tests.Configuration;
using Primacy.Tests.Tidy;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>The state of every release opens, and the commands and routes of the last one exist.</summary>
public sealed partial class UpgradeTests
{
    /// <summary>
    /// Values that may differ: the state directory was saved a moment after the responses, when the repair had been
    /// interrupted, and the texts of a timeline are generated for each request.
    /// </summary>
    static readonly string[] NewerValues =
    [
        " lastSeen",
        " seconds",
        "/report until",
        "/repair state",
        "/repair endedAt",
        "/repair outcome",
        "/repair remains",
        " text",
        " details",
    ];

    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public async Task Journal_OfEarlierRelease_ServesSameData(string release)
    {
        var sample = new ReleaseSample(release);
        using var state = new TemporaryDirectory();
        sample.ExtractState(state);
        var time = new FakeTimeProvider(
            ReleaseSample.Read(sample["api-incidents.json"])[0].GetProperty("lastSeen").GetDateTimeOffset()
        );
        await using var server = await WebServer.StartFrom(state["primacy.db"], time);
        server.Deliveries = server.Journal.Deliveries.Records(null, limit: 100);
        // Silences match the labels of the cluster.
        server.Watched.AddRange(LoadConfiguration(sample).Clusters);
        server.Acts.Load();
        server.Access = WebServer.Tokens;

        var differences = new List<string>();
        foreach (var (path, released) in sample.Responses)
        {
            var (_, current) = await server.AsAnna(HttpMethod.Get, path);
            Compare(released, current, path, differences);
        }

        Repository.AssertNone(differences);
    }

    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public void Configuration_OfEarlierRelease_IsValid(string release)
    {
        var options = LoadConfiguration(new(release));

        Assert.NotEmpty(options.Clusters);
        Assert.NotEmpty(options.Notifications.Receivers);
        Assert.NotEmpty(options.Access.Tokens);
    }

    [Fact]
    public void CommandLine_OfLastRelease_IsAcceptedOrNamesTheReplacement()
    {
        var missing = new List<string>();
        foreach (var help in Directory.GetFiles(ReleaseSample.Baseline["help"]).Select(File.ReadAllText))
        {
            // "primacy incidents show <INCIDENT> [options]"
            var words = Usage().Match(help).Groups[1].Value.Split(' ', StringSplitOptions.RemoveEmptyEntries);
            Command? command = Cli.CliRun.RootFor(words);
            foreach (var word in words)
                command = command?.Subcommands.FirstOrDefault(one => one.Name == word);
            if (command is null)
                missing.Add($"primacy {string.Join(' ', words)}");
            else
                missing.AddRange(
                    OptionLine()
                        .Matches(help)
                        .SelectMany(line => OptionName().Matches(line.Value).Select(name => name.Value))
                        .Where(name => !Options(command).Any(one => one.Name == name || one.Aliases.Contains(name)))
                        .Where(name =>
                            RemovedOptions.FindError(Cli.CliRun.RootFor(words).Parse([.. words, name])) is null
                        )
                        .Select(name => $"primacy {string.Join(' ', words)} {name}")
                );
        }

        Repository.AssertNone(missing);
    }

    [Fact]
    public async Task Api_OfLastRelease_HasSameRoutesAndFields()
    {
        var released = ReleaseSample.Read(ReleaseSample.Baseline["openapi.txt"]);
        await using var server = await WebServer.Start();
        var (_, text, _) = await server.Send(HttpMethod.Get, "/openapi.json", null);

        var current = Fields(JsonElement.Parse(text)).ToHashSet();

        Repository.AssertNone(Fields(released).Where(field => !current.Contains(field)));
    }

    static WatchOptions LoadConfiguration(ReleaseSample sample)
    {
        var settings = new CommandLineSettings { ConfigFile = sample["config/primacy.yaml"] };
        var loaded = new ConfigurationSource(settings, TestEnvironment.Nothing).Load();
        return Assert.IsType<LoadedConfiguration.Valid>(loaded).Options;
    }

    /// <summary>Returns the options of a command, including those that it inherits.</summary>
    static IEnumerable<Option> Options(Command command) =>
        command.Options.Concat(command.Parents.OfType<Command>().SelectMany(Options).Where(option => option.Recursive));

    /// <summary>Lists everything that the released response contains and the current one does not.</summary>
    static void Compare(JsonElement released, JsonElement current, string path, List<string> differences)
    {
        if (NewerValues.Any(end => path.EndsWith(end, StringComparison.Ordinal)))
            return;
        if (released.ValueKind is JsonValueKind.Object && current.ValueKind is JsonValueKind.Object)
        {
            foreach (var property in released.EnumerateObject())
            {
                if (current.TryGetProperty(property.Name, out var value))
                    Compare(property.Value, value, $"{path} {property.Name}", differences);
                else
                    differences.Add($"{path} {property.Name} is missing");
            }
        }
        else if (released.ValueKind is JsonValueKind.Array && current.ValueKind is JsonValueKind.Array)
        {
            foreach (var (index, item) in released.EnumerateArray().Index())
            {
                if (Find(current, item, index) is { } counterpart)
                    Compare(item, counterpart, $"{path} {index}", differences);
                else if (!IsRecommendation(item))
                    differences.Add($"{path} is missing {item}");
            }
        }
        else if (!JsonElement.DeepEquals(released, current))
            differences.Add($"{path}: {released} became {current}");
    }

    /// <summary>
    /// True for an entry of a timeline that recommends a primary. The first release did so before the evidence was
    /// complete.
    /// </summary>
    static bool IsRecommendation(JsonElement item) =>
        item.ValueKind is JsonValueKind.Object
        && item.TryGetProperty("text", out var text)
        && text.GetString()!.StartsWith("Keep ", StringComparison.Ordinal);

    /// <summary>Returns the item with the same identity; without one, that at the same position.</summary>
    static JsonElement? Find(JsonElement current, JsonElement item, int index)
    {
        string[] identity =
            item.ValueKind is not JsonValueKind.Object ? []
            : item.TryGetProperty("id", out _) ? ["id"]
            : item.TryGetProperty("key", out _) ? ["key"]
            : item.TryGetProperty("mark", out _) ? ["at", "kind", "mark"]
            : item.TryGetProperty("name", out _) && item.TryGetProperty("text", out _) ? ["name"]
            : [];
        return current
            .EnumerateArray()
            .Index()
            .Where(one =>
                identity.Length == 0
                    ? one.Index == index
                    : identity.All(name => JsonElement.DeepEquals(one.Item.GetProperty(name), item.GetProperty(name)))
            )
            .Select(one => (JsonElement?)one.Item)
            .FirstOrDefault();
    }

    /// <summary>
    /// Returns each operation with its parameters and the fields of its bodies. The names of the schemas may change.
    /// </summary>
    static IEnumerable<string> Fields(JsonElement document) =>
        from path in document.GetProperty("paths").EnumerateObject()
        from operation in path.Value.EnumerateObject()
        from field in Fields(document, operation.Value, [])
        select $"{operation.Name} {path.Name} {field}";

    static IEnumerable<string> Fields(JsonElement document, JsonElement element, string[] references)
    {
        if (element.ValueKind is JsonValueKind.Array)
            return element.EnumerateArray().SelectMany(item => Fields(document, item, references));
        if (element.ValueKind is not JsonValueKind.Object)
            return [];
        if (element.TryGetProperty("$ref", out var reference))
        {
            var name = reference.GetString()!.Split('/')[^1];
            var schema = document.GetProperty("components").GetProperty("schemas").GetProperty(name);
            return references.Contains(name) ? [] : Fields(document, schema, [.. references, name]);
        }
        if (element.TryGetProperty("in", out var location) && element.TryGetProperty("name", out var parameter))
            return [$"{location} {parameter}"];
        return element
            .EnumerateObject()
            .SelectMany(one =>
                one.Name == "properties"
                    ? one
                        .Value.EnumerateObject()
                        .SelectMany(field =>
                            Fields(document, field.Value, references)
                                .Select(f => $"{field.Name}.{f}")
                                .Prepend(field.Name)
                        )
                    : Fields(document, one.Value, references)
            );
    }

    [GeneratedRegex(@"^Usage:\n  primacy((?: [a-z][a-z-]*)*)", RegexOptions.Multiline)]
    private static partial Regex Usage();

    [GeneratedRegex(@"^  (?:-\w, )?--[\w.-]+(?:, --[\w.-]+)*", RegexOptions.Multiline)]
    private static partial Regex OptionLine();

    [GeneratedRegex(@"(?<![\w-])--?[\w.-]+")]
    private static partial Regex OptionName();
}
