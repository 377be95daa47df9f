using System.Text.RegularExpressions;
using Primacy.Lab.Cli;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Tests.Lab;
using Primacy.Tests.Mechanisms;
using Xunit;

namespace Primacy.Tests.Documentation;

/// <summary>
/// Types the commands of docs/restore.md, with a backup before the mistake and one after it. The judge is the dump of
/// a database that has got the same work without the mistake.
/// </summary>
public sealed partial class RestoreGuideTests : IAsyncDisposable
{
    const string Shop = """
        CREATE TABLE products (id int PRIMARY KEY, price int, stock int);
        CREATE TABLE orders (id serial PRIMARY KEY, product int REFERENCES products, note text);
        INSERT INTO products SELECT generate_series(1, 19), 5, 100
        """;

    /// <summary>Ordinary work of the mistake's size, which must not hide it.</summary>
    const string Delivery = "UPDATE products SET stock = stock + 1 WHERE id <= 6";

    const string Order = """
        INSERT INTO orders (product, note) SELECT 7, count(*) FROM orders;
        UPDATE products SET stock = stock - 1 WHERE id = 7
        """;

    const string Mistake = "UPDATE products SET price = 0";

    const string Functions = """
        pg_ctlcluster() { pg_ctl -D ~/data -l ~/log -t 300 "$3" </dev/null >/dev/null || { cat ~/log; false; }; }
        """;

    readonly TemporaryDirectory _home = new();
    readonly ServerAccount _account = ServerAccount.Choose();
    readonly int _port = FreePort.Take();
    string _backup = "";
    string _listedMistake = "";
    bool _readsDirectory;

    [Fact]
    public Task Restore_WithAnEncryptedPgBackRest_LosesOnlyTheMistake() =>
        RestoreWithPgBackRestAsync("repo1-cipher-type=aes-256-cbc\nrepo1-cipher-pass=example");

    [Fact]
    [Trait("Category", "Repetition")]
    public Task Restore_FromTheDirectoryOfAPlainPgBackRest_LosesOnlyTheMistake()
    {
        _readsDirectory = true;
        return RestoreWithPgBackRestAsync("");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Restore_WithAStreamingBarman_LosesOnlyTheMistake()
    {
        await StartAsync("/usr/bin/barman", "");
        _account.WriteFile(
            _home[".barman.conf"],
            $"""
            [barman]
            barman_user = {_account.Name}
            barman_home = {_home["barman"]}
            log_file = {_home["barman.log"]}
            compression = gzip
            [orders]
            conninfo = host=127.0.0.1 port={_port} user=postgres dbname=postgres
            backup_method = postgres
            immediate_checkpoint = true
            streaming_archiver = on
            slot_name = barman
            create_slot = auto
            """
        );
        await RunAsync("mkdir barman; exec </dev/null >receiver.log 2>&1; barman receive-wal orders &");
        await WaitForAsync("EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming')");
        await RunAsync("barman switch-wal --force --archive --archive-timeout 120 orders");
        var expected = await WorkAsync("barman backup --wait orders");
        _backup = await RunAsync("ls barman/orders/base | head -1");
        var commands = ListCommands("With Barman");

        await FollowAsync(commands[..2]);
        await SqlAsync("shop", Order, Order);
        await FollowAsync(ListCommands("2. Stop the cluster, and keep its last WAL"));
        await FollowAsync(commands[2..]);

        await JudgeAsync(expected);
    }

    public async ValueTask DisposeAsync()
    {
        if (Directory.Exists(_home["data"]))
            await TypeAsync("pg_ctl -D data stop -m immediate");
        _home.Dispose();
    }

    async Task RestoreWithPgBackRestAsync(string encryption)
    {
        _account.WriteFile(
            _home["pgbackrest.conf"],
            $"""
            [global]
            repo1-path={_home["pgbackrest"]}
            repo1-bundle=y
            lock-path={_home["lock"]}
            spool-path={_home["spool"]}
            log-level-file=off
            start-fast=y
            compress-type=zst
            {encryption}
            [orders]
            pg1-path={_home["data"]}
            pg1-port={_port}
            pg1-socket-path={_home.Path}
            """
        );
        await StartAsync(
            "/usr/bin/pgbackrest",
            "archive_mode = on\narchive_command = 'pgbackrest --stanza=orders archive-push %p'"
        );
        await RunAsync("pgbackrest --stanza=orders stanza-create");
        var expected = await WorkAsync("pgbackrest --stanza=orders backup");
        _backup = await RunAsync("ls pgbackrest/backup/orders | grep 'F$'");

        await FollowAsync(ListCommands("1. Find the mistake"));
        await SqlAsync("shop", Order, Order);
        await FollowAsync(ListCommands("2. Stop the cluster, and keep its last WAL"));
        await FollowAsync(ListCommands("3. Restore to just before the mistake"));
        await FollowAsync(ListCommands("4. Apply the work that followed"));
        await FollowAsync(ListCommands("5. Return to service"));

        await JudgeAsync(expected);
    }

    async Task StartAsync(string tool, string settings)
    {
        Assert.SkipUnless(DebianTools.Exist && File.Exists(tool), $"needs Debian's postgresql-15 and {tool}");
        _account.TakeOwnership(_home.Path);
        await RunAsync("initdb -D data -U postgres -A trust -E UTF8 --no-sync");
        await File.AppendAllTextAsync(
            _home["data/postgresql.conf"],
            $"listen_addresses = '127.0.0.1'\nunix_socket_directories = '{_home.Path}'\n{settings}\n",
            TestContext.Current.CancellationToken
        );
        await RunAsync("pg_ctlcluster 15 orders start; createdb shop");
    }

    /// <summary>Returns the dump without the mistake, and with the two orders that follow the first step.</summary>
    async Task<string> WorkAsync(string backup)
    {
        await SqlAsync("postgres", [Shop, Delivery, Delivery, .. Enumerable.Repeat(Order, 7)]);
        var expected = await DumpAsync("postgres");
        await SqlAsync("shop", Shop);
        await RunAsync(backup);
        await SqlAsync("shop", Delivery, Delivery, Order, Mistake, Order, Order);
        await RunAsync(backup);
        await SqlAsync("shop", Order, Order);
        return expected;
    }

    async Task JudgeAsync(string expected)
    {
        Assert.Equal(expected, await DumpAsync("shop"));
        Assert.Equal("8", await SqlAsync("shop", Order, "SELECT count(*) FROM orders"));
    }

    /// <summary>A restore skips numbers of sequences, and newer versions of pg_dump print a random key.</summary>
    Task<string> DumpAsync(string database) =>
        RunAsync($"pg_dump -n public --inserts -f dump {database}; grep -vE 'setval|restrict ' dump | sort");

    static string[] ListCommands(string heading) =>
        [.. Command().Matches(ManualText.Section("restore", heading)).Select(line => line.Groups[1].Value)];

    async Task FollowAsync(string[] commands)
    {
        Assert.NotEmpty(commands);
        foreach (var documented in commands)
        {
            var command = BackupName()
                .Replace(documented.Replace("741", _listedMistake), _backup)
                .Replace("--remote-ssh-command 'ssh postgres@db1' ", "")
                .Replace("db1", "127.0.0.1")
                .Replace("/var/lib/postgresql/15/orders", _home["data"])
                .Replace("/var/lib", _home.Path);
            await (
                command.StartsWith("primacy ", StringComparison.Ordinal) ? RecoverAsync(command) : RunAsync(command)
            );
        }
    }

    async Task RecoverAsync(string command)
    {
        await WaitForAsync("NOT pg_is_in_recovery()");
        var (exit, output) = await TypeAsync(
            _readsDirectory ? RestoreCommand().Replace(command, $"--from {_home["pgbackrest/archive"]}") : command
        );
        Assert.DoesNotMatch("damaged|lacks the file|warning", output);
        var isSearch = command.EndsWith("--dry-run", StringComparison.Ordinal);
        Assert.True(exit == (isSearch ? 2 : 3), output);
        if (isSearch)
            _listedMistake = Assert.Single(ListedMistake().Matches(output)).Groups[1].Value;
    }

    Task WaitForAsync(string condition) =>
        LabPolling.UntilAsync(async () => await SqlAsync("postgres", $"SELECT {condition}") is "t");

    Task<string> SqlAsync(string database, params string[] statements) =>
        RunAsync(
            $"psql -XqAt -v ON_ERROR_STOP=1 {string.Concat(statements.Select(sql => $"-c \"{sql}\" "))}{database}"
        );

    async Task<string> RunAsync(string command)
    {
        var (exit, output) = await TypeAsync(command);
        Assert.True(exit == 0, $"{command} ended with {exit}:\n{output}");
        return output.Trim();
    }

    /// <summary>Primacy runs as the current user, because the server's account may not read the build.</summary>
    async Task<(int Exit, string Output)> TypeAsync(string command)
    {
        string[] shell =
        [
            .. command.StartsWith("primacy ", StringComparison.Ordinal) ? [] : _account.Switched(),
            "env",
            $"PATH={Path.GetDirectoryName(TestedProgram.Path)}:"
                + $"/usr/lib/postgresql/{DebianTools.Major}/bin:/usr/bin:/bin",
            $"HOME={_home.Path}",
            $"XDG_STATE_HOME={_home.Path}",
            $"PGBACKREST_CONFIG={_home["pgbackrest.conf"]}",
            $"PGPORT={_port}",
            "PGHOST=127.0.0.1",
            "PGUSER=postgres",
            "PGCONNECT_TIMEOUT=60",
            "LC_ALL=C.UTF-8",
            "TERM=dumb",
            "sh",
        ];
        using var screen = new StringWriter();
        var terminal = new DemoTerminal(
            new(screen, TimeProvider.System),
            question => question.StartsWith("Which", StringComparison.Ordinal) ? _listedMistake : "y"
        );
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(4));
        var exit = await terminal.RunAsync([.. shell, "-ec", $"{Functions}\n{command}"], _home.Path, deadline.Token);
        TestContext.Current.TestOutputHelper?.WriteLine($"$ {command}\n{screen}");
        return (exit, $"{screen}");
    }

    /// <summary>The test has neither a service nor an HA manager.</summary>
    [GeneratedRegex(@"^\w+\$ (?!patronictl)(.*)$", RegexOptions.Multiline)]
    private static partial Regex Command();

    [GeneratedRegex("--restore-command '[^']*'")]
    private static partial Regex RestoreCommand();

    [GeneratedRegex("20261229[-T]020001F?")]
    private static partial Regex BackupName();

    [GeneratedRegex(@"^ *(\d+) .*updated 19 rows", RegexOptions.Multiline)]
    private static partial Regex ListedMistake();
}
