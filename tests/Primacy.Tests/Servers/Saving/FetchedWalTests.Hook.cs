using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Primacy.Saving.Copies;
using Primacy.Saving.Fetching;
using Primacy.Tests.Tidy;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>The WAL and the rows that the rewind hook has saved.</summary>
public sealed partial class FetchedWalTests
{
    [Fact]
    public async Task Hook_AfterAnIdleCrash_KeepsTheProofAndDeletesExpiredWal()
    {
        await InitAsync();
        await CrashAsync();
        await Service.RestartAsync();
        await Service.PageShowsAsync(Losses, "node-1");
        File.Copy($"{Repository.Root}/deploy/rescue/pg_rewind", $"{_lab.Directory}/wrapper");
        await _server.ShellAsync(
            $"""
            mkdir -p {Data}.rescue/hooks/bin && cd {Data}.rescue && touch hooks/rewind
            ln -s {TestedProgram.Path} hooks/bin/primacy
            for one in empty rows failed recent; do
                mkdir -p rescue-$one/pg_wal && touch rescue-$one/log rescue-$one/pg_wal/00000009.history
            done
            mkdir rescue-rows/rows
            touch -d '8 days ago' rescue-empty/exported rescue-rows/exported rescue-failed/log
            touch -d '6 days ago' rescue-recent/exported
            """
        );

        await RewindAsync("sh wrapper");

        Assert.Equal(
            "rescue-failed/pg_wal/ rescue-recent/pg_wal/ rescue-rows/rows/\n",
            await _server.ShellAsync($"cd {Data}.rescue && echo rescue-[a-z]*/*/")
        );
        await Eventually.Holds(async () => await Service.GetAsync(Losses) == "[]", "the loss is disproved");
        await Service.PlanShowsAsync("The member's hook saves the rest", "--readiness");
        Service.Configure("mode: protect", "managers: none");
        await Service.PageShowsAsync("/api/v1/clusters", "The rewind hook is missing on node-2");
    }

    [Fact]
    public async Task Hook_AfterThePrimaryHasRewrittenTheTable_ItsRowsAreFetchedAndWin()
    {
        await InitAsync();
        await CrashAsync(Update, Insert);
        await _server.SqlAsync(2, "VACUUM FULL orders", "CHECKPOINT");
        File.Copy($"{Repository.Root}/deploy/rescue/pg_rewind", $"{_lab.Directory}/wrapper");
        await _server.ShellAsync(
            $"""
            mkdir -p {Data}.rescue/hooks/bin && cd {Data}.rescue && touch hooks/rewind
            ln -s {TestedProgram.Path} hooks/bin/primacy
            """
        );

        await RewindAsync("sh wrapper");

        await AssertRecoversAsync();
        Assert.Equal("[]", await Service.GetAsync(Losses));
        Assert.Contains("the hook on node-1 had saved", (await Service.RunAsync(["incidents", "show", "orders"])).Out);
        var entries = Service.Services.GetRequiredService<SplitStore>().Entries;
        var fetched = Assert.Single(entries, entry => entry.Contains("-fetched-", StringComparison.Ordinal));
        Assert.Equal($"{ReadFork().SegmentStart(1 << 20)}", BranchDirectory.ReadManifest(fetched)?.From);
        Assert.DoesNotContain("Not a directory", File.ReadAllText(_lab.Instances[0].LogFile), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Hook_ThatMayNotWriteToItsDirectory_IsReported_AndItsFallbackCopyIsMerged()
    {
        await InitAsync();
        await CrashAsync(Update, Insert);
        File.Copy($"{Repository.Root}/deploy/rescue/pg_rewind", $"{_lab.Directory}/wrapper");
        await _server.ShellAsync(
            $"""
            mkdir -p fallback {Data}.rescue/hooks/bin && cd {Data}.rescue && touch hooks/rewind
            ln -s {TestedProgram.Path} hooks/bin/primacy && chmod 500 .
            """
        );

        await RewindAsync("TMPDIR=$PWD/fallback sh wrapper");

        await AssertRecoversAsync();
        Assert.Contains("the hook on node-1 had saved", (await Service.RunAsync(["incidents", "show", "orders"])).Out);
        Service.Configure("mode: protect", "managers: none");
        await Service.PlanShowsAsync("The rewind hook on node-1 may not write", "--readiness");
        await _server.ShellAsync($"chmod 700 {Data}.rescue");
    }

    [Fact]
    public async Task Hook_WhoseWalDidNotFit_ItsRowsAreFetched()
    {
        await InitAsync();
        await CrashAsync(Update, Insert);
        await RescueRowsAsync();

        await RewindAsync();
        await Service.RestartAsync();

        await Service.PageShowsAsync(Losses, "2 transactions of node-1");
        await AssertRecoversAtOnceAsync();
    }

    [Fact]
    public async Task Rows_ThatTheFunctionOfAnEarlierReleaseHides_AreFetchedAfterInit()
    {
        await InitAsync();
        var earlier = WalFunctions.Create("primacy").Select(sql => sql.Replace("data|", "", StringComparison.Ordinal));
        await _server.SqlAsync(1, [.. earlier]);
        await CrashAsync(Update, Insert);
        await RescueRowsAsync();
        await RewindAsync();
        using var log = new LogLines();
        await Service.RestartAsync(services => services.AddSingleton<ILoggerProvider>(log));
        await Eventually.Holds(
            () => log.All.Any(line => line.Contains("run 'primacy init' again", StringComparison.Ordinal)),
            "the advice"
        );

        await InitAsync();

        await Service.PageShowsAsync(Losses, "2 transactions of node-1");
        await AssertRecoversAtOnceAsync();
    }
}
