using CliWrap.Buffered;
using Npgsql;
using Primacy.Evidence;
using Primacy.Export;
using Primacy.Export.Decoding;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;
using Primacy.Lab;
using Primacy.Merge;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Tests.Evidence;
using Primacy.Tests.Export;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Merge;

/// <summary>Two servers with several databases, and their export. Server 1 loses, and server 2 is kept.</summary>
internal sealed class MergeLab(WalEvidenceLab servers) : IAsyncDisposable
{
    public const int Lost = 1;
    public const int Kept = 2;

    /// <summary>The answer that lets lost rows get new keys.</summary>
    public const string NewKeys = "sequence *.* default";

    readonly TemporaryDirectory _directory = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>The role with which an export queries the servers.</summary>
    public string ExportingRole { get; init; } = LabCluster.SuperuserRole;

    public WalEvidenceLab Servers => servers;

    /// <summary>The superuser's login at the server that is kept.</summary>
    public ConnectionSettings Primary =>
        WalEvidenceLab.Settings(servers.Lab, Kept) with
        {
            User = LabCluster.SuperuserRole,
        };

    public string FindFile(string database, string name, string export = "rows") =>
        _directory[$"{export}/{database}/{name}"];

    /// <summary>Returns the name of the file with the transactions of a side, in the directory of a database.</summary>
    public static string NameExport(string side) => TransactionFile.NameOf(side);

    public string FindExport(string database, string export = "rows", int side = Lost) =>
        FindFile(database, NameExport($"node-{side}"), export);

    /// <summary>Runs each statement in its own transaction, and returns the first value of the last one.</summary>
    public async Task<string> RunAsync(int number, string database, params IEnumerable<string> statements)
    {
        await using var session = await servers.ConnectAsync(number, database);
        object? result = null;
        foreach (var statement in statements)
        {
            await using var command = new NpgsqlCommand(statement, session) { AllResultTypesAreUnknown = true };
            result = await command.ExecuteScalarAsync(Cancellation);
        }
        return result as string ?? "";
    }

    /// <summary>Returns all rows of a query in one line, sorted.</summary>
    public Task<string> ListAsync(int number, string database, string query) =>
        RunAsync(
            number,
            database,
            $"SELECT string_agg(q::text, ' ' ORDER BY q::text COLLATE \"C\") FROM ({query}) AS q"
        );

    /// <summary>Creates databases, and runs their transactions (separated by "|") before and after a split.</summary>
    public async Task SplitDatabasesAsync(
        Dictionary<string, (string Fork, string Lost, string Kept)> cases,
        params string[] settings
    )
    {
        // A transaction is prepared many segments before the fork.
        await servers.Lab.KeepWalAsync();
        await DivergenceReaderTests.ConfigureAsync(servers, settings, Kept, Lost);
        // Its files are copied, so that the WAL stays small.
        var strategy = servers.Lab.PostgresMajor < 15 ? "" : "STRATEGY file_copy";
        foreach (var (database, (fork, _, _)) in cases)
        {
            await servers.RunAsync(Lost, $"CREATE DATABASE {database} {strategy}");
            await RunAsync(Lost, database, fork.Split([" | ", " |\n"], StringSplitOptions.None));
        }
        await servers.SplitAsync(Kept);
        foreach (var (database, (_, lost, kept)) in cases)
        {
            await RunAsync(Lost, database, lost.Split(" |"));
            await RunAsync(Kept, database, kept.Split(" |"));
        }
    }

    public Task<DataDivergence> ExportAsync(string export = "rows") => ExportAsync([Lost, Kept], export);

    public Task<DataDivergence> ExportAsync(int[] numbers, string export)
    {
        var reader = new DivergenceReader(TimeProvider.System, ProbeExtensions.GenerousTimeout);
        var sides = numbers.Select(number =>
            (WalEvidenceLab.Id(number), WalEvidenceLab.Settings(servers.Lab, number) with { User = ExportingRole })
        );
        return ExportDirectory.WriteAsync(
            _directory[export],
            directory => reader.ReadAsync([.. sides], directory, Cancellation)
        );
    }

    /// <summary>Exports from the loser's WAL files, from the segment of the fork on. Returns the gaps.</summary>
    public async Task<IReadOnlyList<string>> ExportRecordingAsync(DecodingLimits? limits = null, string export = "rows")
    {
        var (instance, fork) = (WalEvidenceLab.Id(Lost), await servers.ForkByHistoryAsync(Kept));
        await using var loser = new ComparedServer(
            instance,
            WalEvidenceLab.Settings(servers.Lab, Lost),
            ProbeExtensions.GenerousTimeout,
            TimeProvider.System
        );
        await loser.IdentifyAsync(Cancellation);
        var size = loser.Info!.SegmentBytes;
        var segments = Directory
            .GetFiles(Path.Combine(servers.Lab.Instances[Lost - 1].DataDirectory, "pg_wal"))
            .Select(file => (Start: WalSegmentWriter.ParseFileName(Path.GetFileName(file), size) ?? default, file))
            .Where(segment => segment.Start.Value + size > fork.Value)
            .ToDictionary();
        var recorded = new RecordedServer(instance, loser.Info, [], new(segments, size), segments.Keys.Min());
        var result = await ExportDirectory.WriteAsync(
            _directory[export],
            directory =>
                new RecordedBranch(recorded, fork, TimeProvider.System)
                {
                    Limits = limits ?? TableDecoder.DefaultLimits,
                }.ExportAsync((WalEvidenceLab.Id(Kept), Primary), directory, Cancellation)
        );
        return result.NotCovered;
    }

    /// <summary>Returns the options with which <c>primacy recover</c> merges the export of one database.</summary>
    public string[] ListRecoverOptions(string database)
    {
        var primary = $"host=127.0.0.1 port={servers.Lab.Instances[Kept - 1].RealPort}";
        return ["--from", FindFile("", ""), "--side", "node-1", "--primary", primary, "--database", database];
    }

    /// <summary>Runs <c>primacy recover</c> with the export of the server that loses.</summary>
    /// <param name="decisions">The lines of a file of decisions.</param>
    /// <param name="options">Further options, separated by spaces.</param>
    public Task<RecoverRun> TryMergeAsync(
        string database,
        string decisions = "",
        string options = "",
        string export = "rows",
        int on = Kept
    ) =>
        RecoverRun.TryAsync(
            servers.Lab,
            on,
            FindExport(database, export),
            decisions,
            options.Split(' ', StringSplitOptions.RemoveEmptyEntries)
        );

    /// <summary>Requires a merge without a failure or warning, and returns its <see cref="RecoverRun.Text"/>.</summary>
    public async Task<string> MergeAsync(
        string database,
        string decisions = "",
        string options = "",
        string export = "rows"
    )
    {
        var run = await TryMergeAsync(database, decisions, options, export);
        Assert.True(run is { Exit: 0 or 3, Error: "" }, $"Exit code {run.Exit}: {run.Error}");
        return run.Text;
    }

    /// <summary>Returns the file of decisions that a dry run drafts.</summary>
    public async Task<string> DraftAsync(string database) =>
        (await TryMergeAsync(database, options: "--dry-run --output draft")).Output;

    /// <summary>Returns a runner for which a warning fails the test.</summary>
    public MergeRunner CreateRunner() =>
        new(Primary, () => Task.CompletedTask, Assert.Fail, TimeProvider.System, Cancellation);

    /// <summary>Requires a dry run without a failure, and returns its result with the cases of the report.</summary>
    public async Task<MergeResult> ListCasesAsync(string database, MergeOptions options)
    {
        var result = await CreateRunner()
            .DryRunAsync(new(FindExport(database), database), options, listing: MergeListing.Cases);
        Assert.True(result.Error is null, result.Error);
        return result;
    }

    /// <summary>Returns the decisions, with the answer that each pair of a dry run is different work.</summary>
    public async Task<string> AddDistinctPairsAsync(string database, string decisions, string export = "rows")
    {
        var run = await TryMergeAsync(database, decisions, "--dry-run", export);
        var questions = run.Json.GetProperty("copies")[0].GetProperty("databases")[0].GetProperty("questions");
        var lines =
            from question in questions.EnumerateArray()
            from choice in question.GetProperty("choices").EnumerateArray()
            select $"{choice.GetProperty("line")}" into line
            where line.StartsWith("distinct ", StringComparison.Ordinal)
            select line;
        return string.Join('\n', [decisions, .. lines]);
    }

    /// <summary>Requires that nothing is held back, and that both servers then have the same rows.</summary>
    public async Task AssertMergesAllAsync(string database, string export = "rows")
    {
        var output = await MergeAsync(database, "plain *.*", export: export);
        Assert.True(output.Contains(" 0 held back", StringComparison.Ordinal), output);
        Assert.Equal(await DumpAsync(database, Lost), await DumpAsync(database));
    }

    public Task<string> UndoAsync(string database, bool isDryRun = false)
    {
        var options = new MergeOptions { IsDryRun = isDryRun };
        return SendAsync(database, MergeStatements.ForUndo(options), options);
    }

    /// <summary>Opens a session as <c>primacy recover</c> does, for a test that acts between its steps.</summary>
    public Task<MergeSession> OpenSessionAsync(string database) =>
        MergeSession.OpenAsync(Primary with { Database = database }, TimeProvider.System, Cancellation);

    /// <summary>
    /// Runs a merge or an undo in a session. Returns its warnings, and counts and reasons or the error.
    /// </summary>
    /// <param name="query">Runs before the transaction ends. Its values precede the counts.</param>
    public async Task<string> SendAsync(
        string database,
        IEnumerable<MergeStatement> statements,
        MergeOptions options,
        string? query = null
    )
    {
        List<string> lines = [];
        await using var session = await OpenSessionAsync(database);
        session.Warn = lines.Add;
        try
        {
            await session.RunAsync(statements);
            if (query is not null)
                lines.AddRange(await session.ListTextsAsync(query));
            var result = await new MergeResultReader(session, database).ReadCountsAsync();
            await session.RunAsync(new MergeStatement(MergeStatements.End(options)));
            lines.Add($"{result.Applied} done, {result.Held} held");
            lines.AddRange(result.HeldBack.Select(one => one.Reason).Order(StringComparer.Ordinal));
        }
        catch (ServerErrorException error)
        {
            lines.Add(MergeSession.Describe(error));
        }
        return string.Join('\n', lines);
    }

    /// <summary>Returns all rows of the application's tables on a server; long ones as a hash.</summary>
    public Task<string> DumpAsync(string database, int number = Kept) =>
        RunAsync(
            number,
            database,
            """
            CREATE FUNCTION pg_temp.rows_of(rel regclass) RETURNS SETOF text LANGUAGE plpgsql AS $$
            BEGIN RETURN QUERY EXECUTE format('SELECT ROW(t.*)::text FROM ONLY %s AS t', rel); END $$
            """,
            """
            SELECT string_agg(relname || CASE WHEN length(r) > 200 THEN md5(r) ELSE r END, ' ' ORDER BY oid, r)
              FROM pg_class, pg_temp.rows_of(oid) AS r
             WHERE relkind = 'r' AND oid >= 16384 AND relnamespace::regnamespace::text <> 'primacy_merge'
            """
        );

    /// <summary>Restores a dump of the kept side into a new database, which checks all constraints.</summary>
    public async Task AssertDumpRestoresAsync(string database)
    {
        var (lab, file, copy) = (servers.Lab, _directory[$"{database}.dump"], $"copy_{Guid.NewGuid():N}");
        await CliWrap
            .Cli.Wrap(Path.Combine(lab.PostgresDirectory, "pg_dump"))
            .WithArguments(["--no-sync", "--file", file, LabPsql.ConnectionOf(lab.Instances[Kept - 1], database)])
            .ExecuteBufferedAsync(Cancellation);
        await servers.RunAsync(Kept, $"CREATE DATABASE {copy}");
        string[] options = ["--single-transaction", "--set=ON_ERROR_STOP=1"];
        var result = await LabPsql.RunAsync(lab, Kept, copy, file, options, Cancellation);
        Assert.True(result.IsSuccess, result.StandardError);
        await servers.RunAsync(Kept, $"DROP DATABASE {copy}");
    }

    public async ValueTask DisposeAsync()
    {
        _directory.Dispose();
        await servers.DisposeAsync();
    }
}
