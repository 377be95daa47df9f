using System.Text.RegularExpressions;
using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Cli;
using Primacy.Lab.Networking;
using Primacy.Lab.Servers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Mechanisms;
using Primacy.Tests.Notifications;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;

namespace Primacy.Tests.Documentation;

/// <summary>
/// Types the commands and answers of docs/rehearse.md. Servers 1 and 2 are production, and the network namespace of
/// server 3 is the clone's machine.
/// </summary>
public sealed partial class RehearsalTests : IAsyncDisposable
{
    const int Clone = 3;

    const string Rows = """
        SELECT concat_ws(' ', (SELECT stock FROM products), string_agg(customer, ' ' ORDER BY customer)) FROM orders
        """;

    const string Slots = """
        SELECT string_agg(concat_ws(' ', slot_name, CASE slot_type WHEN 'physical' THEN restart_lsn END), ', '
                          ORDER BY slot_name)
        FROM pg_replication_slots WHERE NOT temporary
        """;

    const string Subscribers = "SELECT count(*)::text FROM pg_stat_activity WHERE backend_type LIKE 'logical repl%'";

    readonly TemporaryDirectory _home = new();

    /// <summary>The working directory behind each prompt.</summary>
    readonly Dictionary<string, string> _directories = [];

    WalEvidenceLab _servers = null!;
    ConfiguredRepairService _service = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Lab => _servers.Lab;

    LabInstance Primary => Lab.Instances[0];

    string Archive => Path.Combine(Lab.Directory, "archive");

    [Fact]
    [Trait("Category", "Long")]
    public async Task Rehearsal_AsInTheManual_LeavesProductionAlone_AndItsAnswersDecideARealLoss()
    {
        NetworkNamespaces.OrSkip();
        Assert.SkipUnless(DebianTools.Exist, DebianTools.Missing);
        await StartProductionAsync();
        await StartServiceAsync();
        var slots = await SqlAsync(1, Slots);

        await FollowAsync("1. Copy the database");
        await FollowAsync("2. Cut the clone off, and promote it");
        await UseApplicationAsync();
        await FollowAsync("4. Export the missing transactions");
        var mistake = await TypeAsync("watcher#", "primacy recover --from lost --primary host=db1 --yes --auto");
        await FollowAsync("5. Recover them into the clone");
        Assert.Equal("33 ann bob carol tester", await SqlAsync(Clone, Rows));
        await FollowAsync("6. Read the report");
        var report = await File.ReadAllTextAsync(_home["rehearsal/report.html"], Cancellation);
        await FollowAsync("7. Keep the decisions for the real day");
        await FollowAsync("8. Clean up");

        Assert.True(mistake.Exit == 1 && mistake.Output.Contains("already has these transactions"), mistake.Output);
        Assert.Matches("(?is)^<!doctype html>.*lemon cake", report);
        Assert.Equal("38 ann bob carol", await SqlAsync(1, Rows));
        Assert.Equal("0", await SqlAsync(1, "SELECT count(*)::text FROM pg_namespace WHERE nspname ~ 'primacy'"));
        Assert.Equal(slots, await SqlAsync(1, Slots));
        var timelines = Directory.GetFiles(Archive).Select(file => Path.GetFileName(file)[..8]);
        Assert.Equal(["00000001"], timelines.Distinct());
        await _service.HealthyAsync();
        Assert.Empty(_service.Receiver.Bodies);

        await LoseAnOrderAsync();
        var real = await TypeAsync("watcher#", "primacy recover orders --yes");

        Assert.True(real.Exit == 0, real.Output);
        Assert.Equal("27 ann bob carol dave erin", await SqlAsync(2, Rows));
    }

    public async ValueTask DisposeAsync()
    {
        await (_service?.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_servers?.DisposeAsync() ?? ValueTask.CompletedTask);
        _home.Dispose();
    }

    /// <summary>Production has an archive, a former standby's settings, a subscription and a foreign table.</summary>
    async Task StartProductionAsync()
    {
        var options = new LabOptions
        {
            Name = LabFixture.UniqueName(),
            Network = LabNetworkKind.Namespaces,
            PostgresMajor = DebianTools.Major,
            WalSegmentMebibytes = 1,
        };
        var lab = await LabCluster.StartAsync(options, null, Cancellation);
        _servers = new(lab, WalEvidenceLab.ExaminerOf(lab));
        await lab.ServerOf(Clone).ClearAsync(Cancellation);
        ServerAccount.Choose().CreateDirectory(Archive);
        var login = $"host={Primary.Host} port={Primary.Port} user=postgres password={lab.Password}";
        // The manual asks for wal_keep_size during a rehearsal.
        await _servers.RunAsync(2, "ALTER SYSTEM SET wal_keep_size = '1GB'", "SELECT pg_reload_conf()");
        await _servers.RunAsync(
            1,
            "ALTER SYSTEM SET wal_keep_size = '1GB'",
            "ALTER SYSTEM SET wal_level = logical",
            "ALTER SYSTEM SET archive_mode = on",
            $"ALTER SYSTEM SET archive_command = 'cp %p {Archive}/%f'",
            $"ALTER SYSTEM SET restore_command = 'cp {Archive}/%f %p'",
            $"ALTER SYSTEM SET recovery_end_command = 'touch {Archive}/promoted'",
            $"ALTER SYSTEM SET primary_conninfo = '{login}'",
            "ALTER SYSTEM SET primary_slot_name = spare"
        );
        await lab.StopAsync(1, Cancellation);
        await lab.StartAsync(1, Cancellation);
        await _servers.RunAsync(
            1,
            "CREATE DATABASE shop",
            "CREATE DATABASE supplier",
            "CREATE TABLE t (x int)",
            "SELECT pg_create_physical_replication_slot('spare', true)"
        );
        await SqlAsync(1, "CREATE PUBLICATION prices", "supplier");
        await SqlAsync(1, "SELECT pg_create_logical_replication_slot('prices', 'pgoutput')::text", "supplier");
        await SqlAsync(
            1,
            $"""
            CREATE TABLE products (name text PRIMARY KEY, stock int);
            CREATE TABLE orders (id serial PRIMARY KEY, customer text, item text);
            INSERT INTO products VALUES ('tea', 40);
            CREATE SUBSCRIPTION prices CONNECTION '{login} dbname=supplier' PUBLICATION prices WITH (create_slot = off);
            CREATE EXTENSION postgres_fdw;
            CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw
                OPTIONS (host '{Primary.Host}', port '{Primary.Port}', dbname 'shop');
            CREATE USER MAPPING FOR postgres SERVER other OPTIONS (password '{lab.Password}');
            CREATE FOREIGN TABLE remote_products (stock int) SERVER other OPTIONS (table_name 'products')
            """
        );
        Assert.Equal("40", await SqlAsync(1, "SELECT stock::text FROM remote_products"));
        await _servers.CatchUpAsync(1, 2);
    }

    async Task StartServiceAsync()
    {
        var members = Lab
            .Instances.Take(2)
            .Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.Port} }}");
        _service = new([], Lab.Password, await RecordingReceiver.Start());
        _service.Load(
            $"""
            clusters:
              - name: orders
                instances: [{string.Join(", ", members)}]
                user: postgres
                password: "{Lab.Password}"
                timeout: 20s
                managers: none
                repair: protect
            """
        );
        await _service.RestartAsync();
        await _service.HealthyAsync();
    }

    async Task UseApplicationAsync()
    {
        await OrderAsync(1, "ann", "coffee beans");
        await OrderAsync(1, "bob", "lemon cake");
        await OrderAsync(1, "carol", "tea", 2);
        await OrderAsync(Clone, "bob", "lemon cake");
        await OrderAsync(Clone, "tester", "tea", 5);
        var refused = await Assert.ThrowsAsync<PostgresException>(() => SqlAsync(Clone, "DELETE FROM remote_products"));
        Assert.Equal(PostgresErrorCodes.SqlClientUnableToEstablishSqlConnection, refused.SqlState);
        Assert.NotEqual("0", await SqlAsync(1, Subscribers));
        Assert.Equal("0", await SqlAsync(Clone, Subscribers));
    }

    async Task LoseAnOrderAsync()
    {
        await FailoverRecordingTests.DetachAsync(_servers);
        await OrderAsync(1, "dave", "tea", 4);
        var last = await SplitRecorderTests.WriteSegmentsAsync(_servers, 1, 1);
        await Eventually.Holds(() => _service.HasRecorded(last), "the WAL is recorded");
        await Lab.KillAsync(1, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await OrderAsync(2, "erin", "tea", 7);
        await _service.NotifiedAsync("primacy recover orders");
    }

    Task<string?> OrderAsync(int server, string customer, string item, int amount = 1) =>
        SqlAsync(
            server,
            $"""
            INSERT INTO orders (customer, item) VALUES ('{customer}', '{item}');
            UPDATE products SET stock = stock - {amount} WHERE name = '{item}'
            """
        );

    /// <summary>The clone listens on the primary's port, because all commands get that as PGPORT.</summary>
    async Task<string?> SqlAsync(int number, string sql, string database = "shop")
    {
        var server = Lab.Instances[number - 1];
        await using var connection = new NpgsqlConnection(
            $"Host={server.Host};Port={(number == Clone ? Primary : server).Port};Database={database};"
                + $"Username=postgres;Password={Lab.Password};Pooling=false;Timeout=60"
        );
        await connection.OpenAsync(Cancellation);
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync(Cancellation) as string;
    }

    async Task FollowAsync(string heading)
    {
        var section = ManualText.Section("rehearse", heading);
        var answers = new Queue<string>(Answer().Matches(section).Select(answer => answer.Groups[1].Value));
        foreach (Match line in Command().Matches(section))
        {
            var command = line.Groups["command"].Value;
            var (exit, output) = await TypeAsync(line.Groups["prompt"].Value, command, answers);
            // The repeated order keeps waiting.
            var expected = command.StartsWith("primacy recover --from", StringComparison.Ordinal) ? 3 : 0;
            Assert.True(exit == expected, $"{line} ended with {exit}:\n{output}");
        }
        Assert.Empty(answers);
    }

    /// <summary>Runs a command in a terminal, on the machine and as the user that its prompt names.</summary>
    async Task<(int Exit, string Output)> TypeAsync(string prompt, string documented, Queue<string>? answers = null)
    {
        var clone = Lab.Instances[Clone - 1];
        var command = documented
            .Replace("db1", Primary.Host)
            .Replace("clone", clone.Host)
            .Replace("10.0.0.5", Subnet.Outside(clone.Host[..clone.Host.LastIndexOf('.')]))
            .Replace("/var/lib/postgresql/rehearsal", clone.DataDirectory);
        var home = prompt is "watcher#" ? _home.Path : Lab.Directory;
        var directory = _directories.GetValueOrDefault(prompt, home);
        if (command.Split(' ') is ["cd", var target])
            _directories[prompt] = Path.GetFullPath(target, directory);
        string[] shell =
        [
            .. prompt is "watcher#" ? [] : Lab.Network.CommandPrefix(Clone),
            .. prompt is "clone$" ? ServerAccount.Choose().Switched() : [],
            "env",
            $"PATH={Path.GetDirectoryName(TestedProgram.Path)}:{Lab.PostgresDirectory}:"
                + Environment.GetEnvironmentVariable("PATH"),
            $"HOME={home}",
            $"XDG_STATE_HOME={home}",
            $"PGPORT={Primary.Port}",
            $"PGPASSWORD={Lab.Password}",
            "PGCONNECT_TIMEOUT=60",
            $"PRIMACY_URL={_service.Address}",
            $"PRIMACY_TOKEN_FILE={Path.GetDirectoryName(_service.ConfigFile)}/token",
            "TERM=dumb",
            "sh",
        ];
        using var screen = new StringWriter();
        var terminal = new DemoTerminal(
            new(screen, TimeProvider.System),
            _ => answers is { Count: > 0 } ? answers.Dequeue() : "q"
        );
        var exit = await terminal.RunAsync([.. shell, "-ec", command], directory, Cancellation);
        TestContext.Current.TestOutputHelper?.WriteLine($"{prompt} {command}\n{screen}");
        return (exit, $"{screen}");
    }

    [GeneratedRegex(@"^(?<prompt>\w+[$#]) (?<command>.*<<'END'\n(?s:.*?)\nEND|.*)$", RegexOptions.Multiline)]
    private static partial Regex Command();

    [GeneratedRegex(@"\]:? (\w[\w ]*)$", RegexOptions.Multiline)]
    private static partial Regex Answer();
}
