using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace Primacy.Lab.Kubernetes;

/// <summary>
/// The properties of a pod that the lab reads. See
/// https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/.
/// </summary>
internal sealed record LabPod(LabPod.MetadataPart Metadata, LabPod.SpecPart Spec, LabPod.StatusPart Status)
{
    [JsonIgnore]
    public string Path => $"api/v1/namespaces/{Metadata.Namespace}/pods/{Metadata.Name}";

    public static LabPod Read(JsonNode? pod) => pod.Deserialize(LabPodJson.Default.LabPod)!;

    public static LabPod[] ReadList(JsonNode list) => [.. list["items"]!.AsArray().Select(Read)];

    internal sealed record MetadataPart(
        string Name,
        string Namespace,
        string Uid,
        string? DeletionTimestamp,
        int? DeletionGracePeriodSeconds,
        Dictionary<string, string>? Annotations
    );

    internal sealed record SpecPart(string? NodeName, Container[] Containers, Volume[]? Volumes);

    internal sealed record StatusPart(string PodIP, Condition[]? Conditions);

    internal sealed record Container(string Name, string? Image, Variable[]? Env);

    internal sealed record Variable(string Name, string? Value, VariableSource? ValueFrom);

    internal sealed record VariableSource(SecretKey? SecretKeyRef, Field? FieldRef);

    internal sealed record SecretKey(string Name, string Key);

    internal sealed record Field(string FieldPath);

    internal sealed record Volume(VolumeClaim? PersistentVolumeClaim);

    internal sealed record VolumeClaim(string ClaimName);

    internal sealed record Condition(string Type, string Status);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    GenerationMode = JsonSourceGenerationMode.Metadata
)]
[JsonSerializable(typeof(LabPod))]
internal sealed partial class LabPodJson : JsonSerializerContext;
