using System.Text.Json.Serialization;
using Primacy.Repair;
using Primacy.Saving.Copies;

namespace Primacy.Storage;

/// <summary>
/// JSON format of all other stored objects. Reading is strict, so that a damaged row is an error instead of an empty
/// incident.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UseStringEnumConverter = true,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.Never
)]
[JsonSerializable(typeof(StoredIncident))]
[JsonSerializable(typeof(IReadOnlyList<StoredMatcher>))]
[JsonSerializable(typeof(StoredMutes))]
[JsonSerializable(typeof(StoredBranchTracker))]
[JsonSerializable(typeof(StoredSharedLoss[]))]
[JsonSerializable(typeof(RowComparisonReport))]
[JsonSerializable(typeof(SavedGap[]))]
internal sealed partial class StorageJson : JsonSerializerContext;

/// <summary>JSON format of cluster views. Null values are omitted, because there are many views.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UseStringEnumConverter = true,
    RespectNullableAnnotations = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(StoredClusterView))]
internal sealed partial class ClusterViewJson : JsonSerializerContext;
