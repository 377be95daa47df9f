using Primacy.Postgres;

namespace Primacy.DataDirectory;

/// <summary>
/// The record of the local server in repmgr's table on the kept primary. A rejoin changes it as 'repmgr node rejoin'
/// does. That command needs repmgr.conf and starts the server, which the guard must leave to systemd.
/// </summary>
internal sealed class RepmgrNode(LocalServer local, ConnectionSettings login, RepmgrNode.Row own, RepmgrNode.Row[] all)
{
    const string Remedy = "Once the standby runs, run 'repmgr standby register --force' and 'repmgr standby follow'.";
    const string SlotSetting = "primary_slot_name";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>The slot that this run has created on the primary; null if there is none.</summary>
    string? _createdSlot;

    /// <summary>The application_name by which repmgr recognises the standby.</summary>
    public string Name => own.Name;

    /// <summary>The conninfo of its record.</summary>
    public string Address => own.Address;

    /// <summary>Returns null if repmgr does not manage the server, or if its record cannot be read.</summary>
    public static async Task<RepmgrNode?> FindAsync(
        LocalServer local,
        ConnectionSettings primary,
        Action<string> report,
        CancellationToken cancellation
    )
    {
        var libraries = await local.ReadSettingAsync("shared_preload_libraries", cancellation);
        var isLoaded = libraries.Contains("repmgr", StringComparison.Ordinal);
        var reason = "no node in repmgr.nodes has its address";
        // Only repmgrd needs the library, so the usual databases are searched without it, too.
        var databases = $"""
            SELECT datname::text FROM pg_database, LATERAL (SELECT datname IN (current_database(), 'repmgr')) u (usual)
             WHERE datallowconn AND NOT datistemplate AND (usual OR {isLoaded}) ORDER BY usual DESC
            """;
        const string Nodes = """
            SELECT node_id::text, node_name, conninfo, slot_name, upstream_node_id::text,
                   (type = 'primary' AND active)::text
              FROM repmgr.nodes WHERE type <> 'witness'
            """;
        foreach (var database in await TryQueryAsync(primary, databases))
        {
            var login = primary with { Database = database[0]! };
            // Any owner of a database can create a table of that name, but only a superuser the extension.
            if (await TryQueryAsync(login, "SELECT 1 FROM pg_extension WHERE extname = 'repmgr'") is [])
                continue;
            var rows = (await TryQueryAsync(login, Nodes))
                .Select(row => new Row(row[0]!, row[1]!, row[2]!, row[3], row[4], row[5] is "true"))
                .ToArray();
            if (await FindOwnAsync(local, rows, primary.ApplicationName, cancellation) is { } own)
                return new(local, login, own, rows);
        }
        if (isLoaded)
            report($"The server's record in repmgr was not found: {reason}. {Remedy}");
        return null;

        async Task<IReadOnlyList<string?[]>> TryQueryAsync(ConnectionSettings settings, string sql)
        {
            try
            {
                await using var connection = await OpenAsync(settings, cancellation);
                return (await connection.QueryAsync(sql)).Rows;
            }
            catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
            {
                reason = ConnectionErrors.Describe(fault);
                return [];
            }
        }
    }

    /// <summary>
    /// Records the stopped server as an active standby, and adds its replication slot to its settings. A failure is
    /// only reported, because the standby works without that.
    /// </summary>
    public async Task RegisterAsync(
        Dictionary<string, string> settings,
        Action<string> report,
        CancellationToken cancellation
    )
    {
        var others = Array.FindAll(all, one => one != own);
        var upstream =
            Array.Find(others, one => one.Host == login.ServerName && one.Port == $"{login.Port}")
            ?? Array.Find(others, one => one.IsPrimary);
        if (upstream is null)
        {
            report($"repmgr has not recorded the promotion: run 'repmgr primary register --force' there. {Remedy}");
            return;
        }
        try
        {
            await using var connection = await OpenAsync(login, cancellation);
            // The primary's commits may be waiting for this very standby.
            string[] begin = ["SET synchronous_commit = local", "BEGIN READ WRITE"];
            foreach (var statement in (string[])[.. begin, .. UpdatesFor(upstream), "COMMIT"])
                await connection.QueryAsync(statement);
            // A rollback would not remove the slot, so it comes last.
            if ((await connection.QueryAsync(CreateSlot)).Rows is not [])
                _createdSlot = own.Slot;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            report($"The server is not fully registered with repmgr: {ConnectionErrors.Describe(fault)}. {Remedy}");
            return;
        }
        report($"repmgr now lists {own.Name} as a standby of {upstream.Name}.");
        if (own.Slot is [_, ..] slot)
        {
            settings[SlotSetting] = slot;
            report($"The standby uses repmgr's replication slot. {DescribeSlot(slot)}");
        }
        var unused = others.Where(one => one == upstream || one.Upstream != own.Id).Select(one => one.Slot);
        foreach (var name in local.ReadSlots().Where(one => unused.Contains(one)))
        {
            local.DropSlot(name);
            report($"The replication slot {name} is dropped, because its node no longer follows this server.");
        }
    }

    /// <summary>Returns the warning that a slot without its standby fills the primary's disk.</summary>
    public static string DescribeSlot(string slot) =>
        $"The slot {slot} keeps WAL on the primary. If this server will not run as its standby, run there: "
        + DropSlot(slot);

    /// <summary>
    /// Drops the slot that this run has created, also after an interruption, and removes it from the settings.
    /// </summary>
    public async Task DropCreatedSlotAsync(Dictionary<string, string> settings, Action<string> report)
    {
        if (_createdSlot is not { } slot)
            return;
        try
        {
            await using var connection = await OpenAsync(login, CancellationToken.None);
            await connection.QueryAsync(DropSlot(slot));
            report($"The replication slot {slot} is dropped on the primary. The next rejoin creates it again.");
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            report($"The replication slot is not dropped: {ConnectionErrors.Describe(fault)}. {DescribeSlot(slot)}");
            return;
        }
        // A standby that is started by hand would not stream from a missing slot.
        if (StandbyConfiguration.IsStandby(local.DataDirectory))
            StandbyConfiguration.Write(
                local.DataDirectory,
                new Dictionary<string, string>(settings) { [SlotSetting] = "" }
            );
    }

    static string DropSlot(string slot) => $"SELECT pg_drop_replication_slot({SqlText.QuoteLiteral(slot)})";

    string CreateSlot =>
        $"""
            SELECT pg_create_physical_replication_slot(slot_name::name, true)::text FROM repmgr.nodes
             WHERE node_id = {SqlText.QuoteLiteral(own.Id)} AND slot_name <> ''
               AND slot_name NOT IN (SELECT slot_name::text FROM pg_replication_slots)
            """;

    /// <summary>The second statement is for a promotion that repmgr has not made, or has not recorded yet.</summary>
    string[] UpdatesFor(Row upstream)
    {
        var (standby, primary) = (SqlText.QuoteLiteral(own.Id), SqlText.QuoteLiteral(upstream.Id));
        return
        [
            $"""
                UPDATE repmgr.nodes SET type = 'standby', active = true, upstream_node_id = {primary}
                 WHERE node_id = {standby}
                """,
            $"""
                UPDATE repmgr.nodes SET type = 'primary', active = true, upstream_node_id = NULL
                 WHERE node_id = {primary} AND NOT EXISTS (SELECT FROM repmgr.nodes WHERE type = 'primary' AND active)
                """,
        ];
    }

    static Task<PostgresConnection> OpenAsync(ConnectionSettings settings, CancellationToken cancellation) =>
        PostgresConnection.OpenAsync(KeptPrimary.LoginOf(settings), Timeout, cancellation);

    /// <summary>Finds the server by its address. Behind NAT, the given name or that of the host decides.</summary>
    static async Task<Row?> FindOwnAsync(LocalServer local, Row[] rows, string name, CancellationToken cancellation)
    {
        var (port, found) = (await local.ReadSettingAsync("port", cancellation), new List<Row>());
        foreach (var row in rows.Where(one => one.Port == port))
        {
            if (row.Host is { } host && await HostAddresses.IsOfThisHostAsync(host, cancellation))
                found.Add(row);
        }
        if (found.Count != 1)
            found =
            [
                .. rows.Where(one => one.Name == name || (one.Name == Environment.MachineName && one.Port == port)),
            ];
        return found is [var only] ? only : null;
    }

    /// <summary>A row of repmgr.nodes.</summary>
    internal sealed record Row(string Id, string Name, string Address, string? Slot, string? Upstream, bool IsPrimary)
    {
        public string? Host => Conninfo.Find(Address, "host") ?? Conninfo.Find(Address, "hostaddr");

        public string Port => Conninfo.Find(Address, "port") ?? "5432";
    }
}
