using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>pgBackRest with a repository that all hosts share, and the nightly dump.</summary>
internal sealed class Backups(Site site)
{
    public const string Command = "pgbackrest --stanza=orders";

    /// <summary>The server of the restored backup has no network, and archives nothing.</summary>
    const string Isolated =
        "-k $PWD -c listen_addresses= -c archive_mode=off -c hba_file=$PWD/restored/pg_hba.conf "
        + "-c ident_file=$PWD/restored/pg_ident.conf";

    public void Configure(string host, string? data = null) =>
        site.Systems.Write(
            host,
            "/etc/pgbackrest.conf",
            $"""
            [global]
            repo1-path={site.Hosts.Root}/backups
            repo1-retention-full=2
            repo1-bundle=y
            compress-type=lz4
            start-fast=y
            log-level-file=off
            spool-path=/tmp/spool
            [orders]
            pg1-path={site.Hosts.Home(host)}/{data ?? site.Data}
            pg1-socket-path={site.Hosts.Home(host)}

            """
        );

    public async Task CreateAsync()
    {
        await site.Systems.RunQuietlyAsync(
            site.Primary,
            $"install -d -o postgres -g postgres {site.Hosts.Root}/backups"
        );
        foreach (var host in site.Hosts.All)
            await site.Systems.RunQuietlyAsync(host, "chmod 644 /etc/pgbackrest.conf");
        await site.Systems.PostgresAsync(site.Primary, $"{Command} stanza-create");
    }

    /// <summary>Until the checkpoint after a promotion has ended, the control file has the former timeline.</summary>
    public async Task BackUpAsync()
    {
        await site.QueryAsync("CHECKPOINT");
        await site.Systems.PostgresAsync(site.Primary, $"{Command} backup --type=full");
    }

    /// <summary>
    /// Empties the repository, because a reverted server writes segments whose names it has. A later restore needs the
    /// histories of the timelines.
    /// </summary>
    public Task ResetAsync() =>
        site.Systems.PostgresAsync(
            site.Primary,
            $"""
            rm -rf {site.Hosts.Root}/backups/*
            {Command} stanza-create
            find ~/{site.Data}/pg_wal -name '*.history' | xargs -r -n 1 {Command} archive-push
            """
        );

    /// <summary>Proves that a new segment reaches the archive, and that no earlier one still waits.</summary>
    public async Task<bool> IsArchivingAsync() =>
        (await site.Systems.TryPostgresAsync(site.Primary, $"{Command} check --archive-timeout=120")).ExitCode == 0
        && await site.Hosts.WithinAsync(
            60,
            async () => await site.QueryAsync("SELECT name FROM pg_ls_archive_statusdir() WHERE name ~ 'ready$'") is []
        );

    /// <summary>Dumps the database as its owner, who is not a superuser.</summary>
    public Task<ShellResult> DumpAsync() =>
        site.Systems.TryPostgresAsync(
            Site.Warehouse,
            $"PGPASSWORD={ManagedStack.PasswordOf(ManagedStack.ApplicationRole)} pg_dump -h {site.Primary} "
                + $"-U {ManagedStack.ApplicationRole} -f nightly.sql {Site.Database}"
        );

    /// <summary>Replaces the subscriber by the newest backup, with all WAL of the archive.</summary>
    public async Task RestoreInWarehouseAsync()
    {
        Configure(Site.Warehouse, "restored");
        await site.Systems.PostgresAsync(
            Site.Warehouse,
            $"""
            pg_ctl -s -D data stop
            {Command} restore
            {Site.ProgramsOf(site.Version)}/pg_ctl -s -t 200 -D restored -l restored.log \
                -o "{Isolated}" start
            """
        );
        await site.Hosts.UntilAsync(
            async () => (await site.Stack.StateAsync(Site.Warehouse)).Role is NodeRole.Primary,
            "the restored backup has replayed the archive"
        );
    }

    /// <summary>Deletes the restored backup, and starts the subscriber again.</summary>
    public Task DiscardRestoredAsync() =>
        site.Systems.PostgresAsync(
            Site.Warehouse,
            """
            pg_ctl -s -D restored -m immediate stop
            rm -rf restored
            pg_ctl -s -D data -l server.log start
            """
        );
}
