using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Saving.Recording;
using Primacy.Tests.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Availability of fences that fail to report it.</summary>
public sealed class AvailableActionsProviderTests
{
    readonly FakeTimeProvider _time = new(TestIncidents.Start);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Query_FenceFailsAfterTimeout_IsUnknown()
    {
        var availability = await CheckAsync(stop => Answer(after: TimeSpan.FromMinutes(1), stop));

        Assert.Equal(
            new ActionAvailability.Impossible("The check did not finish within 15 s.", "Request the plan again.")
            {
                IsUnknown = true,
            },
            availability
        );
    }

    [Fact]
    public async Task Query_FenceIsSlow_GetsMoreTime() =>
        Assert.IsType<ActionAvailability.Possible>(await CheckAsync(stop => Answer(TimeSpan.FromSeconds(8), stop)));

    [Fact]
    public async Task Query_FenceBecomesSlow_KeepsThePlanForTheOperator_ButNotForAutomation()
    {
        var delay = TimeSpan.Zero;
        var (provider, split) = Create(stop => Answer(delay, stop));
        var shown = await provider.QueryAsync(split, Cancellation);
        delay = TimeSpan.FromMinutes(1);

        Assert.Equal(shown, await provider.QueryAsync(split, Cancellation));
        Assert.Equal(shown, provider.GetShown(split));
        await Eventually.Holds(() => provider.GetCached(split)?.AwaitedCheck is not null, "automation waits");
        _time.Advance(TimeSpan.FromMinutes(10));
        Assert.NotNull((await provider.QueryAsync(split, Cancellation)).AwaitedCheck);
    }

    [Fact]
    public async Task Cache_FenceAlwaysNeedsMoreTime_AlwaysHasAResultForAutomation()
    {
        var checks = 0;
        Action? duringCheck = null;
        var (provider, split) = Create(stop =>
        {
            duringCheck?.Invoke();
            Interlocked.Increment(ref checks);
            return Answer(TimeSpan.FromSeconds(8), stop);
        });
        await provider.QueryAsync(split, Cancellation);
        var wasUsable = true;
        _time.Advance(TimeSpan.FromSeconds(10));
        duringCheck = Read;

        await Eventually.Holds(
            () =>
            {
                Read();
                _time.Advance(TimeSpan.FromSeconds(1));
                return checks >= 6;
            },
            "the result was updated twice"
        );

        Assert.True(wasUsable);

        void Read() => wasUsable &= provider.GetCached(split) is { CanBlockWrites: true };
    }

    [Fact]
    public async Task Query_FenceThrows_ReportsError()
    {
        var availability = await CheckAsync(_ => throw new InvalidOperationException("It failed."));

        Assert.Equal("The check failed: It failed.", Assert.IsType<ActionAvailability.Impossible>(availability).Reason);
    }

    Task<ActionAvailability> Answer(TimeSpan after, CancellationToken stop)
    {
        _time.Advance(after);
        return stop.IsCancellationRequested
            ? throw new IOException("The socket has been shut down.")
            : Task.FromResult<ActionAvailability>(new ActionAvailability.Possible("Makes it read-only.", ""));
    }

    async Task<ActionAvailability> CheckAsync(Func<CancellationToken, Task<ActionAvailability>> check)
    {
        var (provider, split) = Create(check);
        return Assert.Single((await provider.QueryAsync(split, Cancellation)).Fences).Availability;
    }

    (AvailableActionsProvider, RepairCase) Create(Func<CancellationToken, Task<ActionAvailability>> check)
    {
        var provider = new AvailableActionsProvider(
            new([new StubFence(check)], []),
            new RepairTimeouts(),
            _time,
            NullLogger<AvailableActionsProvider>.Instance
        );
        var split = SplitSnapshots.At(_time.GetUtcNow());
        var found = RepairCaseFinder.Find(split.View, split.Assessment, split.Incidents);
        return (provider, Assert.IsType<RepairCaseResult.Open>(found).Case);
    }

    sealed class StubFence(Func<CancellationToken, Task<ActionAvailability>> check) : IFence
    {
        public string Name => "sql";

        public FenceEffect Effect => FenceEffect.BlocksWrites;

        public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
            RepairTarget loser,
            CancellationToken cancellation
        ) => await check(cancellation);

        public Task<FenceResult> FenceAsync(FenceRequest order, CancellationToken cancellation) =>
            throw new InvalidOperationException("No plan was approved.");
    }
}

/// <summary>
/// A fence and a recorder that are available but never stop a server: recording fails, which ends every run.
/// </summary>
static class StubFencing
{
    public static void Add(IServiceCollection services) =>
        services.AddSingleton<IBranchRecorder, Keeper>().AddSingleton<IFence, Fence>();

    sealed class Keeper : IBranchRecorder
    {
        public ValueTask<ActionAvailability> CheckAvailabilityAsync(
            RepairTarget loser,
            Lsn fork,
            CancellationToken cancellation
        ) =>
            new(
                new ActionAvailability.Possible(
                    $"Saves the WAL of {loser.Instance} from {fork} on.",
                    "It still has that WAL."
                )
            );

        public Task<RecordingStart> StartAsync(RepairTarget loser, Lsn fork, CancellationToken cancellation) =>
            Task.FromResult<RecordingStart>(new RecordingStart.Refused("The disk is full."));

        public void CloseInterrupted() { }
    }

    sealed class Fence : IFence
    {
        public string Name => "pod";

        public FenceEffect Effect => FenceEffect.EndsServer;

        public ValueTask<ActionAvailability> CheckAvailabilityAsync(
            RepairTarget loser,
            CancellationToken cancellation
        ) => new(new ActionAvailability.Possible($"Deletes the pod {loser.Instance}.", "Its UID is 0af3."));

        public Task<FenceResult> FenceAsync(FenceRequest order, CancellationToken cancellation) =>
            throw new InvalidOperationException("Nothing may be stopped, since recording has not started.");
    }
}
