using System.Text.Json.Nodes;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Installs, upgrades and removes Primacy, with the commands of the manual.</summary>
internal sealed class Installation(Site site)
{
    /// <summary>By default, release 0.4 gives up too early on a busy machine.</summary>
    public const string FormerCatchUpTimeout = "--timeout 1m";

    public const string Configuration = "/etc/primacy/primacy.yaml";

    const string Apt = "DEBIAN_FRONTEND=noninteractive apt-get -qq -o Dpkg::Use-Pty=0";

    /// <summary>The package that new hosts get.</summary>
    string _package = site.Options.FormerPackage;

    public bool IsInstalled { get; private set; }

    /// <summary>False while the service is that of an earlier release.</summary>
    public bool IsCurrent => _package == site.Options.Package;

    /// <summary>The maintenance windows that have ended.</summary>
    public List<(double From, double To)> Windows { get; } = [];

    HostSystems Systems => site.Systems;

    string Login => $"'host={string.Join(',', site.Stack.Nodes)} user=postgres'";

    /// <summary>
    /// Follows docs/start.md and docs/guides/catch-up.md, and gives the answers of a merge in advance.
    /// </summary>
    public async Task InstallAsync()
    {
        await InstallPackageAsync(Site.Watcher);
        await WritePasswordAsync();
        await RunAsync(
            $"primacy init {Login} --name orders --repair protect --apply --yes --webhook {site.Receiver.Url}"
        );
        await AdmitAtPoolersAsync();
        if (IsCurrent)
            await NameAddressesAsync();
        await site.Manager.CompleteConfigurationAsync();
        await RunAsync("systemctl enable --now primacy");
        await WaitForServiceAsync();
        await RunAsync($"primacy hooks allow-catch-up orders --host {Site.Watcher}");
        foreach (var node in site.Stack.Nodes)
        {
            await InstallOnMemberAsync(node);
            await InstallCatchUpAsync(node);
        }
        if (IsCurrent)
            await GiveAnswersAsync();
        IsInstalled = true;
    }

    /// <summary>Gives PgBouncer and pgpool the current password of Primacy's role.</summary>
    public async Task AdmitAtPoolersAsync()
    {
        var password = await Systems.RunQuietlyAsync(Site.Watcher, "cat /etc/primacy/orders.password");
        site.Stack.RouterLogins["primacy"] = password.Trim();
        foreach (var pooler in site.Routers.Where(one => one is PgBouncer or Pgpool))
            await pooler.ResetAsync();
    }

    public async Task InstallOnMemberAsync(string node)
    {
        await InstallPackageAsync(node);
        await InstallHooksAsync(node);
    }

    public async Task InstallCatchUpAsync(string node)
    {
        var token = await Systems.RunQuietlyAsync(Site.Watcher, "cat /etc/primacy/orders-catch-up.token");
        Systems.Write(node, "/root/orders-catch-up.token", token);
        var limit = IsCurrent ? "" : $" {FormerCatchUpTimeout}";
        await Systems.RootAsync(
            node,
            $"primacy hooks install --yes --catch-up --token-file ~/orders-catch-up.token{limit}"
        );
    }

    public Task InstallHooksAsync(string node) => Systems.RootAsync(node, "primacy hooks install --yes");

    /// <summary>Runs <c>init</c> again, which adds new members and grants what is missing.</summary>
    public async Task RepeatInitAsync()
    {
        await RunAsync($"primacy init {Login} --apply --yes");
        await RunAsync("systemctl reload primacy");
    }

    /// <summary>Puts the superuser's password where the operator's commands find it.</summary>
    public Task WritePasswordAsync() =>
        Systems.RunQuietlyAsync(Site.Watcher, $"umask 077; echo '*:*:*:postgres:{site.SuperuserPassword}' >~/.pgpass");

    /// <summary>Follows "Upgrade" in the manual, and the steps in CHANGELOG.md.</summary>
    public async Task UpgradeServiceAsync()
    {
        _package = site.Options.Package;
        await InstallPackageAsync(Site.Watcher);
        await WaitForServiceAsync();
        await RunAsync(
            $"grep -q '^ *sequenceGap' {Configuration} || "
                + $@"sed -i -E 's/^( *)mode: protect.*/&\n\1sequenceGap: auto/' {Configuration}"
        );
        await NameAddressesAsync();
        await RepeatInitAsync();
        await GiveAnswersAsync();
    }

    public async Task UpgradeMembersAsync()
    {
        foreach (var node in site.Stack.Nodes)
            await InstallOnMemberAsync(node);
    }

    /// <summary>Follows "Remove everything" in the manual.</summary>
    public async Task RemoveAsync()
    {
        await RunAsync("systemctl disable --now primacy");
        IsInstalled = false;
        foreach (var node in site.Stack.Nodes)
            await Systems.RootAsync(node, $"primacy hooks remove --purge --yes\n{Apt} purge primacy\nuserdel primacy");
        await Systems.PostgresAsync(
            site.Primary,
            """
            export PGHOST=~
            psql -Atc 'SELECT datname FROM pg_database WHERE datallowconn' | while read -r name; do
                PGDATABASE=$name psql -v ON_ERROR_STOP=1 \
                    -c 'DROP SCHEMA IF EXISTS primacy_fence, primacy_wal, primacy_sequences, primacy_merge CASCADE' \
                    -c 'DROP OWNED BY primacy, primacy_repair'
            done
            psql -c 'DROP ROLE primacy, primacy_repair'
            """
        );
        const string Rule = "host all postgres,primacy,primacy_repair [^ ]* scram-sha-256";
        foreach (var node in site.Stack.Nodes)
            await Systems.PostgresAsync(
                node,
                $"sed -i -e 's|\"{Rule}\",||' -e '/^{Rule}/d' {site.Manager.FileName} {site.Data}/pg_hba.conf"
            );
        await RunAsync($"{Apt} purge primacy\nrm -rf /etc/primacy /var/lib/primacy\nuserdel primacy");
    }

    /// <summary>Does some work in a maintenance window.</summary>
    public async Task InWindowAsync(string comment, Func<Task> work)
    {
        var start = Timeline.Now;
        await RunAsync($"primacy maintenance add orders --for 2h --comment '{comment}'");
        await work();
        await site.Hosts.WithinAsync(
            60,
            async () =>
                await ReadStatusAsync() is { } status
                && $"{status["state"]?["verdict"] ?? status["verdict"]}" == "healthy"
        );
        await RunAsync("primacy maintenance end orders");
        Windows.Add((start, Timeline.Now));
    }

    /// <summary>Runs a command as root on Primacy's host.</summary>
    public Task<string> RunAsync(string command) => Systems.RootAsync(Site.Watcher, command);

    /// <summary>Returns a cluster as <c>primacy status</c> shows it; null if the service does not respond.</summary>
    public async Task<JsonNode?> ReadStatusAsync(string cluster = "orders") =>
        await Systems.RunQuietlyAsync(Site.Watcher, "primacy status --output json 2>/dev/null || true")
            is ['[', ..] json
            ? JsonNode.Parse(json)?.AsArray().FirstOrDefault(one => $"{one?["cluster"]}" == cluster)
            : null;

    /// <summary>A configured pgpool needs no setting, unless the application has another address, too.</summary>
    async Task NameAddressesAsync()
    {
        if (site.Routers is [Pgpool])
            return;
        var addresses = string.Join(", ", site.Routers.Select(one => $"\"{one.Setting}\""));
        await RunAsync(
            $"grep -q '^ *writeAddresses' {Configuration} || "
                + $@"sed -i '/^    repair:/i\    writeAddresses: [{addresses}]' {Configuration}"
        );
    }

    Task WaitForServiceAsync() =>
        site.Hosts.UntilAsync(async () => await ReadStatusAsync() is not null, "the service responds");

    Task<string> GiveAnswersAsync()
    {
        site.Hosts.Write(Site.Watcher, "shop.txt", Shop.Decisions);
        return RunAsync("primacy recover orders --answers --decisions shop.txt");
    }

    Task<string> InstallPackageAsync(string host)
    {
        File.Copy(_package, Systems.PathOf(host, "/tmp/primacy.deb"), overwrite: true);
        return Systems.RootAsync(host, $"{Apt} install --reinstall /tmp/primacy.deb");
    }
}
