using System.Text.Json;
using Primacy.Analysis;

namespace Primacy.Tests.Mechanisms;

/// <summary>A received notification.</summary>
/// <param name="At">Time of arrival, as a timestamp of the system's <see cref="TimeProvider"/>.</param>
/// <param name="Alert">The alert name.</param>
/// <param name="IsFiring">True if firing, false if resolved.</param>
/// <param name="Keep">The recommended primary; null if there is none.</param>
/// <param name="KeepReason">
/// The reason for the recommendation or for its absence; null if there is only one primary.
/// </param>
/// <param name="Text">The complete text.</param>
internal sealed record ReceivedNotification(
    long At,
    string Alert,
    bool IsFiring,
    string? Keep,
    string? KeepReason,
    string Text
)
{
    /// <summary>The cause; null if the notification contains none.</summary>
    public SubKind? Kind => Kinds(proven: true) ?? Kinds(proven: false);

    /// <summary>True if the cause is reported as proven, not as likely.</summary>
    public bool IsKindProven => Kinds(proven: true) is not null;

    public static ReceivedNotification Parse(string body)
    {
        using var message = JsonDocument.Parse(body);
        var alert = message.RootElement.GetProperty("alerts")[0];
        var annotations = alert.GetProperty("annotations");
        return new ReceivedNotification(
            TimeProvider.System.GetTimestamp(),
            alert.GetProperty("labels").GetProperty("alertname").GetString()!,
            alert.GetProperty("status").GetString() == "firing",
            Optional("keep"),
            Optional("keep_reason"),
            annotations.GetProperty("description").GetString()!
        );

        string? Optional(string name) => annotations.TryGetProperty(name, out var value) ? value.GetString() : null;
    }

    SubKind? Kinds(bool proven)
    {
        var lines = Text.Split('\n');
        foreach (var kind in SubKinds.All)
        {
            var opening = $"{(proven ? "" : "Perhaps ")}{kind.Slug}: ";
            if (lines.Any(line => line.StartsWith(opening, StringComparison.Ordinal)))
                return kind;
        }
        return null;
    }

    public override string ToString() =>
        $"{Alert} {(IsFiring ? "firing" : "resolved")}{(Keep is null ? "" : $", keep {Keep}")}:\n{Text}\n";
}
