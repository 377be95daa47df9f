using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>A client of an HA manager or pooler that reports the role of each server.</summary>
internal interface IManagerClient : IAsyncDisposable
{
    /// <summary>
    /// Queries the current state. All failures of the manager or the network become a report with an error. Only one
    /// query may run at a time.
    /// </summary>
    Task<ManagerReport> GetReportAsync(CancellationToken cancellation);

    /// <summary>Queries the state for a decision that waits for it.</summary>
    Task<ManagerReport> GetUrgentReportAsync(CancellationToken cancellation) => GetReportAsync(cancellation);
}

/// <summary>
/// A manager cannot be queried or gives no usable answer; the message becomes the error of its report.
/// </summary>
internal sealed class ManagerClientException(string message, Exception? inner = null) : Exception(message, inner);

/// <summary>Sanitizes text from the network for use in a line of text.</summary>
internal static class UntrustedText
{
    const int LengthMax = 200;

    /// <summary>Replaces hidden characters by spaces and limits the length.</summary>
    public static string Sanitize(string text) => HiddenCharacters.ReplaceWithSpaces(text, LengthMax);

    /// <summary>Sanitizes a host name; null if it is empty.</summary>
    public static string? SanitizeHost(string? host) => string.IsNullOrWhiteSpace(host) ? null : Sanitize(host);
}

/// <summary>Replaces the host names that a manager uses by the hosts that are declared.</summary>
internal sealed class HostAliasResolver(IManagerClient source, EquatableArray<HostAlias> names) : IManagerClient
{
    public async Task<ManagerReport> GetReportAsync(CancellationToken cancellation)
    {
        var report = await source.GetReportAsync(cancellation);
        return report with { Members = [.. report.Members.Select(Declared)] };
    }

    public ValueTask DisposeAsync() => source.DisposeAsync();

    ReportedMember Declared(ReportedMember member) =>
        member.Host is { } host && names.FirstOrDefault(name => name.Matches(host)) is { } name
            ? member with
            {
                Host = name.Host,
            }
            : member;
}
