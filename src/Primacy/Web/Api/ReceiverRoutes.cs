using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Muting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

internal sealed class ReceiverRoutes(ReceiverTester tester, MuteService mutes)
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "POST",
            "/api/v1/receivers/test",
            "testReceivers",
            "Send a test incident, firing and resolved, to one or all receivers."
        )
            .Requires(Permission.Mute)
            .Takes(ApiParameter.Query("receiver", "The name of a receiver; all if omitted."))
            .Fails(404)
            .Returns(
                (ReceiverRoutes routes, ApiRequest request) =>
                    routes.TestAsync(request.Query("receiver"), request.Actor)
            ),
    ];

    public IReadOnlyList<string> Names => tester.Names;

    /// <summary>Tests a receiver, or all if the name is null, after writing the test to the audit log.</summary>
    public async Task<IReadOnlyList<ReceiverTestReport>> TestAsync(string? name, Actor actor)
    {
        if (Names.Count == 0)
            throw new RequestException(404, "No receiver is configured. See /docs/guides/notifications.");
        if (name is not null && !Names.Contains(name))
            throw new RequestException(404, $"There is no receiver '{name}'. Receivers: {string.Join(", ", Names)}.");
        try
        {
            mutes.RecordAudit("receiver.test", name ?? "all", null, actor);
        }
        catch (JournalException fault)
        {
            throw new RequestException(
                503,
                $"Nothing was sent, because the journal cannot be written: {fault.Message}"
            );
        }
        var results = await tester.RunAsync(name, actor.Name) ?? [];
        return [.. results.Select(ReceiverTestReport.From)];
    }
}

internal sealed record ReceiverTestReport
{
    public required string Receiver { get; init; }

    /// <summary>firing or resolved.</summary>
    public required string Event { get; init; }

    public required bool IsAccepted { get; init; }

    /// <summary>The receiver's response, or the reason of the failure.</summary>
    public required string Answer { get; init; }

    public static ReceiverTestReport From(ReceiverTestResult result) =>
        new()
        {
            Receiver = result.Receiver,
            Event = result.Kind is IncidentEventKind.Resolved ? "resolved" : "firing",
            IsAccepted = result.IsAccepted,
            Answer = result.Answer,
        };
}
