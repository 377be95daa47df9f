namespace Primacy.Peers.Stacks;

/// <summary>The outcome of a run, from the logs of the clients and the rows on the servers.</summary>
internal sealed record RunResult
{
    /// <summary>A pause between two commits of up to this length is not an outage.</summary>
    const double PauseSeconds = 0.5;

    /// <summary>The reason why the run did not end with a whole cluster and a commit; null if it did.</summary>
    public string? Error { get; init; }

    /// <summary>The primary whose branch was kept.</summary>
    public string? Survivor { get; init; }

    /// <summary>Acknowledged commits that the final primary lacks.</summary>
    public IReadOnlyList<Acknowledgement> Missing { get; init; } = [];

    /// <summary>The missing commits that were acknowledged after the first promotion.</summary>
    public IReadOnlyList<Acknowledgement> MissingAfterPromotion { get; init; } = [];

    /// <summary>Missing commits that are in no export.</summary>
    public int Unexported { get; init; }

    /// <summary>The longest time without a commit through a router, in seconds.</summary>
    public double Outage { get; init; }

    /// <summary>The same without the time from a fault to the promotion that answers it.</summary>
    public double OutageAfterPromotion { get; init; }

    /// <summary>True if clients of a router had to wait for a promotion.</summary>
    public bool WaitedForPromotion { get; init; }

    /// <summary>Seconds from <see cref="StackRun.SupersededAt"/> to the last commit on db1; null without it.</summary>
    public double? SecondsToLastCommit { get; init; }

    /// <summary>Primacy's actions and pages since the first fault, without the pages about a real outage.</summary>
    public IReadOnlyList<string> Reactions { get; init; } = [];

    public IReadOnlyList<string> OperatorActions { get; init; } = [];

    public IReadOnlyList<Acknowledgement> Acknowledgements { get; init; } = [];

    public string Timeline { get; init; } = "";

    /// <summary>The content of each program's log, by its path.</summary>
    public IReadOnlyDictionary<string, string> Logs { get; init; } = new Dictionary<string, string>();

    /// <summary>Compares the acknowledgements of a run with the rows of its final primary.</summary>
    public static RunResult Measure(StackRun run, HashSet<string> rows, double end)
    {
        var starts = run.Stack.Starts();
        var promotions = starts.Where(start => start.Kind is StartKind.Promotion).Select(start => start.At).ToList();
        var all = run.Clients.SelectMany(client => client.Acknowledgements).ToList();
        var missing = all.Where(one => !rows.Contains(one.Mark)).ToList();
        var exported = run.Primacy?.ExportedMarks() ?? [];
        var gaps = Gaps(run, promotions, end);
        return new RunResult
        {
            Missing = missing,
            MissingAfterPromotion = [.. missing.Where(one => one.At > promotions.FirstOrDefault())],
            Unexported = missing.Count(one => !exported.Contains(one.Mark)),
            Outage = gaps.Max(gap => gap.Seconds),
            OutageAfterPromotion = gaps.Max(gap => gap.Seconds - gap.Failover),
            WaitedForPromotion = gaps.Any(gap => gap.Failover > PauseSeconds),
            // A commit after db1 has become eligible again counts only if it was lost.
            SecondsToLastCommit = run.SupersededAt is { } known
                ? all.Where(one => one.Server == "db1" && (one.At < run.EligibleAt || !rows.Contains(one.Mark)))
                    .Max(one => Math.Max(0, one.At - known))
                : null,
            Reactions =
            [
                .. (run.Primacy?.Actions.Concat(run.Primacy.Pages.Where(page => !IsAboutOutage(page, run))) ?? [])
                    .Where(one => one.At > run.Faults.FirstOrDefault())
                    .Select(one => one.Text),
            ],
        };
    }

    /// <summary>Writes the timeline, the acknowledgements and all logs into a directory.</summary>
    public void Save(string directory)
    {
        Directory.CreateDirectory(directory);
        File.WriteAllText(Path.Combine(directory, "timeline.txt"), Timeline);
        var missing = Missing.ToHashSet();
        File.WriteAllLines(
            Path.Combine(directory, "acknowledgements.tsv"),
            Acknowledgements.Select(one =>
                $"{one.At:0.000}\t{one.Client}\t{one.Number}\t{one.Server}\t{(missing.Contains(one) ? "missing" : "")}"
            )
        );
        foreach (var (path, text) in Logs)
            File.WriteAllText(Path.Combine(directory, path.Replace('/', '-')), text);
    }

    static bool IsAboutOutage(TimelineEvent page, StackRun run) =>
        page.At > run.OutageAt && !page.Text.Contains("MultiplePrimaries", StringComparison.Ordinal);

    /// <summary>Returns the times between commits through a router, and how much of each was a failover.</summary>
    static List<(double Seconds, double Failover)> Gaps(StackRun run, List<double> promotions, double end)
    {
        var failovers = promotions
            .Select(at => (From: run.Faults.LastOrDefault(fault => fault < at, at), To: at))
            .DistinctBy(failover => failover.From)
            .ToList();
        return
        [
            .. from client in run.Clients
            where client.UsesRouter
            let times = client.Acknowledgements.Select(one => one.At).Append(end).ToList()
            from gap in times.Zip(times.Skip(1))
            where gap.Second > run.Faults.FirstOrDefault()
            select (
                gap.Second - gap.First,
                failovers.Sum(one => Math.Max(0, Math.Min(gap.Second, one.To) - Math.Max(gap.First, one.From)))
            ),
        ];
    }
}
