using System.Security.Cryptography;
using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Runs <c>primacy rejoin</c> on servers of a lab, under the account that owns them.</summary>
sealed class RejoinedServer(LabCluster lab)
{
    readonly ServerAccount _account = ServerAccount.Choose();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public string Programs => lab.PostgresDirectory;

    public bool HasPrograms => File.Exists(Path.Combine(Programs, "pg_rewind"));

    /// <summary>The command that enters a namespace in which all programs run.</summary>
    public string[] Entrance { get; set; } = [];

    /// <summary>The part of the connection string after the address.</summary>
    public string? Login { get; set; }

    /// <summary>Starts a lab with small WAL segments, and skips the test if it has no pg_rewind.</summary>
    public static async Task<LabCluster> StartLabAsync(int instances = 2, int? major = null, bool keepsWal = true)
    {
        var lab = await LabCluster.StartAsync(
            new LabOptions
            {
                Name = LabFixture.UniqueName(),
                Instances = instances,
                PostgresMajor = major,
                WalSegmentMebibytes = 1,
            },
            cancellationToken: Cancellation
        );
        // With such small segments, almost every checkpoint would remove WAL that pg_rewind or a standby needs.
        if (keepsWal)
            await lab.KeepWalAsync();
        if (new RejoinedServer(lab).HasPrograms)
            return lab;
        await lab.DisposeAsync();
        Assert.Skip("the programs of this version do not include pg_rewind");
        return null;
    }

    public Task<string> RunAsync(int number, int primary, int expected, params string[] options) =>
        RunAsync(number, lab, primary, expected, options);

    /// <summary>Returns the output of the command after checking its exit code.</summary>
    public Task<string> RunAsync(int number, LabCluster of, int primary, int expected, params string[] options)
    {
        var target = of.Instances[primary - 1];
        var login = Login ?? $"user={LabCluster.SuperuserRole} password={of.Password}";
        var conninfo = $"host={target.Host} port={target.RealPort} sslmode=disable {login}";
        return PrimacyAsync(expected, ["rejoin", "-D", DirectoryOf(number), "--primary", conninfo, .. options]);
    }

    public Task<string> UndoAsync(int number, int expected) =>
        PrimacyAsync(expected, "rejoin", "-D", DirectoryOf(number), "--undo");

    public Task<string> PrimacyAsync(int expected, params string[] arguments) =>
        ExecuteAsync(expected, TestedProgram.Path, arguments);

    /// <summary>Runs a shell command in the lab's directory, as the owner of the servers.</summary>
    public Task<string> ShellAsync(string command) => ExecuteAsync(0, "sh", ["-ec", command]);

    /// <summary>Runs statements one by one, each in its own transaction.</summary>
    public async Task SqlAsync(int number, params string[] statements)
    {
        foreach (var sql in statements)
            await lab.ExecuteAsync(number, sql, Cancellation);
    }

    /// <summary>Promotes a standby when it has everything that its primary has written.</summary>
    public async Task PromoteAsync(int number, int primary)
    {
        await WaitForReplayAsync(number, primary);
        await lab.PromoteAsync(number, Cancellation);
    }

    /// <summary>Returns a directory of programs in which pg_rewind is a script; $REAL is the original.</summary>
    public async Task<string> WrapRewindAsync(string script)
    {
        var directory = (await ShellAsync("mktemp -d -p \"$PWD\"")).Trim();
        await ShellAsync($"ln -s {Programs}/* {directory} && rm {directory}/pg_rewind");
        _account.WriteFile($"{directory}/pg_rewind", $"#!/bin/sh\nREAL={Programs}/pg_rewind\n{script}\n");
        await ShellAsync($"chmod +x {directory}/pg_rewind");
        return directory;
    }

    /// <summary>Returns a command that runs statements as a superuser.</summary>
    public string Psql(int number, params string[] statements) =>
        $"{Programs}/psql -XAtq -v ON_ERROR_STOP=1 -h {lab.Instances[number - 1].SocketDirectory} -p {lab.Instances[number - 1].RealPort} "
        + $"-U postgres {string.Join(' ', statements.Select(sql => $"-c \"{sql}\""))}";

    /// <summary>
    /// Returns a checksum of the rows of each logged table, read by a scan and by the table's indexes.
    /// </summary>
    public async Task<string?> DigestAsync(int number) =>
        await lab.QueryScalarAsync<string>(
            number,
            """
            SELECT string_agg(relname || ' ' || md5(query_to_xml(query, true, false, '')::text), E'\n' ORDER BY relname, query)
              FROM pg_class c, LATERAL (
                       SELECT format('SELECT count(*), sum(hashtextextended(t::text, 0)) FROM %s t', c.oid::regclass)
                       UNION ALL
                       SELECT format('SELECT sum(length((SELECT t::text FROM %s t WHERE id = n))) FROM generate_series(1, 9000) n', c.oid::regclass)
                        WHERE relhasindex AND relnamespace = 'public'::regnamespace) queries(query)
             WHERE relkind = 'r' AND relpersistence = 'p'
               AND (relnamespace = 'public'::regnamespace OR relname IN ('pg_attribute', 'pg_index', 'pg_tablespace'))
            """,
            Cancellation
        );

    /// <summary>Checks that a standby has the same rows as its primary in every table.</summary>
    public async Task AssertSameTablesAsync(int number, int primary)
    {
        await AssertFollowsAsync(number, primary);
        await WaitForReplayAsync(number, primary);
        Assert.Equal(await DigestAsync(primary), await DigestAsync(number));
    }

    /// <summary>
    /// Returns the checksums of all files of a stopped server, also behind links, but not of its logs.
    /// </summary>
    public string[] HashFiles(int number) =>
        [
            .. Directory
                .EnumerateFiles(DirectoryOf(number), "*", SearchOption.AllDirectories)
                .Where(path => !path.Contains("pgsql_tmp", StringComparison.Ordinal))
                .Select(path => $"{path} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(path)))}")
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>Returns whether a file in a directory, or behind a link in it, contains a text.</summary>
    public static bool Keeps(string directory, string text) =>
        Directory
            .EnumerateFiles(directory, "*", SearchOption.AllDirectories)
            .Any(file => File.ReadAllBytes(file).AsSpan().IndexOf(System.Text.Encoding.UTF8.GetBytes(text)) >= 0);

    /// <summary>Returns the workspaces that rejoins have left.</summary>
    public string[] ListWorkspaces(int number) =>
        Directory.GetDirectories(DirectoryOf(number), "base/pgsql_tmp.rejoin-*");

    public async Task WaitForReplayAsync(int number, int primary)
    {
        var position = await lab.QueryScalarAsync<string>(primary, "SELECT pg_current_wal_lsn()::text", Cancellation);
        await LabPolling.UntilAsync(() =>
            lab.QueryScalarAsync<bool>(number, $"SELECT pg_last_wal_replay_lsn() >= '{position}'", Cancellation)
        );
    }

    public Task WaitForTableAsync(int number, string table) =>
        LabPolling.UntilAsync(() =>
            lab.QueryScalarAsync<bool>(number, $"SELECT to_regclass('{table}') IS NOT NULL", Cancellation)
        );

    /// <summary>Checks that a row of the primary arrives, and that the server has kept its configuration.</summary>
    public async Task AssertFollowsAsync(int number, int primary)
    {
        await lab.ExecuteAsync(primary, "CREATE TABLE IF NOT EXISTS marks (x int)", Cancellation);
        await lab.ExecuteAsync(primary, $"INSERT INTO marks VALUES ({number})", Cancellation);
        await WaitForTableAsync(number, "marks");
        await LabPolling.UntilAsync(() =>
            lab.QueryScalarAsync<bool>(
                number,
                $"SELECT pg_is_in_recovery() AND to_regclass('lost') IS NULL AND count(*) > 0 FROM marks WHERE x = {number}",
                Cancellation
            )
        );
        Assert.Equal(
            lab.Instances[number - 1].Name,
            await lab.QueryScalarAsync<string>(number, "SHOW cluster_name", Cancellation)
        );
    }

    /// <summary>Returns the data directories that were kept.</summary>
    public string[] ListCopies(int number) =>
        Directory.GetDirectories(
            Path.GetDirectoryName(DirectoryOf(number))!,
            $"{Path.GetFileName(DirectoryOf(number))}.rejoin-*"
        );

    /// <summary>Returns a shell command that stops a server and then runs another command.</summary>
    public string StopAnd(int number, string command) =>
        $"{Programs}/pg_ctl stop -m fast -w -D {DirectoryOf(number)} && {command}";

    public string StartCommand(int number) =>
        $"{Programs}/pg_ctl start -w -D {DirectoryOf(number)} -l {lab.Instances[number - 1].LogFile}";

    /// <summary>Creates the incomplete copy of a run that was killed.</summary>
    public string CreatePartialCopy(int number)
    {
        var directory = $"{DirectoryOf(number)}.rejoin-20260101-000000.partial";
        _account.CreateDirectory(directory);
        _account.WriteFile(Path.Combine(directory, "PG_VERSION"), "15");
        return directory;
    }

    /// <summary>Creates a tablespace, which is outside of the data directory, and returns its directory.</summary>
    public async Task<string> CreateTablespaceAsync(int number)
    {
        var directory = $"{DirectoryOf(number)}-outside";
        _account.CreateDirectory(directory);
        await lab.ExecuteAsync(number, $"CREATE TABLESPACE outside LOCATION '{directory}'", Cancellation);
        return directory;
    }

    /// <summary>Restarts a server with its configuration outside of the data directory.</summary>
    public async Task MoveConfigurationAsync(int number)
    {
        await lab.StopAsync(number, Cancellation);
        var (data, configuration) = (DirectoryOf(number), $"{DirectoryOf(number)}-etc");
        _account.CreateDirectory(configuration);
        foreach (var file in (string[])["postgresql.conf", "pg_hba.conf", "pg_ident.conf", "upstream.conf"])
            File.Move(Path.Combine(data, file), Path.Combine(configuration, file));
        await File.AppendAllTextAsync(
            Path.Combine(configuration, "postgresql.conf"),
            $"hba_file = '{configuration}/pg_hba.conf'\nident_file = '{configuration}/pg_ident.conf'\n",
            Cancellation
        );
        var started = await _account
            .Command(
                Path.Combine(Programs, "pg_ctl"),
                [
                    "start",
                    "-w",
                    "-D",
                    data,
                    "-l",
                    lab.Instances[number - 1].LogFile,
                    "-o",
                    $"-c config_file={configuration}/postgresql.conf",
                ],
                Path.GetDirectoryName(data)!
            )
            .ExecuteBufferedAsync(Cancellation);
        Assert.True(started.ExitCode == 0, started.StandardError);
    }

    public string DirectoryOf(int number) => lab.Instances[number - 1].DataDirectory;

    async Task<string> ExecuteAsync(int expected, string program, string[] arguments)
    {
        var result = await _account
            .Command(program, arguments, lab.Directory, Entrance)
            .ExecuteBufferedAsync(Cancellation);
        var output = result.StandardOutput + result.StandardError;
        Assert.True(result.ExitCode == expected, $"exit code {result.ExitCode}:\n{output}");
        return output;
    }
}
