using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Schema;
using System.Text.Json.Serialization.Metadata;

namespace Primacy.Web.Api;

/// <summary>
/// Writes the OpenAPI 3.1 description of the API from the served operations and the serialized types. See
/// https://spec.openapis.org/oas/v3.1.1.html.
/// </summary>
internal static class OpenApiDocument
{
    const string Json = "application/json";

    public static byte[] Write(IReadOnlyList<ApiOperation> operations)
    {
        var shapes = new OpenApiSchemas();
        var paths = new JsonObject();
        foreach (var group in operations.GroupBy(operation => operation.Path))
        {
            var path = new JsonObject();
            foreach (var operation in group)
                path[operation.Method.ToLowerInvariant()] = Describe(operation, shapes);
            paths[group.Key] = path;
        }
        var document = new JsonObject
        {
            ["openapi"] = "3.1.1",
            ["info"] = new JsonObject
            {
                ["title"] = "Primacy",
                ["description"] = "State, incidents and repairs of PostgreSQL clusters.",
                ["version"] = ProgramVersion.Number,
            },
            ["security"] = new JsonArray(new JsonObject()),
            ["paths"] = paths,
            ["components"] = new JsonObject
            {
                ["schemas"] = shapes.All(),
                ["securitySchemes"] = new JsonObject
                {
                    ["token"] = new JsonObject { ["type"] = "http", ["scheme"] = "bearer" },
                    ["basic"] = new JsonObject { ["type"] = "http", ["scheme"] = "basic" },
                },
            },
        };
        return JsonSerializer.SerializeToUtf8Bytes(document, ApiJson.Readable.JsonObject);
    }

    static JsonObject Describe(ApiOperation operation, OpenApiSchemas shapes)
    {
        var described = new JsonObject { ["operationId"] = operation.Id, ["summary"] = operation.Summary };
        if (operation.Access is not null)
        {
            described["security"] = new JsonArray(
                new JsonObject { ["token"] = new JsonArray() },
                new JsonObject { ["basic"] = new JsonArray() }
            );
        }
        if (operation.Parameters.Count > 0)
            described["parameters"] = new JsonArray([.. operation.Parameters.Select(Describe)]);
        if (operation.Body is { } body)
        {
            described["requestBody"] = new JsonObject
            {
                ["required"] = true,
                ["content"] = Content(Json, shapes.ReferenceTo(body)),
            };
        }
        var answers = new JsonObject
        {
            ["200"] = new JsonObject
            {
                ["description"] = "Done.",
                ["content"] = operation.Response is { } answer
                    ? Content(Json, shapes.ReferenceTo(answer))
                    : Content(operation.ContentType, new JsonObject { ["type"] = "string" }),
            },
        };
        foreach (var status in operation.ErrorStatuses.Order())
        {
            answers[status.ToString(CultureInfo.InvariantCulture)] = new JsonObject
            {
                ["description"] = Microsoft.AspNetCore.WebUtilities.ReasonPhrases.GetReasonPhrase(status),
                ["content"] = Content(ErrorReport.ContentType, shapes.ReferenceTo(ApiJson.Compact.ErrorReport)),
            };
        }
        described["responses"] = answers;
        return described;
    }

    static JsonNode Describe(ApiParameter parameter) =>
        new JsonObject
        {
            ["name"] = parameter.Name,
            ["in"] = parameter.Location,
            ["required"] = parameter.Location == "path",
            ["description"] = parameter.Description,
            ["schema"] = new JsonObject { ["type"] = parameter.Type },
        };

    static JsonObject Content(string type, JsonNode shape) => new() { [type] = new JsonObject { ["schema"] = shape } };
}

/// <summary>Schemas of request and response bodies, each described once under its name.</summary>
internal sealed class OpenApiSchemas
{
    const string Here = "#/components/schemas/";

    readonly SortedDictionary<string, JsonNode> _named = new(StringComparer.Ordinal);

    /// <summary>Returns a reference to a type's schema; for a list, an array of such references.</summary>
    public JsonNode ReferenceTo(JsonTypeInfo type)
    {
        if (type.Kind is JsonTypeInfoKind.Enumerable && type.ElementType is { } element)
            return new JsonObject { ["type"] = "array", ["items"] = ReferenceTo(type.Options.GetTypeInfo(element)) };
        var name = NameOf(type.Type);
        if (_named.TryAdd(name, true))
            _named[name] = Describe(type, name);
        return new JsonObject { ["$ref"] = Here + name };
    }

    public JsonObject All()
    {
        var all = new JsonObject();
        foreach (var (name, shape) in _named)
            all[name] = shape.DeepClone();
        return all;
    }

    JsonNode Describe(JsonTypeInfo type, string name)
    {
        var options = new JsonSchemaExporterOptions
        {
            TreatNullObliviousAsNonNullable = true,
            TransformSchemaNode = (context, shape) =>
                context.Path.Length > 0 && IsOurs(context.TypeInfo) ? Pointer(context.TypeInfo, shape) : shape,
        };
        var described = JsonSchemaExporter.GetJsonSchemaAsNode(type, options);
        Rebase(described, name);
        return described;
    }

    static bool IsOurs(JsonTypeInfo type) =>
        type.Kind is JsonTypeInfoKind.Object
        && type.Type.Namespace?.StartsWith("Primacy.", StringComparison.Ordinal) is true;

    /// <summary>Describes nested types of the API under their own names.</summary>
    JsonNode Pointer(JsonTypeInfo type, JsonNode shape)
    {
        var pointer = ReferenceTo(type);
        var isNullable = (shape as JsonObject)?["type"] is JsonArray types && types.Any(one => (string?)one == "null");
        return isNullable
            ? new JsonObject { ["anyOf"] = new JsonArray(pointer, new JsonObject { ["type"] = "null" }) }
            : pointer;
    }

    /// <summary>
    /// Corrects references of recursive types: they start at the type's own schema, which is one of several here.
    /// </summary>
    static void Rebase(JsonNode? node, string name)
    {
        switch (node)
        {
            case JsonObject all:
                if (
                    (string?)(all["$ref"] as JsonValue) is { } pointer
                    && !pointer.StartsWith(Here, StringComparison.Ordinal)
                )
                    all["$ref"] = $"{Here}{name}{pointer[1..]}";
                foreach (var (_, below) in all.ToArray())
                    Rebase(below, name);
                break;
            case JsonArray items:
                foreach (var item in items)
                    Rebase(item, name);
                break;
        }
    }

    /// <summary>Schema names are part of the published API: a renamed type keeps its released name here.</summary>
    static string NameOf(Type type) =>
        type.Name switch
        {
            nameof(IncidentTimelineReport) => "Story",
            nameof(TimelineEntryReport) => "Moment",
            nameof(TimelineHistoryReport) => "Lineage",
            nameof(ManagerViewReport) => "Claim",
            nameof(DivergedMemberReport) => "Stray",
            nameof(Saving.Copies.RowComparisonReport) => "DataDivergence",
            nameof(PlanApprovalBody) => "PlanOrder",
            var name when name.EndsWith("Body", StringComparison.Ordinal) => $"{name[..^"Body".Length]}Order",
            var name when name.EndsWith("Report", StringComparison.Ordinal) => name[..^"Report".Length],
            var name => name,
        };
}
