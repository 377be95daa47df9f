using System.Globalization;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// The application_name by which a running guard shows itself and its holds to the service. The guard has no token, but
/// a session on its own server, which a probe reads in pg_stat_activity.
/// </summary>
internal static class GuardSessionName
{
    public const string Start = $"{SessionQueries.GuardName} watches ";

    /// <summary>An aggregate over pg_stat_activity. The session of a frozen guard stays, but does not count.</summary>
    public const string Aggregate = $"""
        max(application_name) FILTER (WHERE starts_with(application_name, '{Start}')
                                        AND query_start > now() - interval '30 s' AND {SessionQueries.IsPrivileged})
        """;

    public static string Of(GuardStatus status) =>
        status.LastHold is { } hold
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"{Start}{status.Holds} {hold.Start.ToUnixTimeSeconds()} {hold.Seconds} {hold.End}"
            )
            : $"{Start}0";

    /// <summary>Reads <see cref="Aggregate"/>; null without a guard. No text of a session is kept.</summary>
    public static GuardStatus? Parse(string? name) =>
        name?[Start.Length..].Split(' ') switch
        {
            null => null,
            [var holds, var start, var seconds, var end] => new(
                (int)Number(holds),
                new(DateTimeOffset.FromUnixTimeSeconds(Number(start)), (int)Number(seconds), CauseOf(end))
            ),
            _ => new(),
        };

    static uint Number(string text) => uint.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0;

    static GuardCause? CauseOf(string name) =>
        name is "" ? null
        : Enum.TryParse<GuardCause>(name, out var cause) && Enum.IsDefined(cause) ? cause
        : GuardCause.Replaced;
}
