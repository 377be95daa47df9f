using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>A logical subscriber of all tables. It is copied again only where PostgreSQL requires that.</summary>
internal sealed class Subscriber(Site site)
{
    public const string Slot = "warehouse";
    public const string Publication = "CREATE PUBLICATION everything FOR ALL TABLES";

    const string Role = "subscriber";
    const string Marks = "SELECT mark FROM invoices UNION ALL SELECT mark FROM payments";

    /// <summary>The member whose slot the subscription was created with.</summary>
    string _publisher = "";

    public async Task CreateAsync()
    {
        await site.QueryAsync(
            $"CREATE ROLE {Role} LOGIN REPLICATION PASSWORD '{ManagedStack.PasswordOf(Role)}' IN ROLE pg_read_all_data"
        );
        await site.Systems.PostgresAsync(
            Site.Warehouse,
            """
            initdb -D data --no-sync --locale=C -E UTF8 -A trust >/dev/null
            printf '%s\n' fsync=off shared_buffers=16MB "listen_addresses=''" wal_retrieve_retry_interval=2s \
                wal_receiver_timeout=20s "unix_socket_directories='$PWD'" >>data/postgresql.conf
            pg_ctl -s -D data -l server.log start
            createdb -h ~ orders
            """
        );
        await SubscribeAsync();
    }

    public async Task<bool> HasSlotAsync(string node) =>
        await site.Stack.QueryAsync(
            node,
            $"SELECT slot_name::text FROM pg_replication_slots WHERE slot_name = '{Slot}'"
        )
            is [_];

    /// <summary>Patroni restarts a standby to copy the slot, and again if it cannot advance that copy.</summary>
    public async Task WaitForSlotCopiesAsync()
    {
        var position = (await site.QueryAsync("SELECT pg_current_wal_lsn()::text"))[0];
        var sql =
            $"SELECT '' FROM pg_replication_slots WHERE slot_name = '{Slot}' AND confirmed_flush_lsn >= '{position}'";
        foreach (var node in site.Standbys)
            await site.Hosts.UntilAsync(
                async () => await site.Stack.QueryAsync(node, sql) is [_],
                $"{node} advances its copy of the subscriber's slot"
            );
    }

    public Task<List<string>> QueryAsync(string sql) => site.Stack.QueryAsync(Site.Warehouse, sql, Site.Database);

    public async Task UnsubscribeAsync()
    {
        if (await QueryAsync("SELECT subname::text FROM pg_subscription") is [])
            return;
        await QueryAsync($"ALTER SUBSCRIPTION {Slot} DISABLE; ALTER SUBSCRIPTION {Slot} SET (slot_name = NONE)");
        await QueryAsync($"DROP SUBSCRIPTION {Slot}");
    }

    /// <summary>Copies the tables and their rows from the primary, and follows it from then on.</summary>
    public async Task SubscribeAsync()
    {
        await UnsubscribeAsync();
        var keepsSlot = site.Manager.KeepsLogicalSlots;
        // A subscriber with lost commits has moved the primary's slot beyond the end of its WAL. A new subscription
        // on that slot would wait for that position, so a slot that the manager keeps is replaced, too.
        foreach (var node in keepsSlot ? [site.Primary] : site.Stack.Nodes.Where(site.Hosts.IsOn))
            await site.Hosts.UntilAsync(() => DropSlotAsync(node), $"{node} has dropped the slot");
        if (keepsSlot)
            await site.Hosts.UntilAsync(() => HasSlotAsync(site.Primary), "the manager creates the slot");
        var login = $"user={Role} password={ManagedStack.PasswordOf(Role)} dbname={Site.Database}";
        var source = keepsSlot ? $"host={StackHosts.Router} port={ManagedStack.RouterPort}" : $"host={site.Primary}";
        await site.Shop.WaitForCustomersAsync();
        await site.Systems.PostgresAsync(
            Site.Warehouse,
            $"""
            pg_dump -s -O -x -n public --no-publications -f schema.sql 'host={site.Primary} {login}'
            psql -Xq -h ~ orders -v ON_ERROR_STOP=1 -o /dev/null -c 'SET client_min_messages = warning' \
                -c 'DROP SCHEMA public CASCADE' -f schema.sql \
                -c "CREATE SUBSCRIPTION {Slot} CONNECTION '{source} {login}' PUBLICATION everything WITH (create_slot = {!keepsSlot})"
            """
        );
        await site.Hosts.UntilAsync(
            async () =>
                await QueryAsync("SELECT srsubstate::text FROM pg_subscription_rel WHERE srsubstate <> 'r'") is [],
            "the subscriber has copied all tables"
        );
        _publisher = site.Primary;
    }

    /// <summary>
    /// After a promotion, a subscriber cannot go on without its slot. Nor can it if it has commits that the new primary
    /// lacks, because it would skip the new WAL up to their position.
    /// </summary>
    public async Task FollowPromotionAsync(bool mayBeAhead = true)
    {
        if (_publisher == site.Primary)
            return;
        if (!site.Manager.KeepsLogicalSlots || (mayBeAhead && await IsAheadAsync()))
            await SubscribeAsync();
        _publisher = site.Primary;
    }

    /// <summary>Checks that the subscriber gets all that the primary has now, and has nothing else.</summary>
    public async Task<bool> IsCurrentAsync()
    {
        const string Prices = "SELECT 'prices ' || count(*) FROM prices";
        var wanted = await site.QueryAsync($"{Marks} UNION ALL {Prices}");
        return await site.Hosts.WithinAsync(
                120,
                async () => !wanted.Except(await QueryAsync($"{Marks} UNION ALL {Prices}")).Any()
            )
            && !await IsAheadAsync()
            && await QueryAsync(Shop.Imbalances) is [];
    }

    async Task<bool> IsAheadAsync() => (await QueryAsync(Marks)).Except(await site.QueryAsync(Marks)).Any();

    async Task<bool> DropSlotAsync(string node)
    {
        await site.Stack.QueryAsync(
            node,
            $"SELECT pg_drop_replication_slot(slot_name)::text FROM pg_replication_slots WHERE slot_name = '{Slot}'",
            "template1"
        );
        return true;
    }
}
