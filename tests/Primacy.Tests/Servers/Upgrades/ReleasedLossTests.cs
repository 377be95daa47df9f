using System.Text.Json;
using Primacy.Lab;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Primacy.Tests.Merge;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Upgrades;

/// <summary>A loss that is open during an upgrade stays open, and its rows can be brought back.</summary>
public sealed class ReleasedLossTests
{
    static readonly string[] StoredFields = ["key", "phase", "since", "from", "to", "fork", "commits", "tables"];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(ReleaseSample.LossesOnServers), MemberType = typeof(ReleaseSample))]
    public async Task Loss_OfEarlierRelease_StaysOpenAndIsMerged(string release)
    {
        var sample = new ReleaseSample(release);
        await using var receiver = await RecordingReceiver.Start();
        using var files = new TemporaryDirectory();
        using var state = new TemporaryDirectory();
        sample.ExtractState(state);
        // The servers of the sample are gone, so the members are sockets that do not exist.
        var configuration = (await File.ReadAllTextAsync(sample["primacy.yaml"], Cancellation))
            .Replace("host: 127.0.0.1", $"host: {files.Path}", StringComparison.Ordinal)
            .Replace("http://127.0.0.1:36150/", $"{receiver.Url}", StringComparison.Ordinal);
        await File.WriteAllTextAsync(files["primacy.yaml"], configuration, Cancellation);
        await File.WriteAllTextAsync(files["admin.token"], WatchProcess.Token, Cancellation);
        string[] arguments = ["--config", files["primacy.yaml"], "--state", state.Path, "--listen", "127.0.0.1:0"];

        using (var upgrading = TestService.StartProgram(null, arguments))
        {
            await AssertOpenAsync(upgrading, sample);
            upgrading.Kill();
        }
        using var service = TestService.StartProgram(null, arguments);
        await AssertOpenAsync(service, sample);

        string[] connection = ["--url", $"{service.Address}", "--token-file", files["admin.token"]];
        var download = await CliRun.Of(["divergence", "base", "--export", files["export"], .. connection]);
        Assert.True(Directory.Exists(files["export"]), download.Error);
        var scripts = Directory.GetFiles(files["export"], "merge.db0.sql", SearchOption.AllDirectories);
        await AssertMergesAsync(Assert.Single(scripts), sample);
    }

    static async Task AssertOpenAsync(WatchProcess service, ReleaseSample sample)
    {
        await service.ReadyAsync();
        var released = ReleaseSample.Read(sample["api-losses.json"])[0];
        var current = Assert.Single(JsonElement.Parse(await service.AnswerAsync("/api/v1/losses")).EnumerateArray());
        Assert.All(released.EnumerateObject(), field => Assert.True(current.TryGetProperty(field.Name, out _)));
        Assert.All(
            StoredFields,
            name =>
                Assert.True(JsonElement.DeepEquals(released.GetProperty(name), current.GetProperty(name)), $"{current}")
        );
    }

    static async Task AssertMergesAsync(string script, ReleaseSample sample)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.RunAsync(1, "postgres", "CREATE DATABASE shop");
        await LabPsql.RunAsync(lab.Servers.Lab, 1, "shop", sample["new-primary.sql"], [], Cancellation);

        // The database is restored from a dump, into a cluster with another system identifier.
        string[] options = ["--decisions", sample["decisions.txt"], "--other-cluster"];
        await RecoverRun.MergeAsync(lab.Servers.Lab, 1, script, "", options);

        // The script of the release holds back the five transactions whose keys the new primary has used.
        const string Lost = "SELECT count(*) FROM notes JOIN t ON t.id = t_id WHERE mark <> 'kept'";
        Assert.Equal("15", await lab.RunAsync(1, "shop", Lost));
        Assert.Equal("5", await lab.RunAsync(1, "shop", "SELECT count(*) FROM t WHERE mark = 'kept'"));
    }
}
