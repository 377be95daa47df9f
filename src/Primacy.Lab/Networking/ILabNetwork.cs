namespace Primacy.Lab.Networking;

/// <summary>The network between the instances of a lab and this machine, with fault injection.</summary>
internal interface ILabNetwork : IAsyncDisposable
{
    Task StartAsync(CancellationToken cancellationToken);

    Task<bool> IsUpAsync(CancellationToken cancellationToken);

    /// <summary>Changes the routes, and returns when they are applied.</summary>
    Task ChangeAsync(Func<Routes, Routes> change, CancellationToken cancellationToken);

    /// <summary>Applies the routes again after servers were started or stopped.</summary>
    Task RefreshAsync(CancellationToken cancellationToken);

    /// <summary>Returns the address at which the WAL receiver of a standby reaches its upstream.</summary>
    (string Host, int Port) UpstreamAddress(LabInstance upstream, LabInstance standby);

    /// <summary>Returns the prefix of a command that runs in the network of the instance.</summary>
    IReadOnlyList<string> CommandPrefix(int number);
}

/// <summary>A direction in which packets are dropped.</summary>
/// <param name="From">The sending instance, or <see cref="Outside"/>.</param>
/// <param name="To">The receiving instance, or <see cref="Outside"/>.</param>
internal sealed record OneWayCut(int From, int To)
{
    /// <summary>This machine, with its clients and monitoring services.</summary>
    public const int Outside = 0;
}

/// <summary>The partitions, dropped directions and upstreams of a lab, by instance number.</summary>
internal sealed record Routes
{
    public IReadOnlyList<int> Partitioned { get; init; } = [];

    public IReadOnlyList<OneWayCut> Cuts { get; init; } = [];

    public IReadOnlyDictionary<int, int> Upstreams { get; init; } = new Dictionary<int, int>();

    public bool IsPartitioned(int number) => Partitioned.Contains(number);

    public int? UpstreamOf(int number) => Upstreams.TryGetValue(number, out var upstream) ? upstream : null;

    public Routes Partition(int number) =>
        this with
        {
            Partitioned = [.. Partitioned.Append(number).Distinct().Order()],
        };

    public Routes Sever(OneWayCut cut) => this with { Cuts = [.. Cuts.Append(cut).Distinct()] };

    /// <summary>Removes all faults of an instance.</summary>
    public Routes Heal(int number) =>
        this with
        {
            Partitioned = [.. Partitioned.Where(other => other != number)],
            Cuts = [.. Cuts.Where(cut => cut.From != number && cut.To != number)],
        };

    public Routes Follow(int number, int upstream) =>
        this with
        {
            Upstreams = new Dictionary<int, int>(Upstreams) { [number] = upstream },
        };

    /// <summary>Removes the upstream of an instance that was promoted.</summary>
    public Routes Release(int number) =>
        this with
        {
            Upstreams = Upstreams.Where(pair => pair.Key != number).ToDictionary(),
        };
}
