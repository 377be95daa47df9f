using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Primacy.Merge;
using Primacy.Merge.Decisions;
using Primacy.Notifications;
using Primacy.Repair;
using Primacy.Saving.CatchUp;
using Primacy.Saving.Copies;

namespace Primacy.Web.Api;

/// <summary>
/// JSON of the API, the same on the command line and over HTTP. Nulls are written, so that the shape is constant.
/// Generated writers would only slow the build, because the serializer does not use them with a custom encoder.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    GenerationMode = JsonSourceGenerationMode.Metadata
)]
[JsonSerializable(typeof(ClusterReport))]
[JsonSerializable(typeof(IReadOnlyList<ClusterReport>))]
[JsonSerializable(typeof(IReadOnlyList<IncidentReport>))]
[JsonSerializable(typeof(IncidentReport))]
[JsonSerializable(typeof(IReadOnlyList<FailoverReport>))]
[JsonSerializable(typeof(IReadOnlyList<LossReport>))]
[JsonSerializable(typeof(DecisionText))]
[JsonSerializable(typeof(CommittedMerge))]
[JsonSerializable(typeof(DismissalBody))]
[JsonSerializable(typeof(PruneBody))]
[JsonSerializable(typeof(PruneReport))]
[JsonSerializable(typeof(RescueRequest))]
[JsonSerializable(typeof(CatchUpRequest))]
[JsonSerializable(typeof(CatchUpOffer))]
[JsonSerializable(typeof(CatchUpResult))]
[JsonSerializable(typeof(CatchUpReplayRequest))]
[JsonSerializable(typeof(CatchUpReplay))]
[JsonSerializable(typeof(IncidentTimelineReport))]
[JsonSerializable(typeof(IReadOnlyList<DeliveryReport>))]
[JsonSerializable(typeof(IReadOnlyList<FailingReceiver>))]
[JsonSerializable(typeof(IReadOnlyList<ReceiverTestReport>))]
[JsonSerializable(typeof(ExplanationReport))]
[JsonSerializable(typeof(IReadOnlyList<SilenceReport>))]
[JsonSerializable(typeof(SilenceBody))]
[JsonSerializable(typeof(AcknowledgementReport))]
[JsonSerializable(typeof(AcknowledgementBody))]
[JsonSerializable(typeof(IReadOnlyList<MaintenanceReport>))]
[JsonSerializable(typeof(MaintenanceBody))]
[JsonSerializable(typeof(IReadOnlyList<AuditReport>))]
[JsonSerializable(typeof(PlanReport))]
[JsonSerializable(typeof(PlanApprovalBody))]
[JsonSerializable(typeof(RunReport))]
[JsonSerializable(typeof(RepairControlBody))]
[JsonSerializable(typeof(RepairControlReport))]
[JsonSerializable(typeof(ReopenReport))]
[JsonSerializable(typeof(RepairReadinessReport))]
[JsonSerializable(typeof(RowComparisonReport))]
[JsonSerializable(typeof(LeadershipReport))]
[JsonSerializable(typeof(ErrorReport))]
[JsonSerializable(typeof(JsonObject))]
internal sealed partial class ApiJson : JsonSerializerContext
{
    /// <summary>
    /// For programs: no white space. Served as JSON and never embedded in HTML, so apostrophes need no escape.
    /// </summary>
    public static ApiJson Compact { get; } = new(Write(indented: false));

    /// <summary>For request bodies: rejects unknown keys, duplicate keys, and null where a value is required.</summary>
    public static ApiJson Strict { get; } =
        new(
            new JsonSerializerOptions
            {
                PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
                RespectNullableAnnotations = true,
                RespectRequiredConstructorParameters = true,
                UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
                AllowDuplicateProperties = false,
            }
        );

    /// <summary>For people: indented.</summary>
    public static ApiJson Readable { get; } = new(Write(indented: true));

    static JsonSerializerOptions Write(bool indented) =>
        new()
        {
            Encoder = VisibleJsonEncoder.Encoder,
            PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
            WriteIndented = indented,
            NewLine = "\n",
        };
}
