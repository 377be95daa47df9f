using System.Text.Json;
using System.Text.Json.Serialization;

namespace Primacy.Kubernetes.Api;

/// <summary>
/// An object of any kind in the JSON of the Kubernetes API, limited to the properties that discovery reads. See
/// https://kubernetes.io/docs/reference/kubernetes-api/.
/// </summary>
internal sealed record RawObject
{
    public RawMetadata? Metadata { get; init; }

    public SpecPart? Spec { get; init; }

    public StatusPart? Status { get; init; }

    public List<Subset>? Subsets { get; init; }

    /// <summary>Set for an EndpointSlice.</summary>
    public List<Endpoint>? Endpoints { get; init; }

    /// <summary>Set for a Secret.</summary>
    public Dictionary<string, JsonElement>? Data { get; init; }

    internal sealed record SpecPart
    {
        public int? Replicas { get; init; }

        public OrdinalPart? Ordinals { get; init; }

        public string? ServiceName { get; init; }

        public TemplatePart? Template { get; init; }

        /// <summary>A map of labels in a Service; other kinds use other formats.</summary>
        public JsonElement Selector { get; init; }

        public string? Hostname { get; init; }

        public string? Subdomain { get; init; }

        public List<Container>? Containers { get; init; }

        public List<Volume>? Volumes { get; init; }

        public string? HolderIdentity { get; init; }

        public string? RenewTime { get; init; }

        /// <summary>Set for a Cluster of CloudNativePG.</summary>
        public ReplicaPart? Replica { get; init; }
    }

    internal sealed record StatusPart
    {
        [JsonPropertyName("podIP")]
        public string? PodIp { get; init; }

        public string? Phase { get; init; }

        public List<Condition>? Conditions { get; init; }

        public string? CurrentPrimary { get; init; }

        public string? TargetPrimary { get; init; }
    }

    internal sealed record ReplicaPart(bool? Enabled, string? Primary, string? Self);

    internal sealed record OrdinalPart(int? Start);

    internal sealed record TemplatePart(SpecPart? Spec);

    internal sealed record Container(List<Port>? Ports, List<Variable>? Env);

    internal sealed record Variable(string? Name, string? Value, VariableSource? ValueFrom);

    internal sealed record VariableSource(Reference? SecretKeyRef);

    internal sealed record Volume(string? Name, SecretVolume? Secret);

    internal sealed record SecretVolume(string? SecretName);

    internal sealed record Condition(string? Type, string? Status);

    internal sealed record Port(string? Name, int? ContainerPort);

    internal sealed record Subset(List<Address>? Addresses);

    internal sealed record Endpoint(List<string?>? Addresses, EndpointConditions? Conditions, Reference? TargetRef);

    internal sealed record EndpointConditions(bool? Ready);

    internal sealed record Address(string? Ip, Reference? TargetRef);

    internal sealed record Reference(string? Kind, string? Name);
}

/// <summary>The metadata of an object or a list in the JSON of the Kubernetes API.</summary>
internal sealed record RawMetadata
{
    public string? Name { get; init; }

    public string? Namespace { get; init; }

    public string? ResourceVersion { get; init; }

    /// <summary>The token for the next page of a list.</summary>
    public string? Continue { get; init; }

    public DateTimeOffset? CreationTimestamp { get; init; }

    public string? DeletionTimestamp { get; init; }

    public Dictionary<string, string>? Labels { get; init; }

    public Dictionary<string, string>? Annotations { get; init; }

    public List<OwnerReference>? OwnerReferences { get; init; }

    internal sealed record OwnerReference(string? Kind, string? Name, bool? Controller);
}

/// <summary>The error at the end of a watch stream.</summary>
/// <param name="Code">The equivalent HTTP status.</param>
internal sealed record RawWatchError(int? Code, string? Message);

/// <summary>One line of a watch stream. The type determines the content of the object.</summary>
internal sealed record RawWatchEvent(string? Type, JsonElement Object);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(RawObjectList))]
[JsonSerializable(typeof(RawWatchEvent))]
[JsonSerializable(typeof(RawWatchError))]
[JsonSerializable(typeof(RawObject))]
internal sealed partial class KubernetesJson : JsonSerializerContext;

internal sealed record RawObjectList(RawMetadata? Metadata, List<RawObject>? Items);
