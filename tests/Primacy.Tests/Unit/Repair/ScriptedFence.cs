using Primacy.Repair;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Tests.Repair;

/// <summary>Ends the run when it is called after its passing failures.</summary>
sealed class FailingRejoiner(int passingFailures = 0) : IRejoiner
{
    public string Name => "scripted";

    public ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    ) => new(new ActionAvailability.Possible("Rejoins.", ""));

    public Func<string?> WaitReason { get; init; } = () => null;

    public Task<string?> FindWaitReasonAsync(RepairTarget loser, RepairTarget keep, CancellationToken cancellation) =>
        Task.FromResult(WaitReason());

    public Task<StepResult> RejoinAsync(RejoinRequest request, CancellationToken cancellation) =>
        Task.FromResult(
            passingFailures-- > 0
                ? StepResult.Failed("It is cut off.") with
                {
                    IsPassing = true,
                }
                : StepResult.Failed("It was called.")
        );
}

/// <summary>A scripted fence and recorder, for moments that real servers cannot reproduce.</summary>
sealed class ScriptedFence : IFence, IBranchRecorder, IBranchRecording
{
    public const string Evidence = "It is closed. To undo it: ALTER DATABASE shop ALLOW_CONNECTIONS true;";

    /// <summary>Returns why the fence refuses; null if it succeeds.</summary>
    public Func<FenceRequest, Task<string?>>? Fence { get; set; }

    public ActionAvailability Recording { get; set; } = new ActionAvailability.Possible("Records.", "");

    public string? CatchUp { get; set; }

    /// <summary>The reason why the fence no longer holds.</summary>
    public string? Breach { get; set; }

    /// <summary>The reason why the recording is incomplete.</summary>
    public string? Incomplete { get; set; }

    public int Fenced { get; private set; }

    public int Disposed { get; private set; }

    public bool IsSlowToEnd { get; set; }

    public Action WhenFenced { get; set; } = () => { };

    /// <summary>Runs when a recording is disposed of.</summary>
    public Action WhenDisposed { get; set; } = () => { };

    /// <summary>Completes the disposal of a slow recording.</summary>
    public TaskCompletionSource Away { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public string Name { get; set; } = "sql";

    public FenceEffect Effect { get; set; } = FenceEffect.BlocksWrites;

    public string Directory => "branches/orders/db1";

    public Lsn FlushedLsn => Lsn.Parse("0/5000110");

    public string? Fault { get; set; }

    public ValueTask<ActionAvailability> CheckAvailabilityAsync(RepairTarget loser, CancellationToken cancellation) =>
        new(new ActionAvailability.Possible("Closes shop.", ""));

    public async Task<FenceResult> FenceAsync(FenceRequest order, CancellationToken cancellation)
    {
        Fenced++;
        WhenFenced();
        return Fence is not null && await Fence(order) is { } why
            ? new FenceResult.Refused(why)
            : new FenceResult.Fenced(Evidence, FlushedLsn);
    }

    public ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        Lsn fork,
        CancellationToken cancellation
    ) => new(Recording);

    public Task<RecordingStart> StartAsync(RepairTarget loser, Lsn fork, CancellationToken cancellation) =>
        Task.FromResult<RecordingStart>(new RecordingStart.Started(this));

    public Task<string?> FindBreachAsync(RepairTarget loser, CancellationToken cancellation) => Task.FromResult(Breach);

    public void CloseInterrupted() { }

    public Task<string?> CatchUpAsync(CancellationToken cancellation) => Task.FromResult(CatchUp);

    public Task<RecordingResult> CompleteAsync(Lsn? stoppedAt, CancellationToken cancellation) =>
        Task.FromResult(new RecordingResult(FlushedLsn, Incomplete));

    public async ValueTask DisposeAsync()
    {
        if (IsSlowToEnd)
            await Away.Task;
        WhenDisposed();
        Disposed++;
    }
}
