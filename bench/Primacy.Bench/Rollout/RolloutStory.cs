using System.Text.Json.Nodes;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rollout;

/// <summary>The steps of a roll-out. Each ends by asking the clients and the person on call.</summary>
internal sealed class RolloutStory(Fleet fleet, Playbook playbook, Timeline timeline) : IAsyncDisposable
{
    public const int PagesMax = 3;
    public const int SplitSecondsMax = 15;

    const string Removal = "--extra-vars 'primacy_state=absent primacy_purge=true'";

    /// <summary>Prints a member's schemas, roles, slots, and the files that a hook may change.</summary>
    const string Description = """
        cd / && runuser -u postgres -- pg_dumpall --schema-only | grep -Ev '^\\(un)?restrict '
        runuser -u postgres -- psql -XAtc "SELECT slot_name FROM pg_replication_slots WHERE slot_name ~ 'primacy'"
        find /etc/{patroni,repmgr.conf} /usr/lib/postgresql/15/bin -type f -exec md5sum {} + 2>/dev/null | sort || true
        find /etc /usr/{bin,share} /var/{cache,lib} -maxdepth 4 \( -iname '*primacy*' -o -name '*.hooks' -o -name '*.rescue' \)
        getent passwd primacy || true
        """;

    static readonly FleetCluster Orders = new("orders", PeerKind.Patroni, Size: 3);
    static readonly FleetCluster Tenants = new("tenants", PeerKind.Patroni, Tenants: 50);
    static readonly FleetCluster Billing = new("billing", PeerKind.Repmgr);

    readonly AlertReceiver _onCall = new(timeline);
    readonly Dictionary<string, Application> _applications = fleet.Clusters.ToDictionary(
        one => one.Name,
        one => new Application(fleet, one)
    );
    readonly Dictionary<string, string> _before = [];

    /// <summary>The number of notifications that earlier steps have judged.</summary>
    int _judged;

    /// <summary>The clusters in which something happens.</summary>
    public static FleetCluster[] Clusters => [Orders, Tenants, Billing];

    public int Commits => _applications.Values.Sum(one => one.Orders.Count);

    public (string Name, Func<Task> Run)[] ListSteps(string system, string package) =>
        [
            ("hosts", () => CreateAsync(system, package)),
            ("read-only", ObserveAsync),
            ("protection", ProtectAsync),
            ("switchover", SwitchOverAsync),
            ("crash", CrashAsync),
            ("split", SplitAsync),
            ("rotation", RotateAsync),
            ("removal", RemoveAsync),
        ];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_applications.Values.Select(one => one.DisposeAsync().AsTask()));
        _onCall.Dispose();
    }

    async Task CreateAsync(string system, string package)
    {
        _onCall.Start(Fleet.Outside);
        await fleet.CreateAsync(system, _onCall.Url);
        await playbook.CreateAsync(package);
        foreach (var application in _applications.Values)
            application.Start();
        await JudgeClientsAsync();
        foreach (var member in fleet.Members)
            _before[member] = (await Fleet.TryAsync(member, Description)).Require();
    }

    async Task ObserveAsync()
    {
        await playbook.ApplyAsync([Fleet.Watcher]);
        await JudgeAsync("watched");
        foreach (var member in fleet.Members)
        {
            var now = (await Fleet.TryAsync(member, Description)).Require();
            var changes = now.Split('\n').Except(_before[member].Split('\n'));
            // Only the role and its privileges are new.
            Require(
                changes.All(line => line.Split(' ') is ["--" or "GRANT", ..] or ["CREATE" or "ALTER", "ROLE", ..]),
                $"The mode observe has changed {member}: {string.Join('\n', changes)}"
            );
            const string CanRead =
                "SELECT rolreplication OR has_table_privilege(oid, (SELECT min(oid) FROM pg_class "
                + "WHERE relname = 'orders'), 'SELECT') FROM pg_roles WHERE rolname = 'primacy'";
            Require(await Fleet.SqlAsync(member, CanRead, Application.Database) is "f", "The role can read rows.");
        }
    }

    async Task ProtectAsync()
    {
        await playbook.SetModeAsync("protect");
        await playbook.ApplyAsync([Fleet.Watcher, .. fleet.Members]);
        await JudgeAsync("protected");

        // A privilege that someone has revoked is found, and granted again.
        await Fleet.SqlAsync(await Fleet.WaitUntilWholeAsync(Orders), "REVOKE pg_read_all_data FROM primacy");
        await playbook.ApplyAsync([Fleet.Watcher], $"--limit {Fleet.Watcher}");
        await JudgeAsync("protected");
    }

    async Task SwitchOverAsync()
    {
        var former = await Fleet.WaitUntilWholeAsync(Orders);
        var next = Orders.Members.First(one => one != former);
        await fleet.RunAsync(former, $"patronictl -c /etc/patroni/config.yml switchover --candidate {next} --force");
        await _applications[Orders.Name].WaitForCommitsAsync(5, member => member == next);
        await JudgeAsync("protected");
    }

    async Task CrashAsync()
    {
        var former = await LoseCommitsAsync(Tenants);
        var (exitCode, log) = await playbook.PlayAsync($"{Removal} --limit {Fleet.Watcher}");
        Require(
            exitCode != 0 && log.Contains("These incidents are open: ", StringComparison.Ordinal),
            "The role has not refused a removal during a loss."
        );
        await fleet.BootAsync(former);
        await Fleet.WaitUntilWholeAsync(Tenants);
        await RecoverAsync(Tenants);
        await JudgeAsync("protected", Tenants);
    }

    async Task SplitAsync()
    {
        var former = await LoseCommitsAsync(Billing);
        JudgePages(Billing);
        var returned = Timeline.Now;
        await fleet.BootAsync(former);
        await Fleet.UntilAsync(() => _onCall.Firing.Any(one => one.IsSplit), "Alertmanager pages the split");
        await Fleet.UntilAsync(
            async () => (await Fleet.TrySqlAsync(former, "SHOW default_transaction_read_only")).Output.Trim() is "on",
            $"{former} is fenced"
        );
        await fleet.RunAsync(Fleet.Watcher, "primacy status || true");
        await RecoverAsync(Billing);
        // With PostgreSQL's defaults, either server may have removed the WAL that a rewind needs, so this clones.
        await fleet.RunAsync(
            former,
            $"""
            primary='host={Billing.Members[
                1
            ]} user=repmgr dbname=repmgr sslmode=verify-full sslrootcert=/etc/tls/ca.crt'
            repmgr() ( cd / && runuser -u postgres -- repmgr "$@" )
            systemctl stop postgresql@15-{Billing.Name}
            repmgr standby clone --force --fast-checkpoint -d "$primary"
            systemctl start postgresql@15-{Billing.Name}
            repmgr standby register --force
            systemctl restart repmgrd
            """
        );
        double[] times =
        [
            .. _applications[Billing.Name]
                .Orders.Where(one => one.Member == former && one.At > returned)
                .Select(one => one.At),
        ];
        var seconds = times is [] ? 0 : times[^1] - times[0];
        Console.WriteLine($"  the second primary acknowledged {times.Length} commits in {seconds:0.0} s");
        Require(seconds <= SplitSecondsMax, "The second primary was fenced too late.");
        await JudgeAsync("protected", Billing);
    }

    async Task RotateAsync()
    {
        await playbook.RenewSecretsAsync("second");
        await playbook.ApplyAsync([Fleet.Watcher]);
        await JudgeAsync("protected");
        await fleet.RunAsync(
            Fleet.Control,
            """
            served=$(openssl s_client -connect watcher:9432 -CAfile /etc/tls/ca.crt -verify_return_error </dev/null |
                openssl x509 -noout -serial)
            [[ $served == $(openssl x509 -in /shared/project/files/watcher.crt -noout -serial) ]]
            """
        );
        await fleet.RunAsync(Fleet.Watcher, "primacy config check --connect");
        foreach (var cluster in fleet.Clusters)
            Require(
                await CanLogInAsync(cluster, "second") && !await CanLogInAsync(cluster, "first"),
                $"{cluster.Name} does not have the new password."
            );
    }

    async Task RemoveAsync()
    {
        await playbook.ApplyAsync([Fleet.Watcher, .. fleet.Members], Removal);
        await JudgeClientsAsync();
        JudgePages(null);
        foreach (var member in fleet.Members)
        {
            string[] before = _before[member].Split('\n');
            string[] now = (await Fleet.TryAsync(member, Description)).Require().Split('\n');
            Require(
                before.SequenceEqual(now),
                $"{member} differs from before: {string.Join('\n', now.Except(before).Concat(before.Except(now)))}"
            );
        }
        await fleet.RunAsync(Fleet.Watcher, "! ls -d /{etc,var/lib,usr/bin}/primacy 2>/dev/null | grep .");
    }

    /// <summary>Cuts the power of a primary whose standbys lag, and returns that member after the failover.</summary>
    async Task<string> LoseCommitsAsync(FleetCluster cluster)
    {
        var (application, former) = (_applications[cluster.Name], await Fleet.WaitUntilWholeAsync(cluster));
        var senders = await Fleet.SqlAsync(
            former,
            "SELECT string_agg(pid::text, ' ') FROM pg_stat_replication WHERE usename IN ('replicator', 'repmgr')"
        );
        await fleet.RunAsync(former, $"kill -STOP {senders}");
        await application.WaitForCommitsAsync(20, member => member == former);
        await fleet.PowerOffAsync(former);
        await application.WaitForCommitsAsync(20, member => member != former);
        var (missing, _) = await application.CompareAsync(cluster.Members.First(one => one != former));
        Console.WriteLine($"  the failover lost {missing} commits");
        Require(missing > 0, "The failover has lost nothing.");
        await Fleet.UntilAsync(() => _onCall.Firing.Any(one => one.IsLoss), "Alertmanager pages the loss");
        return former;
    }

    /// <summary>
    /// Runs <c>recover</c> as the alert prints it, again if the hook's copy arrives later. A client can commit on the
    /// new primary before the gap in its sequences. A lost row with the same ID then waits until new IDs are allowed.
    /// </summary>
    Task RecoverAsync(FleetCluster cluster) =>
        Fleet.UntilAsync(
            async () =>
            {
                await fleet.RunAsync(
                    Fleet.Watcher,
                    $"""
                    export PGPASSWORD=postgres-s3cret
                    primacy recover {cluster.Name} --yes || (($? != 3)) ||
                        echo 'sequence *.* default' | primacy recover {cluster.Name} --yes --decisions - || true
                    """
                );
                var primary = _applications[cluster.Name].Orders.Last().Member;
                return (await _applications[cluster.Name].CompareAsync(primary)).Missing == 0;
            },
            $"the lost commits of {cluster.Name} are back"
        );

    /// <param name="paged">The cluster that has had a fault; null after planned work.</param>
    async Task JudgeAsync(string protection, FleetCluster? paged = null)
    {
        await JudgeClientsAsync();
        try
        {
            await Fleet.UntilAsync(
                async () => _onCall.Firing is [] && await HasStatusAsync(protection),
                $"all clusters are healthy and {protection}, and all alerts are resolved"
            );
        }
        finally
        {
            await fleet.RunAsync(Fleet.Watcher, "primacy status || true");
        }
        JudgePages(paged);
    }

    async Task<bool> HasStatusAsync(string protection) =>
        (await Fleet.TryAsync(Fleet.Watcher, "primacy status --output json && primacy incidents --output json")).Output
            is ['[', ..] text
        && text.TrimEnd().EndsWith("[]", StringComparison.Ordinal)
        && JsonNode.Parse(text.TrimEnd()[..^2]) is JsonArray clusters
        && clusters.Count == fleet.Clusters.Count
        && clusters.All(one => $"{one!["verdict"]} {one["protection"]?["level"]}" == $"healthy {protection}");

    async Task JudgeClientsAsync()
    {
        foreach (var application in _applications.Values)
        {
            var primary = await Fleet.WaitUntilWholeAsync(application.Cluster);
            await application.WaitForCommitsAsync(1, member => member == primary);
            var (missing, wrong) = await application.CompareAsync(primary);
            Require(missing + wrong == 0, $"{primary} lacks {missing} orders, and has {wrong} twice or in part.");
        }
    }

    void JudgePages(FleetCluster? paged)
    {
        var received = _onCall.Alerts.ToArray();
        ReceivedAlert[] pages = [.. received[_judged..].Where(one => one is { IsFiring: true, IsCritical: true })];
        _judged = received.Length;
        var names = $"[{string.Join(", ", pages.Select(one => one.Name))}]";
        Console.WriteLine($"  Alertmanager paged {names}");
        Require(
            paged is null
                ? pages is []
                : pages.Length is > 0 and <= PagesMax
                    && pages.All(one => one.Incident.StartsWith($"{paged.Name}/", StringComparison.Ordinal)),
            $"Alertmanager has sent these pages: {names}"
        );
    }

    static async Task<bool> CanLogInAsync(FleetCluster cluster, string generation)
    {
        var command = $"""
            read -r PGPASSWORD <<'END'
            {Playbook.PasswordOf(generation)}
            END
            PGPASSWORD=$PGPASSWORD psql -w -c SELECT 'host={cluster.Members[0]} user=primacy dbname=postgres'
            """;
        return (await Fleet.TryAsync(Fleet.Control, command)).ExitCode == 0;
    }

    static void Require(bool condition, string fault)
    {
        if (!condition)
            throw new LabException(fault);
    }
}
