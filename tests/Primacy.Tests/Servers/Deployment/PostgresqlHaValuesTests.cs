using System.Runtime.Versioning;
using CliWrap.Buffered;
using Primacy.Lab.Servers;
using Primacy.Tests.Evidence;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>Runs the scripts of the values for Bitnami's chart on the data directories of real servers.</summary>
[SupportedOSPlatform("linux")]
public sealed class PostgresqlHaValuesTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Start_KeepsTheWalOfAFormerPrimary_OnceForEachHistory()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        var data = servers.Lab.Instances[1].DataDirectory;
        await StartContainerAsync(data);
        Assert.Equal([$"{data}.rescue/hooks/rewind"], KeptFiles());
        var marker = await File.ReadAllLinesAsync(KeptFiles()[0], Cancellation);
        Assert.Equal([marker[1]], await File.ReadAllLinesAsync(marker[0], Cancellation));

        await servers.Lab.PromoteAsync(2, Cancellation);
        foreach (var order in (string[])["before a restart", "before the clone"])
        {
            await servers.RunAsync(2, $"CREATE TABLE \"{order}\" ()");
            await servers.Lab.KillAsync(2, Cancellation);
            await StartContainerAsync(data);
            Assert.Single(KeptFiles(), file => File.ReadAllText(file).Contains(order, StringComparison.Ordinal));
            await servers.Lab.StartAsync(2, Cancellation);
        }
        Assert.Single(KeptFiles(), file => file.EndsWith("/pg_wal/00000002.history", StringComparison.Ordinal));

        await servers.Lab.KillAsync(2, Cancellation);
        Directory.Move($"{data}/global", $"{data}/away");
        var kept = KeptFiles();
        await StartContainerAsync(data);
        Assert.Equal(kept, KeptFiles());

        foreach (var file in kept)
            File.SetLastWriteTimeUtc(file, File.GetLastWriteTimeUtc(file).AddDays(-400));

        // The pod has been a primary again.
        Directory.Move($"{data}/away", $"{data}/global");
        await File.WriteAllTextAsync($"{data}/pg_wal/00000002.history", "another history", Cancellation);
        await StartContainerAsync(data, hasRoom: false);
        Assert.Empty(kept.Except(KeptFiles()));
        await StartContainerAsync(data);
        Assert.Empty(kept.Except(KeptFiles()));
        Assert.Equal(2, Directory.GetDirectories($"{data}.rescue", "rescue-*").Length);

        string[] KeptFiles() =>
            [
                .. Directory
                    .GetFiles($"{data}.rescue", "*", SearchOption.AllDirectories)
                    .Except([$"{data}.rescue/guard-had-data"]),
            ];
    }

    [Fact]
    public async Task Start_NothingCanBeKept_StillRunsTheEntryPoint()
    {
        using var volume = new TemporaryDirectory();
        await File.WriteAllTextAsync($"{volume.Path}/data.rescue", "", Cancellation);

        await StartContainerAsync($"{volume.Path}/data");
    }

    static async Task StartContainerAsync(string data, bool hasRoom = true)
    {
        var values = new YamlStream();
        using var file = File.OpenText($"{Tidy.Repository.Root}/deploy/rescue/postgresql-ha.values.yaml");
        values.Load(file);
        using var mounted = new TemporaryDirectory();
        foreach (var (name, text) in (YamlMappingNode)values.Documents[0].RootNode["postgresql"]["initdbScripts"])
        {
            // Helm would replace these.
            Assert.DoesNotContain("{{", $"{text}", StringComparison.Ordinal);
            await File.WriteAllTextAsync(mounted[$"{name}"], $"{text}", Cancellation);
        }
        if (!hasRoom)
        {
            await File.WriteAllTextAsync(mounted["df"], "#!/bin/sh\necho volume 0 0 1\n", Cancellation);
            File.SetUnixFileMode(mounted["df"], UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
        string[] variables =
        [
            $"PGDATA={data}",
            $"TMPDIR={Path.GetDirectoryName(data)}",
            $"PATH={mounted.Path}:{Environment.GetEnvironmentVariable("PATH")}",
        ];
        string[] command = ["bash", mounted["keep-wal"], "run"];

        var result = await ExternalProgram
            .Command("env", [.. variables, .. command, "echo", "started"])
            .ExecuteBufferedAsync(Cancellation);

        Assert.Equal("started\n", result.StandardOutput);
    }
}
