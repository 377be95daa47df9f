using System.Net;
using System.Runtime.Versioning;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Monitoring;
using Primacy.Notifications.Webhook;
using Primacy.Postgres;
using Primacy.Repair;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class ConfigurationFileTests : IDisposable
{
    /// <summary>Contains almost all keys.</summary>
    const string Everything = """
        listen: 0.0.0.0:9000
        state: state
        notify:
          - webhook: http://alerts:9093/hook
          - webhook: https://u:p@other/x
        defaults:
          user: primacy
          port: 5433
          passwordFile: secrets/pw
          interval: 1s
          timeout: 1m
          for: { no-primary: 20s, blind: 1h }
        clusters:
          - name: orders
            instances:
              - db1
              - db2:5434
              - { name: third, host: 10.0.0.3, port: 5435 }
              - "[::1]"
              - /run/pg:7
            database: app
            interval: 50ms
            switchoverTolerance: 10s
            keepFiringFor: 0
            for:
              no-primary: 1m30s
          - name: stock.eu_1
            connection: postgresql://me:secret@s1,s2/db
          - name: solo
            host: h9
            sslmode: disable
        """;

    readonly string _directory = Directory.CreateTempSubdirectory("primacy-config-").FullName;

    [Fact]
    public void Load_MinimalFile_UsesDefaults()
    {
        var options = Valid(
            """
            clusters:
              - name: orders
                connection: host=db1,db2,db3 user=primacy
            """
        );

        var cluster = Assert.Single(options.Clusters);
        Assert.Equal("orders", cluster.Name);
        Assert.Equal(["db1:5432", "db2:5432", "db3:5432"], cluster.Instances.Select(i => i.Instance.Id.Name));
        Assert.Equal(TimeSpan.FromMilliseconds(200), cluster.Interval);
        Assert.Equal(TimeSpan.FromSeconds(2), cluster.Timeout);
        Assert.Equal(ClusterPolicy.Default, cluster.Policy);
        Assert.Equal(WatchOptions.ListenDefault, options.Listen);
        Assert.Equal("/home/me/.local/state/primacy", options.StateDirectory);
    }

    [Fact]
    public void Load_FullFile_SetsAllOptions()
    {
        var options = Valid(Everything);

        Assert.Equal(new IPEndPoint(IPAddress.Any, 9000), options.Listen);
        Assert.Equal(Path.Combine(_directory, "state"), options.StateDirectory);
        Assert.Equal(["http://alerts:9093", "https://other"], options.Webhooks.Select(w => w.Name));
        var orders = options.Clusters[0];
        Assert.Equal(
            ["db1:5433", "db2:5434", "third", "[::1]:5433", "/run/pg:7"],
            orders.Instances.Select(i => i.Instance.Id.Name)
        );
        Assert.Equal(
            ("10.0.0.3", 5435),
            orders.Instances[2].Connection is var third ? (third.Host, third.Port) : default
        );
        Assert.All(orders.Instances, i => Assert.Equal("app", i.Connection.Database));
        Assert.All(orders.Instances, i => Assert.Equal("primacy", i.Connection.User));
        Assert.All(
            orders.Instances,
            i => Assert.Equal(Path.Combine(_directory, "secrets/pw"), i.Connection.PasswordFile)
        );
        Assert.Equal(TimeSpan.FromMilliseconds(50), orders.Interval);
        Assert.Equal(TimeSpan.FromMinutes(1), orders.Timeout);
        Assert.Equal(TimeSpan.FromSeconds(10), orders.Policy.Analysis.SwitchoverTolerance);
        Assert.Equal(TimeSpan.Zero, orders.Policy.Incidents.KeepFiringForCode(VerdictCode.Blind));
        Assert.Equal(TimeSpan.FromSeconds(90), orders.Policy.Incidents.For(VerdictCode.NoPrimary));
        Assert.Equal(TimeSpan.FromHours(1), orders.Policy.Incidents.For(VerdictCode.Blind));
        var stock = options.Clusters[1].Instances[1].Connection;
        Assert.Equal(
            ("s2", 5432, "me", "secret", null),
            (stock.Host, stock.Port, stock.User, stock.Password, stock.PasswordFile)
        );
        Assert.Equal(SslMode.Disable, options.Clusters[2].Instances[0].Connection.SslMode);
    }

    [Theory]
    [InlineData("observe", "{}", false)]
    [InlineData("propose", "{}", true)]
    [InlineData("protect", "{}", true)]
    [InlineData("propose", "{ exportRows: false }", false)]
    public void Load_Mode_SavesRowsUnlessDeclined_AndLeavesNoGap(string mode, string splits, bool savesRows)
    {
        var options = Valid(
            $$"""
            splits: {{splits}}
            clusters: [{ name: a, host: db1, repair: {{mode}} }]
            """
        );

        Assert.Equal(savesRows, options.Splits.PolicyOf(options.Clusters[0]).SavesRows);
        Assert.Equal(0, options.Clusters[0].RepairOptions.SequenceGap);
    }

    [Fact]
    public void Load_DurationInDays_IsAccepted() =>
        Assert.Equal(
            TimeSpan.FromDays(2),
            Valid("clusters: [{ name: a, host: db1, repair: { rejoinTimeout: 2d } }]")
                .Clusters[0]
                .RepairOptions.RejoinTimeout
        );

    [Fact]
    public void Load_For_AcceptsOneDurationOrDurationsByVerdict()
    {
        var options = Valid(
            """
            defaults: { for: 5m, keepFiringFor: { replication-broken: 10m } }
            clusters:
              - { name: a, connection: host=a1 }
              - { name: b, connection: host=b1, for: { blind: 1m }, keepFiringFor: 1s }
            """
        );
        var (a, b) = (options.Clusters[0].Policy.Incidents, options.Clusters[1].Policy.Incidents);

        Assert.Equal(TimeSpan.FromMinutes(5), a.For(VerdictCode.MultiplePrimaries));
        Assert.Equal(TimeSpan.FromMinutes(5), b.For(VerdictCode.MultiplePrimaries));
        Assert.Equal(TimeSpan.FromMinutes(1), b.For(VerdictCode.Blind));
        Assert.Equal(TimeSpan.FromMinutes(10), a.KeepFiringForCode(VerdictCode.ReplicationBroken));
        Assert.Equal(TimeSpan.FromSeconds(5), a.KeepFiringForCode(VerdictCode.Blind));
        Assert.Equal(TimeSpan.FromSeconds(1), b.KeepFiringForCode(VerdictCode.ReplicationBroken));
    }

    [Fact]
    public void Load_WithoutRepair_OnlyObserves()
    {
        var options = Valid(
            """
            kubernetes: true
            clusters: [{ name: a, host: a1 }, { name: b, host: b1, repair: propose }]
            """
        );
        Assert.False(options.IsRepairOff);
        Assert.Equal([RepairMode.Observe, RepairMode.Propose], options.Clusters.Select(cluster => cluster.Repair));
        Assert.Equal(RepairMode.Observe, options.Discovered!.Template.Repair);
    }

    [Fact]
    public void Load_Repair_IsSetByClusterDefaultsAndGlobalSwitch()
    {
        var options = Valid(
            """
            repair: off
            defaults: { repair: propose }
            kubernetes: { repair: observe }
            clusters: [{ name: a, host: a1 }, { name: b, host: b1, repair: observe }]
            """
        );
        Assert.True(options.IsRepairOff);
        Assert.Equal([RepairMode.Propose, RepairMode.Observe], options.Clusters.Select(cluster => cluster.Repair));
        Assert.Equal(RepairMode.Observe, options.Discovered!.Template.Repair);
        Assert.Equal(
            RepairMode.Propose,
            Valid("{ defaults: { repair: propose }, kubernetes: { namespaces: [db] } }").Discovered!.Template.Repair
        );
    }

    [Fact]
    public void Load_RepairLogin_IsInheritedApartFromMode()
    {
        var options = Valid(
            """
            web: { actors: [anna] }
            defaults: { repair: { user: fencer, passwordFile: /secret } }
            kubernetes: { repair: propose }
            clusters: [{ name: a, host: a1, repair: propose }, { name: b, host: b1, repair: { user: other } }]
            """
        );
        Assert.Equal([RepairMode.Propose, RepairMode.Observe], options.Clusters.Select(cluster => cluster.Repair));
        var (login, other) = (new RepairLogin("fencer", "/secret"), new RepairLogin("other", null));
        Assert.Equal([login, other], options.Clusters.Select(cluster => cluster.RepairLogin));
        Assert.Equal(
            (RepairMode.Propose, login),
            (options.Discovered!.Template.Repair, options.Discovered.Template.RepairLogin)
        );
    }

    [Theory]
    [InlineData("web: { actors: [anna] }", false)]
    [InlineData("web: { approvers: [anna] }", false)]
    [InlineData("web: { read: open }", true)]
    [InlineData("repair: off", false)]
    public void Load_RepairWithoutApprover_IsAWarning(string line, bool isWarned)
    {
        var file = Write($"{line}\nclusters: [{{ name: a, host: a1, repair: propose }}]");

        var loaded = new ConfigurationSource(
            new CommandLineSettings { ConfigFile = file },
            TestEnvironment.Nothing
        ).Load();

        Assert.Equal(
            isWarned,
            loaded.Warnings.Any(one => one.Message.StartsWith("no user may approve", StringComparison.Ordinal))
        );
    }

    [Fact]
    public void Load_CommandLine_OverridesAndExtendsFile()
    {
        var file = Write(
            """
            listen: none
            state: here
            clusters:
              - { name: a, connection: host=a1, interval: 2s }
            """
        );
        var settings = new CommandLineSettings
        {
            ConfigFile = file,
            Connections = ["host=b1", "host=c1"],
            Names = ["bee"],
            Interval = "100ms",
            Listen = ":0",
            State = "there",
            Webhooks = ["http://w"],
        };

        var loaded = new ConfigurationSource(settings, TestEnvironment.Nothing).Load();

        var options = Assert.IsType<LoadedConfiguration.Valid>(loaded).Options;
        Assert.Equal(["a", "bee", "c1"], options.Clusters.Select(c => c.Name));
        Assert.All(options.Clusters, c => Assert.Equal(TimeSpan.FromMilliseconds(100), c.Interval));
        Assert.Equal(new IPEndPoint(IPAddress.Any, 0), options.Listen);
        Assert.Equal("/work/there", options.StateDirectory);
        Assert.Equal(new WebhookOptions(new Uri("http://w")), Assert.Single(options.Webhooks));
    }

    [Fact]
    public void Load_ListenNone_DisablesListener() =>
        Assert.Null(Valid("listen: none\nclusters: [{name: a, host: h}]").Listen);

    [Fact]
    public void Load_ConnectionWithoutHost_UsesLibpqDefault() =>
        Assert.Equal(
            "/var/run/postgresql",
            Valid("clusters: [{name: a, connection: user=x}]").Clusters[0].Instances[0].Connection.Host
        );

    [Fact]
    public void Load_SupportsAnchorsAndAliases() =>
        Assert.Equal(
            "me2",
            Valid("defaults: {user: &u me2}\nclusters: [{name: a, host: h, user: *u}]")
                .Clusters[0]
                .Instances[0]
                .Connection.User
        );

    [Theory]
    [InlineData("clusters: [{name: a, host: h, password: secret}]")]
    [InlineData("kubernetes: { password: secret, namespaces: [shop] }")]
    [InlineData("{ notify: [{ webhook: 'https://u:p@alerts' }], clusters: [{ name: a, host: h }] }")]
    [InlineData("clusters: [{name: a, host: h, passwordFile: primacy.yaml}]")]
    [UnsupportedOSPlatform("windows")]
    public void Load_WorldReadablePassword_Warns(string yaml)
    {
        var path = Write(yaml);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        var source = new ConfigurationSource(new CommandLineSettings { ConfigFile = path }, TestEnvironment.Nothing);

        Assert.Contains("contains a password", Assert.Single(source.Load().Warnings).Message, StringComparison.Ordinal);

        File.SetUnixFileMode(path, UnixFileMode.UserRead);
        Assert.Empty(source.Load().Warnings);
    }

    [Fact]
    public void Load_MissingFile_ReportsOneError()
    {
        var source = new ConfigurationSource(
            new CommandLineSettings { ConfigFile = "/no/such.yaml" },
            TestEnvironment.Nothing
        );

        var invalid = Assert.IsType<LoadedConfiguration.Invalid>(source.Load());

        Assert.Equal("/no/such.yaml: cannot read the file: no such file", Assert.Single(invalid.Errors).ToString());
    }

    [Fact]
    public void Load_AfterChange_ReadsFileAgain()
    {
        var path = Write("clusters: [{name: a, host: h}]");
        var source = new ConfigurationSource(new CommandLineSettings { ConfigFile = path }, TestEnvironment.Nothing);
        Assert.IsType<LoadedConfiguration.Valid>(source.Load());

        File.WriteAllText(path, "clusters: [{name: B, host: h}]");
        Assert.IsType<LoadedConfiguration.Invalid>(source.Load());

        File.WriteAllText(path, "clusters: [{name: b, host: h}]");
        Assert.Equal("b", Assert.IsType<LoadedConfiguration.Valid>(source.Load()).Options.Clusters[0].Name);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    WatchOptions Valid(string yaml)
    {
        var source = new ConfigurationSource(
            new CommandLineSettings { ConfigFile = Write(yaml) },
            TestEnvironment.Nothing
        );
        var loaded = source.Load();
        if (loaded is LoadedConfiguration.Invalid invalid)
            Assert.Fail(string.Join('\n', invalid.Errors));
        return Assert.IsType<LoadedConfiguration.Valid>(loaded).Options;
    }

    string Write(string yaml)
    {
        var path = Path.Combine(_directory, "primacy.yaml");
        File.WriteAllText(path, yaml);
        return path;
    }
}
