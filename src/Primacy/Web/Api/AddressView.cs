using System.Text.Json.Serialization;
using Primacy.Topology;

namespace Primacy.Web.Api;

/// <summary>An address at which the application writes, and where it leads.</summary>
/// <param name="Address">Its host and port.</param>
/// <param name="State">works, read-only, unreachable, login-rejected, elsewhere or unknown.</param>
/// <param name="Instance">The member that it has reached; null if it has reached none.</param>
/// <param name="Summary">The same as a sentence.</param>
internal sealed record AddressView(string Address, string State, string? Instance, string Summary)
{
    /// <summary>
    /// The start time of the writable server that its clients may be using, which identifies that server; missing if
    /// there is none.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? WritableStartedAt { get; init; }

    public static AddressView From(AddressStatus status) =>
        new(status.Report.Address, status.Slug, status.Member?.Id.Name, status.Summary)
        {
            WritableStartedAt = status.WritableStart,
        };
}
