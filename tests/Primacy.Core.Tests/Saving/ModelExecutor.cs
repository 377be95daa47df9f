using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Scenarios;

namespace Primacy.Saving;

/// <summary>One process of the service. Its jobs take some steps, and may fail or be cut off by a restart.</summary>
sealed class ModelExecutor(SavingHistory history)
{
    static readonly JobResult Failed = new(JobOutcome.Failed, "It has failed.");

    readonly List<(SavingJob Job, Func<JobResult?> Continue)> _running = [];

    public SavingState State { get; private set; } = SavingState.Initial;

    PolledLedger Service => history.Service;

    ModelDisk Disk => history.Disk;

    public void Step(ClusterStep poll)
    {
        var clock = Service.Now - PollingSequence.Noon;
        var facts = new SavingFacts(Service.View, Service.Branches, Service.Ledger, new(true, true, true, false), clock)
        {
            Split = poll.State.Incidents.FirstOrDefault(one => one.IsFiringSplit),
        };
        var step = SavingStateMachine.Step(State, facts);
        State = step.State;
        if (step.ReportsToLedger)
            Service.Apply(SavingStateMachine.Report(State, facts));
        foreach (var job in step.Started)
        {
            history.Require(_running.TrueForAll(one => one.Job != job), "5: a job runs twice", job);
            _running.Add((job, Start(job, facts)));
        }
        foreach (var running in _running.ToArray())
        {
            if (history.IsUnlucky(3) || running.Continue() is not { } result)
                continue;
            _running.Remove(running);
            State = SavingStateMachine.End(State, running.Job, result, clock);
        }
    }

    Func<JobResult?> Start(SavingJob job, SavingFacts facts) =>
        job switch
        {
            SavingJob.Record record => Record(record),
            SavingJob.Retain or SavingJob.KeepSegment => () => State.Attempts[job].IsStopping ? JobResult.Done : null,
            SavingJob.Verify or SavingJob.Inspect or SavingJob.Search => () =>
                history.IsUnlucky(4) ? Failed : JobResult.Done,
            SavingJob.Fetch fetch => () => history.IsUnlucky(4) ? Failed : Fetch(fetch, facts),
            SavingJob.Advance advance => Advance(advance, facts),
            _ => List(),
        };

    Func<JobResult?> List()
    {
        var listed = JobResult.Done with
        {
            Recordings = [.. Disk.Entries.Where(one => one.HasWal).Select(one => one.Recording)],
        };
        return () =>
        {
            Service.Apply(Service.Ledger.WithCopies(Disk.Copies, Service.View, Service.Branches));
            return history.IsUnlucky(8) ? Failed : listed;
        };
    }

    Func<JobResult?> Record(SavingJob.Record job)
    {
        var (target, entry) = (job.Target, (ModelEntry?)null);
        var server = history.Servers.Single(one => one.Name == target.Instance.Name);
        return () =>
        {
            if (State.Attempts[job].IsStopping || Service.View[target.Instance]?.State?.StartedAt != target.StartedAt)
            {
                if (!Disk.IsFull)
                    entry?.Close();
                return new(JobOutcome.Interrupted);
            }
            var isSplit = State.Streams[target].Need.IsSplit;
            entry ??= Disk.Create(
                new(Describe(server.Name, server.Lineage, Service.Now), RecordingState.Streaming, target.StartedAt),
                isSplit ? SpacePriority.Split : SpacePriority.Precaution
            );
            if (entry is not null && !Disk.IsFull)
                (entry.Records, entry.Recording) = ([.. server.Wal], entry.Recording with { IsPrecaution = !isSplit });
            return null;
        };
    }

    JobResult Fetch(SavingJob.Fetch job, SavingFacts facts)
    {
        var loss = facts.Ledger.Losses.Last(one => BranchKey.Of(one) == job.Branch);
        var isStandby = job.Kind is FetchKind.StandbyWal;
        var records = isStandby
            ? [.. history.Servers.Single(one => one.Name == job.Member.Name).Wal]
            : history.KeptByHooks.GetValueOrDefault((job.Member.Name, loss.Branch.Lineage));
        if (records is not [.., var last])
            return JobResult.Done;
        var found = new FoundWal(job.Member, IsLeftover: false, last.End, Wal.BranchEnding.EndOfFile)
        {
            LastCommit = records.LastOrDefault(one => one.Kind is RecordKind.Commit && one.End > loss.Fork)?.End,
        };
        if (!isStandby && !FetchPolicy.Adds(found, loss, Disk.Copies))
            return JobResult.Done;
        var wal = Describe(loss.Instance.Name, last.Lineage, loss.Branch.SeenAt) with { To = last.End };
        var recording = new StoredRecording(wal, RecordingState.Ended, default)
        {
            Standby = isStandby ? job.Member : null,
        };
        if (Disk.Create(recording, SpacePriority.Split) is not { } entry)
            return new(JobOutcome.Unsaved, "There is no space.");
        entry.Records = records;
        history.Log.Add($"{job.Kind}");
        return JobResult.Done with { HasSaved = true };
    }

    Func<JobResult?> Advance(SavingJob.Advance job, SavingFacts facts)
    {
        var entry = Disk.Entries.Single(one => one.Path == job.Path);
        if (job.Step is RecordingStep.Delete or RecordingStep.MarkSpare && entry.HasWal)
            history.CheckRelease(entry);
        var primary = history.Servers.Single(one =>
            one.Name == CopyPolicy.FindNearestPrimary(entry.Wal.Lineage, facts.View)?.Id.Name
        );
        var common = entry.Records.Intersect(primary.Wal).Count();
        return () =>
        {
            if (history.IsUnlucky(4) || (Disk.IsFull && job.Step is not RecordingStep.Delete))
                return Failed;
            history.Log.AddRange($"{job.Step}", $"  of {job.Path}");
            if (entry.HasWal)
                Change(entry, job.Step, facts, common);
            return JobResult.Done;
        };
    }

    /// <param name="common">The number of its records that the primary has.</param>
    static void Change(ModelEntry entry, RecordingStep step, SavingFacts facts, int common)
    {
        var commits = Array.FindAll(entry.Records, one => one.Kind is RecordKind.Commit);
        switch (step)
        {
            case RecordingStep.Close:
                entry.Close();
                break;
            case RecordingStep.Survey:
                entry.Wal = entry.Wal with { LastCommit = commits.LastOrDefault()?.End ?? default };
                if (entry.Recording.State is RecordingState.Ended)
                    entry.Recording = entry.Recording with { State = RecordingState.Surveyed };
                break;
            case RecordingStep.Compare:
                var isContained = common == entry.Records.Length;
                entry.Wal = entry.Wal with
                {
                    Comparison = new(isContained ? null : ModelServer.EndOf(common), isContained),
                };
                break;
            case RecordingStep.Decode:
                var decided = CopyPolicy.FindFork(entry.Wal, facts.Ledger.Losses, facts.View);
                var fork = decided ?? ModelServer.EndOf(common);
                entry.Rows = Array.FindAll(commits, one => one.End > fork);
                entry.Export = entry.Wal with
                {
                    Kind = CopyKind.Export,
                    From = fork,
                    Commits = entry.Rows.Length,
                    Tables = [new("shop", "public.orders", entry.Rows.Length, 0, 0)],
                    Databases = ["shop"],
                };
                entry.Recording = entry.Recording with { State = RecordingState.Spare, DecodedFor = decided };
                break;
            case RecordingStep.MarkSpare:
                entry.Recording = entry.Recording with { State = RecordingState.Spare };
                break;
            default:
                entry.HasWal = false;
                break;
        }
    }

    SavedCopy Describe(string writer, Lineage lineage, DateTimeOffset? currentAt) =>
        new(CopyKind.Wal, new(writer), "", default)
        {
            System = Service.View.System,
            Timeline = lineage.Timeline,
            Lineage = lineage,
            CurrentAt = currentAt,
            At = Service.Now,
        };
}
