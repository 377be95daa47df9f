using Primacy.Saving.Copies;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary><c>primacy recover CLUSTER</c> after a real failover that the service has recorded.</summary>
public sealed class RecoverServiceTests
{
    const string Stock = "SELECT stock::text FROM products";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Recover_ResolvesTheAlert_UndoOpensIt_AndSavedWalWorksWithoutTheService()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(
            1,
            "CREATE TABLE products (id int PRIMARY KEY, stock int)",
            "INSERT INTO products VALUES (7, 40)",
            "CHECKPOINT"
        );
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        var directory = Path.GetDirectoryName(service.ConfigFile)!;
        var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password });
        Expect(await terminal.RecoverAsync(Orders()), 2, "orders has no open loss");
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, "UPDATE products SET stock = stock - 2");
        var last = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "UPDATE products SET stock = stock - 5");
        await service.NotifiedAsync("primacy recover orders");

        Expect(await terminal.RecoverAsync(Orders(), "decide", "1", "y"), 0, "back on node-2", "The alert is resolved");
        Assert.True(Assert.Single(await service.ReadMergedAsync()));
        await Eventually.Holds(ShowsWarningAsync, "the status shows the warning");
        await service.PageShowsAsync("/clusters/orders", "<code>primacy rescue ");
        Expect(
            await terminal.RecoverAsync(Orders("--yes")),
            2,
            "nothing more to merge",
            "A warning remains",
            "primacy dismiss orders/"
        );
        Assert.Equal("33", await servers.QueryAsync(2, Stock));
        Expect(await terminal.RecoverAsync(Orders("--undo"), "y"), 0, "Open losses:", "again: primacy recover orders");
        Assert.Equal("35", await servers.QueryAsync(2, Stock));
        await service.RestartAsync();
        await Eventually.Holds(() => service.Primaries is ["node-2"], "the primary is known");
        Expect(await terminal.RecoverAsync(Orders("--yes")), 0, "add public.products.stock");
        Assert.Equal("33", await servers.QueryAsync(2, Stock));

        // The service is not notified of this undo.
        string[] direct = ["--yes", "--primary", $"host=127.0.0.1 port={servers.Lab.Instances[1].Port}"];
        Expect(await terminal.RecoverAsync([.. direct, "--undo"]), 0);
        Expect(await terminal.RecoverAsync(Orders("--yes")), 0, "back on node-2");
        Assert.Equal("33", await servers.QueryAsync(2, Stock));

        var offline = Orders(direct);
        await service.StopAsync();
        Expect(await terminal.RecoverAsync([.. offline, "--undo"]), 0, "continuing without the service");
        Assert.Equal("35", await servers.QueryAsync(2, Stock));
        Directory.Delete(CopyCatalog.FindExports($"{directory}/state").Single().Directory, recursive: true);
        string[] wal = ["--from", $"{directory}/state", "--decisions", $"{directory}/state/decisions/orders.txt"];
        Expect(await terminal.RecoverAsync([.. offline, .. wal]), 3, "may be incomplete", "back on");
        Assert.Equal("33", await servers.QueryAsync(2, Stock));

        async Task<bool> ShowsWarningAsync()
        {
            var status = await service.GetAsync("/api/v1/clusters");
            // Until the next poll, it has the resolved alert. It must never be without either.
            Assert.Matches("are missing on node-2|may be unsaved", status);
            return status.Contains("may be unsaved", StringComparison.Ordinal);
        }

        string[] Orders(params string[] options) =>
            ["orders", "--url", $"{service.Address}", "--token-file", $"{directory}/token", .. options];
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_AfterTheQueriesOfAnExportHaveFailed_TakesTheRowsFromSavedWal()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(instances: 2, segmentMebibytes: 1));
        var servers = lab.Servers;
        var file = Path.Combine(servers.Lab.Instances[0].DataDirectory, "pg_hba.conf");
        var rules = await File.ReadAllTextAsync(file, Cancellation);
        await File.WriteAllTextAsync(file, $"host shop primacy all reject\n{rules}", Cancellation);
        await servers.RunAsync(1, "CREATE DATABASE shop", "SELECT pg_reload_conf()");
        await lab.RunAsync(1, "shop", "CREATE TABLE orders (id int PRIMARY KEY)", "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: propose");
        await FailoverRecordingTests.DetachAsync(servers);
        await lab.RunAsync(1, "shop", "INSERT INTO orders VALUES (1)", "INSERT INTO orders VALUES (2)");
        var last = await SplitRecorderTests.WriteSegmentsAsync(servers, 1, 1);
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        await servers.Lab.PromoteAsync(2, Cancellation);
        await service.ExportsAsync("not-covered.txt", "shop", "state/splits");
        await servers.Lab.KillAsync(1, Cancellation);
        await service.NotifiedAsync("are missing on node-2");
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password });

        var run = await terminal.RecoverAsync([
            "orders",
            "--url",
            $"{service.Address}",
            "--token-file",
            token,
            "--yes",
        ]);

        Assert.True(await lab.ListAsync(2, "shop", "TABLE orders") is "(1) (2)", $"{run}");
    }

    [Fact]
    public async Task Recover_PrimaryFailsACheckOfTheCluster_DoesNotLogInAsSuperuser()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        var (lab, primary) = (servers.Lab, servers.Lab.Instances[0]);
        var file = Path.Combine(primary.DataDirectory, "pg_hba.conf");
        var rules = await File.ReadAllTextAsync(file, Cancellation);
        // Like a server that only pretends to be the primary, it does not prove that it knows the password.
        await File.WriteAllTextAsync(file, $"host all dba samenet trust\n{rules}", Cancellation);
        await servers.RunAsync(1, "CREATE USER dba SUPERUSER", "SELECT pg_reload_conf()");
        await using var service = await ConfiguredRepairService.StartAsync(
            lab.Instances.Select(one => one.Port),
            lab.Password,
            "mode: propose",
            "connection: require_auth=scram-sha-256"
        );
        await Eventually.Holds(() => service.Primaries is ["node-1"], "the primary is known");
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        string[] cluster = ["orders", "--url", $"{service.Address}", "--token-file", token];
        string[] named = ["--primary", $"host=127.0.0.1 port={primary.Port}"];
        var terminal = new Terminal(new() { ["PGUSER"] = "dba" });

        string[][] ways = [cluster, [.. cluster, .. named], [.. named, "--config", service.ConfigFile]];
        foreach (var way in ways)
            Expect(await terminal.RecoverAsync([.. way, "--undo", "--yes"]), 1, "As dba on", "require_auth");
    }

    [Fact]
    public async Task Recover_PrimaryRequestsClearText_GetsThePasswordOnlyIfTheUserNamesOrAllowsIt()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        var (lab, primary) = (servers.Lab, servers.Lab.Instances[0]);
        var file = Path.Combine(primary.DataDirectory, "pg_hba.conf");
        var rules = await File.ReadAllTextAsync(file, Cancellation);
        await File.WriteAllTextAsync(file, $"host all dba samenet password\n{rules}", Cancellation);
        await servers.RunAsync(1, $"CREATE USER dba SUPERUSER PASSWORD '{lab.Password}'", "SELECT pg_reload_conf()");
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: propose");
        await Eventually.Holds(() => service.Primaries is ["node-1"], "the primary is known");
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        string[] undo = ["orders", "--url", $"{service.Address}", "--token-file", token, "--undo", "--yes"];
        var terminal = new Terminal(new() { ["PGUSER"] = "dba", ["PGPASSWORD"] = lab.Password });
        string[] allowed = [.. undo, "--primary", "require_auth=password"];
        await LabPolling.UntilAsync(async () => (await terminal.RecoverAsync(allowed)).Exit == 2);

        Expect(await terminal.RecoverAsync(undo), 1, "in clear text, which is not allowed");
        Expect(await terminal.RecoverAsync([.. undo, "--primary", $"host=127.0.0.1 port={primary.Port}"]), 2);
    }

    [Fact]
    public async Task Recover_DuringASplit_NamesItAndChangesNothing()
    {
        await using var lab = await LostMergeTests.StartAsync();
        await lab.Servers.Lab.StopAsync(3, Cancellation);
        await using var service = await ConfiguredRepairService.StartAsync(
            lab.Servers.Lab.Instances.Take(2).Select(one => one.Port),
            lab.Servers.Lab.Password,
            "mode: propose"
        );
        await Eventually.Holds(() => service.Primaries is ["node-1"], "the primary is known");
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        string[] orders = ["orders", "--url", $"{service.Address}", "--token-file", token];
        var terminal = new Terminal(new() { ["PGPASSWORD"] = lab.Servers.Lab.Password })
        {
            Meanwhile = async () =>
            {
                await lab.Servers.Lab.PromoteAsync(2, Cancellation);
                await Eventually.Holds(() => service.Primaries is [_, _], "the split is known");
            },
        };

        Expect(await terminal.RecoverAsync([.. orders, .. LostMergeTests.From(lab, 3)], "y"), 1, "end the split first");
        Assert.Equal("0", await lab.Servers.QueryAsync(1, "SELECT count(*)::text FROM orders"));
        Expect(await terminal.RecoverAsync(orders), 1, "end the split first");
    }
}
