using Primacy.Losses;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Fetching;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>The access that <c>primacy init</c> grants to the files of a member.</summary>
public sealed class WalFunctionsTests
{
    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Functions_ReadWalAndHooks_AndNothingElse(int? major)
    {
        var cancellation = TestContext.Current.CancellationToken;
        await using var servers = await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1);
        var (login, host) = (WalEvidenceLab.Settings(servers.Lab, 1), new RejoinedServer(servers.Lab));
        Assert.Null(await MemberFiles.OpenAsync(login, cancellation));
        await servers.RunAsync(1, [.. WalFunctions.Create("primacy")]);
        await using var files = Assert.IsType<MemberFiles>(await MemberFiles.OpenAsync(login, cancellation));
        await host.ShellAsync(
            $"""
            mkdir -p {host.DirectoryOf(1)}.rescue/hooks && cd {host.DirectoryOf(1)}.rescue
            mkdir -m 0 rescue-closed && printf 'bin_name: hook\n # pre_promote: hook\n' >patroni.yml
            printf '%s\n' $PWD/patroni.yml bin_name >hooks/rewind
            printf '%s\n' $PWD/patroni.yml pre_promote >hooks/catch-up
            touch {HookNotes.Token}0A {HookNotes.Removed}rewind
            """
        );

        var segment = $"/pg_wal/{(await files.ListAsync("/pg_wal")).Keys.Max()}";
        Assert.Equal(MemberFiles.PieceBytes, (await files.ReadAsync(segment, 0)).Length);
        Assert.Equal(
            new(new("db"), HookState.Installed, HookState.Broken) { TokenDigest = "0A", Removed = ["rewind"] },
            await files.ReadHooksAsync(new("db"))
        );
        Assert.Empty(await files.ListAsync(Assert.Single(await files.ListKeptAsync())));
        foreach (
            var path in (string[])["/PG_VERSION", "/pg_wal/../PG_VERSION", ".rescue/patroni.yml", $"/base/..{segment}"]
        )
            Assert.Empty(await files.ReadAsync(path, 0));
        await host.ShellAsync(
            $"""
            cd {host.DirectoryOf(1)}.rescue && rmdir rescue-closed && mkdir -p rescue-1/rows/shop && cd rescue-1
            echo text | tee log merge.loser.sql rows/shop/merge.loser.sql rows/shop/public.t.loser.jsonl
            echo text >rows/shop/merge.loser.data
            """
        );
        Assert.Equal("shop", Assert.Single(await files.ListAsync(".rescue/rescue-1/rows")).Key);
        Assert.NotEmpty(await files.ReadAsync(".rescue/rescue-1/rows/shop/merge.loser.data", 0));
        Assert.NotEmpty(await files.ReadAsync(".rescue/rescue-1/rows/shop/merge.loser.sql", 0));
        foreach (var path in (string[])["log", "rows/../merge.loser.sql", "rows/shop/public.t.loser.jsonl"])
            Assert.Empty(await files.ReadAsync($".rescue/rescue-1/{path}", 0));

        await servers.RunAsync(1, "ALTER ROLE primacy NOREPLICATION");
        Assert.Empty(await files.ReadAsync(segment, 0));
        await servers.RunAsync(
            1,
            "ALTER ROLE primacy REPLICATION; CREATE ROLE other; ALTER SCHEMA primacy_wal OWNER TO other"
        );
        Assert.Null(await MemberFiles.OpenAsync(login, cancellation));
    }

    [Fact]
    public async Task Hook_WhoseProgramWasRemoved_IsBroken()
    {
        var cancellation = TestContext.Current.CancellationToken;
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        var (login, host) = (WalEvidenceLab.Settings(servers.Lab, 1), new RejoinedServer(servers.Lab));
        await servers.RunAsync(1, [.. WalFunctions.Create("primacy")]);
        await using var files = Assert.IsType<MemberFiles>(await MemberFiles.OpenAsync(login, cancellation));
        await host.ShellAsync(
            $"""
            mkdir -p {host.DirectoryOf(1)}.rescue/hooks && cd {host.DirectoryOf(1)}.rescue
            echo 'pre_promote: hook' >patroni.yml && touch primacy
            printf '%s\n' $PWD/patroni.yml pre_promote $PWD/primacy >hooks/catch-up
            """
        );
        Assert.Equal(HookState.Installed, (await files.ReadHooksAsync(new("db"))).CatchUp);

        File.Delete($"{host.DirectoryOf(1)}.rescue/primacy");

        Assert.Equal(HookState.Broken, (await files.ReadHooksAsync(new("db"))).CatchUp);
    }

    [Fact]
    public async Task Summary_OfAHook_IsNotReadBeyondItsLimit()
    {
        var cancellation = TestContext.Current.CancellationToken;
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        var (login, host) = (WalEvidenceLab.Settings(servers.Lab, 1), new RejoinedServer(servers.Lab));
        await servers.RunAsync(1, [.. WalFunctions.Create("primacy")]);
        await using var files = Assert.IsType<MemberFiles>(await MemberFiles.OpenAsync(login, cancellation));
        var loss = new Loss(new("a"), new("b"), new TimelineId(1), new Lsn(0x5000));
        using var own = new TemporaryDirectory();
        new ExportSummary(default, [new(CopyCatalog.UnnamedSide, "0/5000", 1, [])], []).Write(own.Path);
        var text = await File.ReadAllTextAsync(own[ExportSummary.FileName], cancellation);
        var rows = $"{host.DirectoryOf(1)}.rescue/rescue-1/rows";
        await host.ShellAsync($"mkdir -p {rows} && echo '{text}' >{rows}/saved.json");
        Assert.NotNull(await RowDownload.OpenAsync(files, ".rescue/rescue-1/pg_wal", loss));

        await File.AppendAllTextAsync($"{rows}/saved.json", new string(' ', 16 << 20), cancellation);

        Assert.Null(await RowDownload.OpenAsync(files, ".rescue/rescue-1/pg_wal", loss));
    }
}
