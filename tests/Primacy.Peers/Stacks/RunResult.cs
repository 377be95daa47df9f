namespace Primacy.Peers.Stacks;

/// <summary>The observations of a run, which <see cref="Judge"/> reads.</summary>
internal sealed record RunResult(params EventResult[] Events)
{
    /// <summary>The reason why the run did not end with a whole cluster and a commit; null if it did.</summary>
    public string? Error { get; init; }

    /// <summary>The content of each log, by its path.</summary>
    public IReadOnlyDictionary<string, string> Logs { get; init; } = new Dictionary<string, string>();

    public string Timeline { get; init; } = "";

    /// <summary>Writes the timeline, the acknowledgements and all logs into a directory.</summary>
    public void Save(string directory)
    {
        Directory.CreateDirectory(directory);
        File.WriteAllText(Path.Combine(directory, "timeline.txt"), Timeline);
        File.WriteAllLines(
            Path.Combine(directory, "acknowledgements.tsv"),
            Events.SelectMany(one => one.Commits).Select(one => $"{one.At:0.000}\t{one.Mark}\t{one.Server}\t{one.Fate}")
        );
        foreach (var (path, text) in Logs)
            File.WriteAllText(Path.Combine(directory, path.Replace('/', '-')), text);
    }
}

/// <summary>The moments that the script of an event has noted, and the observations until the next event.</summary>
/// <param name="Primary">The primary before the event.</param>
internal sealed record EventResult(StackEvent Event, string Primary, double Start)
{
    /// <summary>The moment at which the cluster was whole again.</summary>
    public double End { get; set; }

    /// <summary>The primary after the event.</summary>
    public string? Survivor { get; set; }

    /// <summary>True if no quorum, configured router or majority has left the primary.</summary>
    public bool IsIncumbent { get; set; }

    /// <summary>
    /// The moment from which a running Primacy could know that the primary has returned or was passed over.
    /// </summary>
    public double? LoserAt { get; set; }

    /// <summary>The moment at which a person, a returned manager or a second failure took the decision over.</summary>
    public double UnattendedUntil { get; set; } = double.MaxValue;

    /// <summary>
    /// The end of the pause that the event itself causes, such as the manager's time until the promotion.
    /// </summary>
    public double AvailableAt { get; set; } = Start;

    /// <summary>True if the primary has stopped before the promotion, and returns as a standby.</summary>
    public bool IsOrdinaryFailover { get; set; }

    /// <summary>The moment at which etcd named the primary as the leader again; null if it never did.</summary>
    public double? KeyRetakenAt { get; set; }

    /// <summary>The moment at which it lost that key again; null if it did not.</summary>
    public double? KeyLostAt { get; set; }

    /// <summary>The moment until which Primacy alone had to stop the primary.</summary>
    public double LoserUntil => Math.Min(UnattendedUntil, KeyRetakenAt ?? double.MaxValue);

    public double ShutdownSeconds { get; set; }

    /// <summary>The primary to keep in the plan that a person has approved; null if none has.</summary>
    public (string Kept, double At)? Choice { get; set; }

    public List<string> OperatorActions { get; init; } = [];

    public IReadOnlyList<Acknowledgement> Commits { get; init; } = [];

    public IReadOnlyList<StackSample> Samples { get; init; } = [];

    /// <summary>The lines about repairs in Primacy's log.</summary>
    public IReadOnlyList<TimelineEvent> Actions { get; init; } = [];

    public IReadOnlyList<string> Notifications { get; init; } = [];

    public IReadOnlyList<ReceivedAlert> Alerts { get; init; } = [];

    /// <summary>Null if the run does not follow up on losses.</summary>
    public FollowUpResult? FollowUp { get; set; }

    public IEnumerable<Acknowledgement> Missing => Commits.Where(one => one.Fate is not CommitFate.Kept);

    public IEnumerable<Acknowledgement> Unsaved => Missing.Where(one => one.Fate is not CommitFate.Exported);

    /// <summary>Seconds from <see cref="LoserAt"/> to the loser's last commit; null if it acknowledged none.</summary>
    public double? StopSeconds =>
        Commits
            .Where(one => one.Server == Primary && one.At > LoserAt && one.At < LoserUntil)
            .Max(one => one.At - LoserAt);

    /// <summary>The longest time without a commit through the router, from <see cref="AvailableAt"/> on.</summary>
    public double OutageSeconds
    {
        get
        {
            var routed = Commits.Where(one => one.IsRouted && one.At > AvailableAt && one.At < End);
            double[] times = [AvailableAt, .. routed.Select(one => one.At), End];
            return times.Zip(times.Skip(1), (earlier, later) => later - earlier).Max();
        }
    }

    /// <summary>The commits that no client has logged: the test row of a drill.</summary>
    public int TestRows => Event.Kind is EventKind.Drill or EventKind.SiteDrill ? 1 : 0;

    public void TakeOver() => UnattendedUntil = Math.Min(UnattendedUntil, Timeline.Now);
}

/// <summary>The servers as a superuser has found them, and Primacy's answers directly afterwards.</summary>
internal sealed record StackSample(double At, IReadOnlyList<ServerState> Servers)
{
    /// <summary>The servers that Primacy reports as fenced.</summary>
    public IReadOnlyList<string> ReportedFenced { get; init; } = [];

    /// <summary>True if Primacy refuses the route to the server that was the primary before the event.</summary>
    public bool RefusesRoute { get; init; }

    public IEnumerable<string> Writable => Primaries(isFenced: false);

    public IEnumerable<string> Fenced => Primaries(isFenced: true);

    public override string ToString() =>
        $"{string.Join(", ", Servers)}; reported as fenced: [{string.Join(", ", ReportedFenced)}]"
        + (RefusesRoute ? "; no route to the former primary" : "");

    IEnumerable<string> Primaries(bool isFenced) =>
        Servers.Where(one => one.Role is NodeRole.Primary && one.IsFenced == isFenced).Select(one => one.Node);
}

/// <summary>A commit that a server has acknowledged to a client.</summary>
/// <param name="Mark">The value in the committed row.</param>
internal sealed record Acknowledgement(double SentAt, double At, ClientOptions Client, string Mark, string Server)
{
    public CommitFate Fate { get; init; }

    public bool IsRouted => Client.Route is ClientRoute.Router or ClientRoute.Checked;
}

internal enum CommitFate
{
    /// <summary>It is on the final primary.</summary>
    Kept,

    /// <summary>It is only in an export, or has come back from one.</summary>
    Exported,

    /// <summary>It is in neither.</summary>
    Lost,

    /// <summary>
    /// The same for an asynchronous commit directly before a crash, which may never have been on a disk.
    /// </summary>
    Unwritten,
}
