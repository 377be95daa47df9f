using Primacy.Lab;
using Primacy.Peers;

namespace Primacy.Bench.Repairs;

/// <summary>
/// One split with one fault. If clients write to both sides, an operator approves the plan; otherwise automation acts.
/// After a failed repair, the operator approves the next plan, or runs <c>primacy rejoin</c> if there is none.
/// </summary>
internal sealed class CampaignRound(CampaignLab lab, int number)
{
    /// <summary>Longer than the timeout of a probe.</summary>
    static readonly TimeSpan Outage = TimeSpan.FromSeconds(3);

    static readonly (SplitMechanism Mechanism, bool IsLoserUsed)[] Splits =
    [
        .. Enum.GetValues<SplitMechanism>().Select(mechanism => (mechanism, true)),
        (SplitMechanism.Returned, false),
        (SplitMechanism.Promotion, false),
    ];

    static readonly string[] Steps =
    [
        "keep-branch",
        "fence (sql)",
        "count-rows",
        "complete-branch",
        "rejoin (command)",
        "verify",
    ];

    // 47 entries and 9 splits have no common divisor, so that 423 runs in a row contain every combination.
    static readonly (Fault Fault, string Step)[] Faults =
    [
        .. Steps.SelectMany(step => Enum.GetValues<Fault>().Select(fault => (fault, step))).Skip(1),
    ];

    readonly (SplitMechanism Mechanism, bool IsLoserUsed) _split = Splits[number % Splits.Length];
    readonly Fault _fault = Faults[number % Faults.Length].Fault;
    readonly string _step = Faults[number % Faults.Length].Step;
    readonly List<CampaignClient> _clients = [];
    Task? _injection;
    DateTimeOffset _splitAt;
    bool _hadFault;
    int _keep;
    int _loser;
    int _approvals;
    int _manualRejoins;

    enum Fault
    {
        None,
        KillPrimacy,
        FreezePrimacy,
        KillLoser,
        FreezeLoser,
        CutLoser,
        KillKept,
        CutKept,
    }

    public override string ToString() =>
        $"{number} {_split.Mechanism}{(_split.IsLoserUsed ? "" : " (automatic)")}, {_fault} at {_step}";

    public async Task<RoundResult> RunAsync()
    {
        await lab.ResetAsync();
        lab.Service.OnLine = line =>
        {
            if (line.Contains($", {_step}, starts", StringComparison.Ordinal))
                _injection ??= TryInjectAsync();
        };
        try
        {
            await lab.SplitAsync(_split.Mechanism, StartClients);
            await CampaignLab.UntilAsync(OperateAsync, "the cluster is repaired");
            return await JudgeAsync(TimeProvider.System.GetUtcNow() - _splitAt);
        }
        finally
        {
            await Task.WhenAll(_clients.Select(client => client.StopAsync()));
        }
    }

    void StartClients(int keep, int loser)
    {
        (_keep, _loser, _splitAt) = (keep, loser, TimeProvider.System.GetUtcNow());
        _clients.Add(new(lab.Servers, keep));
        if (_split.IsLoserUsed)
            _clients.Add(new(lab.Servers, loser));
    }

    /// <summary>Takes the next action of the operator, if any. Returns true when the cluster is healthy.</summary>
    async Task<bool> OperateAsync()
    {
        if (await lab.Service.IsRepairingAsync())
            return false;
        await (_injection ?? Task.CompletedTask);
        var report = (await lab.Service.GetPlanAsync())!;
        var hasRun = report.Run?.StartedAt > _splitAt;
        if (report.Run?.State is "running" || !(hasRun || _split.IsLoserUsed))
            return false;
        if (report.Hash is { } hash && await lab.Service.PostAsync("plan", new { hash, reason = "campaign" }))
            _approvals++;
        if (report.Hash is not null || !hasRun)
            return false;
        var cluster = (await lab.Service.GetClusterAsync())!;
        if (cluster.Verdict is "healthy")
        {
            // The line about the last step may arrive after the repair has ended.
            lab.Service.OnLine = _ => { };
            return _injection is not { IsCompleted: false };
        }
        var isRecorded = report.Run!.Steps.Any(step => step is { Kind: "complete-branch", State: "done" });
        var loser = (await lab.Servers.StatusAsync()).Instances[_loser - 1];
        if (!isRecorded || loser is { IsPrimary: true } or { IsStreaming: true })
            return false;
        if (await lab.RejoinByHandAsync(_loser, _keep) is { IsDone: false } failed)
            Console.Error.WriteLine($"{this}: 'primacy rejoin' failed: {failed.Outcome}");
        else
            _manualRejoins++;
        return false;
    }

    async Task TryInjectAsync()
    {
        try
        {
            await InjectAsync();
            _hadFault = _fault is not Fault.None;
        }
        // A rejoin may have stopped the server already, prevents its start, and then starts it itself.
        catch (LabException fault) when (_fault is Fault.KillLoser or Fault.FreezeLoser)
        {
            await Console.Error.WriteLineAsync($"{this}: {fault.Message.Split('\n')[0]}");
        }
    }

    async Task InjectAsync()
    {
        var server = _fault is Fault.KillKept or Fault.CutKept ? _keep : _loser;
        switch (_fault)
        {
            case Fault.KillPrimacy:
                await lab.Service.KillAndRestartAsync();
                break;
            case Fault.FreezePrimacy:
                await lab.Service.SignalAsync("STOP");
                await Task.Delay(Outage, TimeProvider.System);
                await lab.Service.SignalAsync("CONT");
                break;
            case Fault.KillLoser or Fault.KillKept:
                await lab.Servers.KillAsync(server);
                _hadFault = true;
                await lab.Servers.StartAsync(server);
                break;
            case Fault.FreezeLoser:
                lab.Servers.Freeze(server);
                await Task.Delay(Outage, TimeProvider.System);
                lab.Servers.Thaw(server);
                break;
            case Fault.CutLoser or Fault.CutKept:
                await lab.Servers.PartitionAsync(server);
                await Task.Delay(Outage, TimeProvider.System);
                await lab.Servers.HealAsync(server);
                break;
        }
    }

    async Task<RoundResult> JudgeAsync(TimeSpan duration)
    {
        var commits = await Task.WhenAll(_clients.Select(client => client.StopAsync()));
        var (onKept, onLoser) = (commits[0], commits.ElementAtOrDefault(1) ?? []);
        var rows = (string[])
            (await CampaignClient.ExecuteAsync(lab.Servers, _keep, "SELECT array_agg(mark) FROM marks"))!;
        var audit = (await lab.Service.GetAuditAsync())!.Where(entry => entry.At > _splitAt).ToArray();
        var fencedAt = audit
            .Where(entry => Contains(entry.Why, "fence (sql), is done") || Contains(entry.Why, "Primacy has fenced"))
            .Min(entry => entry.At);
        string[] branch = [.. onLoser.Select(commit => commit.Mark).Except(rows)];
        return new RoundResult
        {
            Seconds = Math.Round(duration.TotalSeconds, 1),
            HadFault = _hadFault,
            Approvals = _approvals,
            ManualRejoins = _manualRejoins,
            LoserCommits = branch.Length,
            LostCommits = RecordedWal.CountMissing(lab.Branches, branch),
            CommitsAfterFence = onLoser.Count(commit => commit.At > fencedAt.UtcDateTime),
            IsWrongSideStopped =
                onKept.Select(commit => commit.Mark).Except(rows).Any()
                || audit.Any(entry => Contains(entry.Why, $", stop {LabInstance.NameOf(_keep)}")),
        };

        static bool Contains(string? text, string part) => text?.Contains(part, StringComparison.Ordinal) is true;
    }
}
