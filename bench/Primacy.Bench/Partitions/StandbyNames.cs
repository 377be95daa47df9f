using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>A user's own <c>synchronous_standby_names</c>, which is the same on all members.</summary>
/// <param name="File">The file in the data directory that has the value; null if the user sets none.</param>
internal sealed record StandbyNames(string Name, string? File = null, string Value = "")
{
    const string Setting = "synchronous_standby_names";
    const string MainFile = "postgresql.conf";
    const string AutoFile = "postgresql.auto.conf";

    /// <summary>The application name of a pg_receivewal on each member's host.</summary>
    const string Receiver = "archive";

    public static readonly StandbyNames None = new("unset");

    /// <summary>Patroni's <c>synchronous_mode</c>, in which Patroni changes the value as it sees fit.</summary>
    public static readonly StandbyNames OfPatroni = new("synchronous-mode");
    public static readonly StandbyNames MembersInMainFile = new("members-in-conf", MainFile, "ANY 1 (db1, db2, db3)");
    public static readonly StandbyNames MembersInAutoFile = new("members-in-auto-conf", AutoFile, "db1, \"db2\", db3");
    public static readonly StandbyNames ReceiverInMainFile = new("receiver-in-conf", MainFile, Receiver);
    public static readonly StandbyNames ReceiverInAutoFile = new(
        "receiver-in-auto-conf",
        AutoFile,
        $"ANY 1 (db1, db2, db3, {Receiver})"
    );

    public async Task ApplyAsync(ManagedStack stack)
    {
        if (File is null)
            return;
        foreach (var node in stack.Nodes)
        {
            if (Value.Contains(Receiver, StringComparison.Ordinal))
            {
                await stack.Hosts.RunAsync(node, "mkdir wal");
                await stack.Hosts.StartAsync(
                    node,
                    Receiver,
                    $"env PGAPPNAME={Receiver} pg_receivewal --synchronous -D wal -h ~"
                );
            }
            stack.Hosts.Write(node, $"data/{File}", $"{stack.Hosts.Read(node, $"data/{File}")}{Setting} = '{Value}'\n");
            await stack.QueryAsync(node, "SELECT pg_reload_conf()::text");
        }
    }

    /// <summary>Returns each difference between the user's setting and a member's running server or files.</summary>
    public async Task<string[]> FindDifferencesAsync(ManagedStack stack, string node)
    {
        const string Query = $"""
            SELECT 'in effect: ' || current_setting('{Setting}')
            UNION ALL SELECT regexp_replace(sourcefile, '.*/', '') || ': ' || setting FROM pg_file_settings
            WHERE name IN ('{Setting}', 'default_transaction_read_only')
            """;
        var found = await stack.QueryAsync(node, Query);
        if (this == OfPatroni)
            return
            [
                .. found.Where(one =>
                    one.Contains("primacy", StringComparison.Ordinal)
                    || one.StartsWith(AutoFile, StringComparison.Ordinal)
                ),
            ];
        string[] expected = File is null ? ["in effect: "] : [$"in effect: {Value}", $"{File}: {Value}"];
        return [.. found.Except(expected), .. expected.Except(found).Select(one => $"missing {one}")];
    }
}
