using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>Queries Patroni at every one of its <see cref="PatroniAddresses"/>.</summary>
/// <remarks>
/// <c>GET /cluster</c> alone does not prove the current state: a member that is cut off answers from its cached view of
/// the DCS. But <c>GET /leader</c> returns 200 only from the member that renewed the leader key through a quorum of the
/// DCS less than <c>ttl</c> ago, and until then no other member can hold it. So a report has a quorum if the answering
/// member is that one and does not merely continue in failsafe mode, which works without the DCS.
/// See https://patroni.readthedocs.io/en/latest/rest_api.html.
/// </remarks>
internal sealed class PatroniClient(
    PatroniOptions options,
    TimeSpan timeout,
    TimeProvider time,
    EquatableArray<Instance> members = default
) : IManagerClient
{
    const int MembersMax = 256;

    /// <summary>
    /// Patroni reads its DCS for each /cluster, and every ten seconds by default. A failed request alone proves nothing
    /// about the DCS, because an overloaded host causes it as well.
    /// </summary>
    const int DcsSilenceSecondsMin = 10;

    /// <summary>
    /// The same for the last leader once it no longer responds as such. Patroni 4 reads etcd from a cache until the
    /// leader steps down, so the longer silence would be complete only after the alert.
    /// </summary>
    const int LeaderSilenceSecondsMin = 4;

    static readonly TimeSpan RulesAgeMax = TimeSpan.FromSeconds(30);

    readonly PatroniHttpClient _api = new(options);
    readonly PatroniAddresses _addresses = new(options.Urls, members);

    /// <summary>True if the last known leader led a standby cluster.</summary>
    bool _isStandbyCluster;

    /// <summary>The address that last held the leader key.</summary>
    Uri? _lastLeader;

    ReportedPromotion? _scheduled;
    FailoverRules? _rules;
    long? _rulesAskedAt;

    /// <summary>The listed leader, and the time since which no response has confirmed its key.</summary>
    (string Name, long Since)? _unconfirmed;

    /// <summary>The members whose last start has failed. Patroni shows "starting" during each new attempt.</summary>
    string[] _failedStarts = [];

    /// <summary>The addresses that did not answer the last request that waited for all.</summary>
    Uri[] _silent = [];

    public async Task<ManagerReport> GetReportAsync(CancellationToken cancellation)
    {
        var report = await QueryAllAsync([], cancellation);
        if (report.HasQuorum && (_rulesAskedAt is not { } at || time.GetElapsedTime(at) > RulesAgeMax))
            await ReadRulesAsync(new Uri(report.Source), cancellation);
        return report with { Rules = _rules };
    }

    /// <summary>Once the leader has answered, addresses that were silent before are not awaited.</summary>
    public Task<ManagerReport> GetUrgentReportAsync(CancellationToken cancellation) =>
        QueryAllAsync(_silent, cancellation);

    /// <summary>Repeats a query that has shown a new address, because that may be the leader's.</summary>
    async Task<ManagerReport> QueryAllAsync(Uri[] optional, CancellationToken cancellation)
    {
        var asked = _addresses.All;
        var report = await QueryAsync(asked, optional, cancellation);
        return asked == _addresses.All ? report : await QueryAsync(_addresses.All, optional, cancellation);
    }

    async Task<ManagerReport> QueryAsync(EquatableArray<Uri> urls, Uri[] optional, CancellationToken cancellation)
    {
        using var deadline = new Deadline(timeout, time, cancellation);
        var started = time.GetTimestamp();
        Task<PatroniResponse>[] requests = [.. urls.Select(url => RequestAsync(url, ReduceTimeout, deadline.Token))];
        var awaited = await Task.WhenAll(requests.Where((_, index) => !optional.Contains(urls[index])));
        if (awaited.Any(response => response.HoldsLeaderKey))
            await deadline.ExpireAsync();
        var responses = await Task.WhenAll(requests);
        cancellation.ThrowIfCancellationRequested();
        if (optional.Length == 0)
            _silent = [.. responses.Where(response => response.Cluster is null).Select(response => response.Url)];
        var leaders = _addresses.FindLeaders(responses);
        _lastLeader = leaders.FirstOrDefault()?.Url ?? _lastLeader;
        var best = leaders.FirstOrDefault() ?? Array.Find(responses, response => response.Cluster is { });
        _isStandbyCluster = best?.Cluster!.HasStandbyLeader ?? _isStandbyCluster;
        if (best is { })
        {
            _scheduled = ScheduledAfter(best);
            _addresses.Learn(best.Cluster!);
            _failedStarts =
            [
                .. best.Cluster!.Members!.Where(HasFailedToStart).Select(one => UntrustedText.Sanitize(one!.Name!)),
            ];
        }
        _unconfirmed =
            leaders.Length > 0 ? null
            : best is null || best.LeaderName == _unconfirmed?.Name ? _unconfirmed
            : best.LeaderName is { } listed ? (listed, started)
            : null;
        var report =
            best is null ? CreateErrorReport(responses)
            : leaders.Length > 1 ? MergeReports(leaders)
            : CreateReport(best, hasQuorum: best.HoldsLeaderKey && NamesOneLeader(best));
        return report with
        {
            IsStandbyCluster = _isStandbyCluster,
            Members =
            [
                .. report.Members.Select(one => one with { HasFailedToStart = _failedStarts.Contains(one.Name) }),
            ],
            Promotion = _scheduled,
            Rules = _rules,
            SilentMembers = _addresses.FindSilent(responses),
            IsLeaderWithoutDcs = Array.Exists(responses, one => one.Url == _lastLeader && one.IsWithoutDcs),
            IsLockOverdue = _unconfirmed is var (_, since) && time.GetElapsedTime(since) > _rules?.LockAgeMax,
        };

        // The leader's response is the one that counts: the others get a little more time only.
        void ReduceTimeout()
        {
            var left = timeout - time.GetElapsedTime(started);
            if (left > timeout / 4)
                deadline.Restart(timeout / 4);
        }
    }

    bool HasFailedToStart(PatroniMember? member) =>
        member is { Name: { } name, State: var state }
        && (state is "start failed" || (state is "starting" && _failedStarts.Contains(UntrustedText.Sanitize(name))));

    /// <summary>A report is valid without the rules, so the wait is short and a failure keeps the last ones.</summary>
    async Task ReadRulesAsync(Uri leader, CancellationToken cancellation)
    {
        _rulesAskedAt = time.GetTimestamp();
        using var deadline = new Deadline(timeout / 4, time, cancellation);
        try
        {
            var (status, values, _) = await _api.GetAsync(
                leader,
                "config",
                PatroniJson.Default.Settings,
                deadline.Token
            );
            if (status == 200)
                _rules = new PatroniSettings(values).Rules;
        }
        catch (Exception fault) when (fault is ManagerClientException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
        }
    }

    public ValueTask DisposeAsync()
    {
        _api.Dispose();
        return ValueTask.CompletedTask;
    }

    /// <summary>
    /// Patroni removes a switchover that it has carried out, so it is kept here. One that is gone before it was due has
    /// been cancelled.
    /// </summary>
    ReportedPromotion? ScheduledAfter(PatroniResponse response) =>
        response.Cluster!.ScheduledSwitchover is var (at, to)
            ? new ReportedPromotion(
                PromotionCause.ScheduledSwitchover,
                to is null ? null : UntrustedText.Sanitize(to),
                at
            )
        : _scheduled?.At <= response.At ? _scheduled
        : null;

    async Task<PatroniResponse> RequestAsync(Uri url, Action onLeader, CancellationToken cancellation)
    {
        PatroniStatus? own = null;
        long? silence = null;
        var leads = false;
        // The response is as old as the request: there may be a promotion between the request and the response.
        var asked = time.GetUtcNow();
        try
        {
            var (status, response, date) = await _api.GetAsync(
                url,
                "leader",
                PatroniJson.Default.PatroniStatus,
                cancellation
            );
            own = response;
            silence = date?.ToUnixTimeSeconds() - own.DcsLastSeen;
            leads = status == 200 && !own.IsUnlocked;
            var (_, cluster, _) = await _api.GetAsync(
                url,
                "cluster",
                PatroniJson.Default.PatroniClusterResponse,
                cancellation
            );
            if (cluster.Members is null or { Count: 0 or > MembersMax })
                throw new ManagerClientException("returns no members, or an implausible number of them");
            var holds = leads && !own.IsFailsafe;
            if (holds)
                onLeader();
            return new PatroniResponse(url, asked, holds, cluster, null) { Status = own };
        }
        catch (ManagerClientException fault)
        {
            return Fail(fault.Message);
        }
        catch (OperationCanceledException)
        {
            return Fail(DescribeTimeout(own));
        }

        PatroniResponse Fail(string fault)
        {
            var silenceMin = url == _lastLeader && !leads ? LeaderSilenceSecondsMin : DcsSilenceSecondsMin;
            var isWithoutDcs = silence >= silenceMin;
            return new(url, time.GetUtcNow(), false, null, isWithoutDcs ? DcsUnreadable : fault)
            {
                Status = own,
                IsWithoutDcs = isWithoutDcs,
            };
        }
    }

    const string DcsUnreadable = $"{ManagerReports.DcsFault}, and so does not know the leader";

    string DescribeTimeout(PatroniStatus? own) =>
        own is null
            ? $"did not respond within {timeout.TotalSeconds:0.###} s: can its REST API be reached from here?"
            : $"did not list its members within {timeout.TotalSeconds:0.###} s";

    static bool NamesOneLeader(PatroniResponse response) =>
        response.Cluster!.Members!.Count(member => member?.IsLeader is true) == 1;

    /// <summary>
    /// Combines the reports of two members that both hold a leader key. They use different stores, as after a move from
    /// one to another. Every member that one of them calls the leader is reported as such.
    /// </summary>
    static ManagerReport MergeReports(PatroniResponse[] responses) =>
        CreateReport(responses[0], hasQuorum: false) with
        {
            Source = string.Join(", ", responses.Select(response => response.Url)),
            At = responses.Min(response => response.At),
            IsPaused = responses.Any(response => response.Cluster!.Pause),
            Members =
            [
                .. responses
                    .SelectMany(response => response.Members)
                    .GroupBy(member => member.Name)
                    .Select(reported =>
                        reported.FirstOrDefault(member => member.Role is ServerRole.Primary) ?? reported.First()
                    ),
            ],
        };

    static ManagerReport CreateReport(PatroniResponse response, bool hasQuorum) =>
        new()
        {
            Manager = "Patroni",
            Source = response.Url.ToString(),
            At = response.At,
            HasQuorum = hasQuorum,
            CanHaveQuorum = true,
            IsPaused = response.Cluster!.Pause,
            Members = response.Members,
        };

    ManagerReport CreateErrorReport(PatroniResponse[] responses)
    {
        var areEqual = responses.Select(response => response.Fault).Distinct().Count() == 1;
        return new()
        {
            Manager = "Patroni",
            Source = string.Join(", ", options.Urls),
            At = time.GetUtcNow(),
            CanHaveQuorum = true,
            Error = areEqual ? responses[0].Fault : string.Join("; ", responses.Select(Describe)),
            DcsError = responses.Where(response => response.IsWithoutDcs).Select(Describe).FirstOrDefault(),
        };

        string? Describe(PatroniResponse response) => areEqual ? response.Fault : $"at {response.Url} {response.Fault}";
    }
}

/// <summary>The response from one address of Patroni's REST API, or the reason why there is none.</summary>
/// <param name="At">When the request was sent.</param>
/// <param name="HoldsLeaderKey">Whether the member behind the address holds the leader key.</param>
/// <param name="Cluster">The state of the cluster; null if there is an error.</param>
/// <param name="Fault">The error, as the end of a sentence.</param>
internal sealed record PatroniResponse(
    Uri Url,
    DateTimeOffset At,
    bool HoldsLeaderKey,
    PatroniClusterResponse? Cluster,
    string? Fault
)
{
    /// <summary>The state of the member behind the address; null if it has not responded at all.</summary>
    public PatroniStatus? Status { get; init; }

    /// <summary>True if the error is that this member cannot read its DCS.</summary>
    public bool IsWithoutDcs { get; init; }

    public string? LeaderName => Cluster?.Members?.FirstOrDefault(one => one?.IsLeader is true)?.Name;

    /// <summary>The members as reported; those without a name are left out.</summary>
    public EquatableArray<ReportedMember> Members =>
        [.. (Cluster?.Members ?? []).OfType<PatroniMember>().Where(member => member.Name is { }).Select(Member)];

    static ReportedMember Member(PatroniMember member) =>
        new(
            UntrustedText.Sanitize(member.Name!),
            UntrustedText.SanitizeHost(member.Host),
            member.Port is > 0 and < 65536 ? member.Port : null,
            member.ServerRole,
            UntrustedText.Sanitize($"{member.Role ?? "no role"}, {member.State ?? "no state"}")
        )
        {
            Priority = new PatroniSettings(member.Tags).Priority,
            IsSynchronous = member.Role is "sync_standby" or "quorum_standby",
            IsUnbalanced = new PatroniSettings(member.Tags).IsOn("noloadbalance"),
        };
}
