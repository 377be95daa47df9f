using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Primacy.Kubernetes.Api;

/// <summary>
/// The objects of single requests, limited to the properties in use. See
/// https://kubernetes.io/docs/reference/kubernetes-api/.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    GenerationMode = JsonSourceGenerationMode.Metadata,
    RespectNullableAnnotations = true,
    Converters = [typeof(MicroTimeConverter)]
)]
[JsonSerializable(typeof(PodResourceList))]
[JsonSerializable(typeof(LeaseResource))]
internal sealed partial class Resources : JsonSerializerContext;

internal sealed record ResourceMetadata
{
    public required string Name { get; init; }

    public required string Namespace { get; init; }

    public string? Uid { get; init; }

    public string? ResourceVersion { get; init; }

    public DateTime? DeletionTimestamp { get; init; }

    public Dictionary<string, string>? Labels { get; init; }

    public Dictionary<string, string>? Annotations { get; init; }

    /// <summary>Written back as it was read.</summary>
    public JsonElement? OwnerReferences { get; init; }
}

internal sealed record PodResourceList
{
    public required PodResource[] Items { get; init; }
}

internal sealed record PodResource(ResourceMetadata Metadata, PodResource.SpecPart Spec, PodResource.StatusPart? Status)
{
    internal sealed record SpecPart(int? TerminationGracePeriodSeconds);

    internal sealed record StatusPart(string? PodIP, Address[]? PodIPs, Condition[]? Conditions);

    internal sealed record Condition(string? Type, string? Status, DateTimeOffset? LastTransitionTime);

    internal sealed record Address(string Ip);
}

internal sealed record LeaseResource
{
    public required string ApiVersion { get; init; }

    public required string Kind { get; init; }

    public required ResourceMetadata Metadata { get; init; }

    public LeaseSpec? Spec { get; init; }
}

internal sealed record LeaseSpec
{
    public string? HolderIdentity { get; init; }

    public int? LeaseDurationSeconds { get; init; }

    public DateTime? AcquireTime { get; init; }

    public DateTime? RenewTime { get; init; }

    public int? LeaseTransitions { get; init; }
}

/// <summary>The API server requires exactly six decimal places in the times of a Lease.</summary>
internal sealed class MicroTimeConverter : JsonConverter<DateTime>
{
    public override DateTime Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.GetDateTimeOffset().UtcDateTime;

    public override void Write(Utf8JsonWriter writer, DateTime value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture));
}
