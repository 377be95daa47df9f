using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Primacy.Postgres;

/// <summary>
/// The statement by which services that repair one cluster notice each other. Each keeps an idle session on the
/// primary, whose last statement the others read in pg_stat_activity.
/// </summary>
/// <param name="host">The name by which an operator finds this service.</param>
/// <param name="lease">The namespace and name of the Lease that it shares with its replicas; null without one.</param>
internal sealed partial class ServiceMark(string host, string? lease)
{
    const string Start = "/* Primacy repairs this server: ";
    const int HostLengthMax = 64;

    readonly string _group = Convert.ToHexStringLower(
        SHA256.HashData(Encoding.UTF8.GetBytes(lease ?? $"{Guid.NewGuid()}")).AsSpan(0, 8)
    );

    /// <summary>
    /// Returns the hosts of the services without this Lease. The session of a host that has lost power stays, so only a
    /// recent statement counts.
    /// </summary>
    public async Task<string[]> ExchangeAsync(PostgresConnection session)
    {
        var others = await session.QueryAsync(
            $"""
            {Start}{_group} {ToWord(host)} */ SELECT DISTINCT split_part(query, ' ', 7) FROM pg_stat_activity
             WHERE starts_with(query, '{Start}') AND split_part(query, ' ', 6) <> '{_group}'
               AND query_start > now() - interval '40 s' AND {SessionQueries.IsPrimacy}
            """
        );
        return [.. others.Rows.Select(row => ToWord(row[0] ?? ""))];
    }

    static string ToWord(string name) => string.Concat(NotOfName().Replace(name, "_").Take(HostLengthMax));

    [GeneratedRegex("[^A-Za-z0-9_.-]")]
    private static partial Regex NotOfName();
}
