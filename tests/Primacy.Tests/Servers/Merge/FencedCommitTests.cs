using Npgsql;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>Commits that a client has made on the old primary before, during and after a real fence.</summary>
public sealed class FencedCommitTests : IAsyncLifetime
{
    const string Shop = "shop";

    MergeLab _lab = null!;
    SqlFence _fence = null!;
    RepairTarget _target = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync());
        await _lab.RunAsync(Lost, "postgres", $"ALTER ROLE {LabCluster.MonitorRole} SUPERUSER");
        await _lab.SplitDatabasesAsync(
            new() { [Shop] = ("CREATE TABLE orders (item text PRIMARY KEY)", Order("before"), "SELECT") }
        );
        var (id, server) = (WalEvidenceLab.Id(Lost), _lab.Servers.Lab.Instances[Lost - 1]);
        var settings = WalEvidenceLab.Settings(_lab.Servers.Lab, Lost);
        var cluster = new ClusterOptions
        {
            Name = Shop,
            Instances = [new(new(id, server.Host, server.RealPort), settings)],
        };
        _fence = new(new ServerLookup(() => [cluster]), TimeProvider.System);
        await using var probe = ProbeExtensions.Of(settings);
        var state = await probe.ObserveStateAsync();
        _target = new(Shop, id, server.Host, server.RealPort, state.System, state.Timeline!.Value, state.StartedAt);
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Commits_ThatTheFenceHasCutOff_WaitForAnAnswer(bool isDecoded)
    {
        await FenceAsync();
        var lamp = await FailToOrderAsync("lamp");
        await FailToOrderAsync("desk");
        // A repeated fence must not move the position.
        await FenceAsync();
        Assert.Null(await _fence.LiftAsync(_target, opensAll: false, () => null, Cancellation));
        await _lab.RunAsync(Lost, Shop, Order("reopened"));
        await (isDecoded ? (Task)_lab.ExportRecordingAsync() : _lab.ExportAsync());

        var first = await _lab.TryMergeAsync(Shop, options: "--auto");

        Assert.Equal("(before) (reopened)", await ListOrdersAsync());
        Assert.Equal(3, first.Exit);
        Assert.Contains("its client may have seen a success or an error", first.Text, StringComparison.Ordinal);
        Assert.Matches($@"(?s)unrelated {lamp} \d+ at .*skip {lamp} \d+ at ", await _lab.DraftAsync(Shop));

        await _lab.MergeAsync(Shop, options: $"--skip {lamp}");
        var draft = await _lab.DraftAsync(Shop);
        var answer = draft[draft.IndexOf("unrelated ", StringComparison.Ordinal)..].Split('\n')[0];
        var last = await _lab.MergeAsync(Shop, answer);

        Assert.StartsWith("1 carried, 0 held back", last, StringComparison.Ordinal);
        Assert.Equal("(before) (desk) (reopened)", await ListOrdersAsync());
    }

    static string Order(string item) => $"INSERT INTO orders VALUES ('{item}')";

    Task<string> ListOrdersAsync() => _lab.ListAsync(Kept, Shop, "TABLE orders");

    async Task FenceAsync() =>
        Assert.IsType<FenceResult.Fenced>(await _fence.FenceNowAsync(_target, () => null, Cancellation));

    /// <summary>Overrides the fence as lib/pq does, and returns the ID of the transaction.</summary>
    async Task<string> FailToOrderAsync(string item)
    {
        const string Waiting = "SELECT backend_xid FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        var id = "";
        var commit = _lab.RunAsync(Lost, Shop, $"BEGIN READ WRITE; {Order(item)}; COMMIT");
        await LabPolling.UntilAsync(async () => (id = await _lab.RunAsync(Lost, "postgres", Waiting)) is not "");
        await _fence.MaintainAsync(_target, () => null, Cancellation);
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => commit);
        return id;
    }
}
