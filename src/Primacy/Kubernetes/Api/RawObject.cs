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
    public JsonElement Data { get; init; }

    /// <param name="Selector">A map of labels in a Service; other kinds use other formats.</param>
    /// <param name="Replica">Set for a Cluster of CloudNativePG.</param>
    internal sealed record SpecPart(
        int? Replicas,
        int? Instances,
        OrdinalPart? Ordinals,
        string? ServiceName,
        TemplatePart? Template,
        JsonElement Selector,
        List<Port>? Ports,
        string? Hostname,
        string? Subdomain,
        List<Container>? Containers,
        List<Volume>? Volumes,
        string? HolderIdentity,
        string? RenewTime,
        ReplicaPart? Replica
    );

    internal sealed record StatusPart(
        [property: JsonPropertyName("podIP")] string? PodIp,
        string? Phase,
        List<Condition>? Conditions,
        string? CurrentPrimary,
        string? TargetPrimary
    );

    internal sealed record ReplicaPart(bool? Enabled, string? Primary, string? Self);

    internal sealed record OrdinalPart(int? Start);

    internal sealed record TemplatePart(SpecPart? Spec);

    internal sealed record Container(
        string? Name,
        List<Port>? Ports,
        List<string?>? Command,
        List<string?>? Args,
        List<Variable>? Env,
        Probe? LivenessProbe,
        Probe? ReadinessProbe
    );

    internal sealed record Probe(ProbeCommand? Exec, int? PeriodSeconds, int? FailureThreshold);

    internal sealed record ProbeCommand(List<string?>? Command);

    internal sealed record Variable(string? Name, string? Value, VariableSource? ValueFrom);

    internal sealed record VariableSource(Reference? SecretKeyRef);

    internal sealed record Volume(string? Name, SecretVolume? Secret);

    internal sealed record SecretVolume(string? SecretName);

    internal sealed record Condition(string? Type, string? Status, string? Reason, DateTimeOffset? LastTransitionTime);

    /// <param name="Number">The port of a Service.</param>
    internal sealed record Port(string? Name, int? ContainerPort, [property: JsonPropertyName("port")] int? Number);

    internal sealed record Subset(List<Address>? Addresses);

    internal sealed record Endpoint(List<string?>? Addresses, EndpointConditions? Conditions, Reference? TargetRef);

    internal sealed record EndpointConditions(bool? Ready);

    internal sealed record Address(string? Ip, Reference? TargetRef);

    internal sealed record Reference(string? Kind, string? Name);
}

/// <summary>The metadata of an object or a list in the JSON of the Kubernetes API.</summary>
/// <param name="Continue">The token for the next page of a list.</param>
internal sealed record RawMetadata(
    string? Name,
    string? Namespace,
    string? ResourceVersion,
    string? Continue,
    DateTimeOffset? CreationTimestamp,
    string? DeletionTimestamp,
    Dictionary<string, string>? Labels,
    Dictionary<string, string>? Annotations,
    List<RawOwnerReference>? OwnerReferences
);

internal sealed record RawOwnerReference(string? Kind, string? Name, bool? Controller);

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
