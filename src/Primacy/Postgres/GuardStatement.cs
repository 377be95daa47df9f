using System.Globalization;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// The statement by which a guard shows its refusal to the service. The refused server is down, and the guard has no
/// token. So it keeps an idle session on the other members, whose last statement a probe reads in pg_stat_activity.
/// With another application_name, services of earlier versions would count that session as a client.
/// </summary>
internal static class GuardStatement
{
    const string Start = "the guard of Primacy has refused a start: ";

    /// <summary>
    /// An aggregate over pg_stat_activity. The session of a host that has lost power stays, so only a recent statement
    /// counts.
    /// </summary>
    public const string Aggregate = $$"""
        array_to_string((array_agg(concat(substring(query FROM '{{Start}}([A-Za-z]{1,40} [0-9]{1,5})'''),
                                          ' ', host(client_addr)) ORDER BY query_start DESC)
                             FILTER (WHERE starts_with(query, 'SELECT ''{{Start}}')
                                       AND query_start > now() - interval '2 min'
                                       AND {{SessionQueries.IsPrimacy}}))[1:16], ',')
        """;

    /// <summary>The second column is "true" if the service will not take the session for a client.</summary>
    public static string Of(GuardReason reason, int port) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"SELECT '{Start}{reason} {port}', {SessionQueries.IsPrivileged}::text "
                + $"FROM pg_stat_get_activity(pg_backend_pid())"
        );

    /// <summary>Reads <see cref="Aggregate"/>. Only known reasons are kept, so no text of a session is shown.</summary>
    public static EquatableArray<GuardRefusal> Parse(string? text) =>
        text is null or "" ? [] : [.. text.Split(',').Select(ParseOne).OfType<GuardRefusal>().Distinct()];

    static GuardRefusal? ParseOne(string text) =>
        text.Split(' ') is [var name, var digits, var address]
        && Enum.TryParse<GuardReason>(name, out var reason)
        && Enum.IsDefined(reason)
        && int.TryParse(digits, CultureInfo.InvariantCulture, out var port)
            ? new(reason, address is "" ? null : address, port)
            : null;
}
