using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Routers;

/// <summary>Changes the backends that the pgpools of a cluster use.</summary>
/// <remarks>
/// The primary is changed by a promotion in pgpool's state, not by detaching the former one. That would run
/// failover_command, which usually promotes the attached backend with the lowest number, even if it is a standby.
/// </remarks>
internal sealed class PgpoolRouter(ServerLookup lookup, TimeProvider time)
{
    const string NoLogin =
        "Primacy cannot move pgpool without a login: set 'user' and 'passwordFile' under 'managers: pcp'.";

    /// <summary>From 4.3 on, pgpool pings each backend that it reports, for 10 s by default.</summary>
    static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(30);

    static readonly TimeSpan ChangeTimeout = TimeSpan.FromMinutes(1);

    /// <summary>A pgpool in a pod is tried again after each report, and a fence waits for the first attempt.</summary>
    static readonly TimeSpan PodChangeTimeout = TimeSpan.FromSeconds(10);

    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Logs in at every pgpool, and returns why that fails, as a sentence; null if it works.</summary>
    public async Task<string?> FindObstacleAsync(string cluster, CancellationToken cancellation)
    {
        if (lookup.FindCluster(cluster) is not { Managers.Pgpools.Count: > 0 } options)
            return null;
        if (options.Managers.Pcp is null)
            return NoLogin;
        var errors = await Task.WhenAll(
            options.Managers.Pgpools.Select(pgpool => UseAsync(options, pgpool, null, cancellation))
        );
        return errors.FirstOrDefault(error => error is not null);
    }

    /// <summary>
    /// Checks whether a plan can make every pgpool send writes to the primary to keep. In pods that is not a step of a
    /// plan: <see cref="PodRouter"/> moves them for as long as a server is fenced.
    /// </summary>
    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget keep,
        CancellationToken cancellation
    ) =>
        lookup.FindCluster(keep.Cluster)?.Managers is not { Pcp: not null, IsDiscovered: false }
            ? ActionAvailability.NotApplicable
        : await FindObstacleAsync(keep.Cluster, cancellation) is { } obstacle
            ? new ActionAvailability.Impossible(
                obstacle,
                $"Correct that, or make {keep.Instance} the primary in pgpool."
            )
        : new ActionAvailability.Possible(
            $"Makes {keep.Instance} the primary in every pgpool where it is not, and detaches the other one until it is a standby.",
            ""
        );

    /// <summary>Makes every pgpool send writes to a member, and reads to no other primary.</summary>
    /// <param name="awaitsSearch">False to return at once if pgpool has no primary, and may search without end.</param>
    public Task<StepResult> PointToAsync(
        ClusterView view,
        InstanceId primary,
        ObjectionCheck objection,
        CancellationToken cancellation,
        bool awaitsSearch = true
    ) => ChangeAllAsync(view, () => new PrimaryMove(view, primary, awaitsSearch).Next, objection, cancellation);

    /// <summary>
    /// Checks whether a pgpool has no primary, and has detached the right one. With search_primary_node_timeout = 0, it
    /// then searches without end, and carries out no request.
    /// </summary>
    public async Task<bool> IsHangingAsync(
        ClusterView view,
        ConnectionSettings pgpool,
        InstanceId primary,
        CancellationToken cancellation
    )
    {
        if (lookup.FindCluster(view.Cluster) is not { Managers.Pcp: not null } cluster)
            return false;
        Backend[] backends = [];
        await UseAsync(cluster, pgpool, ReadAsync, cancellation);
        return !HasPrimary(backends) && backends.Any(one => one.Member?.Id == primary && !one.State.IsAttached);

        async Task ReadAsync(PcpConnection connection, CancellationToken deadline) =>
            backends = [
                .. (await connection.ReadBackendsAsync(deadline)).Select(one => Identify(view, cluster.Managers, one)),
            ];
    }

    /// <summary>Attaches a standby in every pgpool that has detached it.</summary>
    public Task<StepResult> AttachAsync(ClusterView view, InstanceId standby, CancellationToken cancellation) =>
        ChangeAllAsync(view, () => backends => NextForStandby(backends, standby), () => null, cancellation);

    static Change NextForStandby(Backend[] backends, InstanceId standby) =>
        backends.FirstOrDefault(one => one.Member?.Id == standby) switch
        {
            null => Change.Done($"has no backend for {standby}"),
            { State.IsAttached: true } => Change.Done($"has {standby} attached"),
            // pgpool would search for a primary, and handle no other request meanwhile.
            _ when !HasPrimary(backends) => Change.Failed(
                $"has no primary, so {standby} was not attached: attach the primary first with pcp_attach_node"
            ),
            var backend => Change.Of(PcpRequest.Attach, backend),
        };

    static bool HasPrimary(Backend[] all) => all.Any(one => one.State is { IsAttached: true, IsPrimary: true });

    /// <summary>
    /// Changes one pgpool after the other, since a watchdog passes each change on to the others. Pods have none.
    /// </summary>
    async Task<StepResult> ChangeAllAsync(
        ClusterView view,
        Func<Func<Backend[], Change>> createGoal,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        if (lookup.FindCluster(view.Cluster) is not { Managers.Pgpools.Count: > 0 } cluster)
            return StepResult.Done("No pgpool is configured.");
        if (cluster.Managers.Pcp is null)
            return StepResult.Failed(NoLogin);
        if (cluster.Managers.IsDiscovered)
            return StepResult.OfAll(await Task.WhenAll(cluster.Managers.Pgpools.Select(ChangeOneAsync)));
        var results = new List<StepResult>();
        foreach (var pgpool in cluster.Managers.Pgpools)
            results.Add(await ChangeOneAsync(pgpool));
        return StepResult.OfAll(results);

        Task<StepResult> ChangeOneAsync(ConnectionSettings pgpool)
        {
            var goal = createGoal();
            Change Next(PcpBackend[] all) => goal([.. all.Select(one => Identify(view, cluster.Managers, one))]);
            return ChangeAsync(cluster, pgpool, Next, objection, cancellation);
        }
    }

    /// <summary>Reads the backends and requests the next change, until there is none.</summary>
    async Task<StepResult> ChangeAsync(
        ClusterOptions cluster,
        ConnectionSettings pgpool,
        Func<PcpBackend[], Change> findNext,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var (started, failures) = (time.GetTimestamp(), 0);
        var timeout = cluster.Managers.IsDiscovered ? PodChangeTimeout : ChangeTimeout;
        var (tried, accepted) = (new List<Change>(), new List<Change>());
        Change? next = null;
        async Task StepAsync(PcpConnection connection, CancellationToken deadline)
        {
            next = findNext(await connection.ReadBackendsAsync(deadline));
            // pgpool may have changed its backends while they were read one by one.
            if (next.Result is not null && tried.Count > 0)
                next = findNext(await connection.ReadBackendsAsync(deadline));
            if (next.Result is not null || accepted.Contains(next))
                return;
            if (objection() is { } reason)
            {
                next = Change.Failed($"was not asked to {next}: {reason.TrimEnd('.')}");
                return;
            }
            // Without an answer, it is unknown whether pgpool has queued the request.
            if (!tried.Contains(next))
                tried.Add(next);
            await connection.RequestAsync(next.Request, next.Id, deadline);
            accepted.Add(next);
        }
        while (true)
        {
            var error = await UseAsync(cluster, pgpool, StepAsync, cancellation);
            var requests = tried.Count == 0 ? "Nothing was changed." : $"Requests: {string.Join(", ", tried)}.";
            if (next?.Result is { } result)
                return result with { Outcome = $"{NameOf(cluster, pgpool)} {result.Outcome}. {requests}" };
            // pgpool restarts its pcp process after each change, and rejects a request that has become needless.
            if ((error is not null && ++failures == 3) || time.GetElapsedTime(started) > timeout)
            {
                error ??=
                    $"{NameOf(cluster, pgpool)} has not carried out the last request within "
                    + $"{timeout.TotalSeconds:0} s, and may do so later. See its log, and search_primary_node_timeout.";
                return next is { IsOptional: true }
                    ? StepResult.Done($"Writes go to the primary, but the request to {next} failed. {error} {requests}")
                    : StepResult.Failed($"{error} {requests}");
            }
            await Task.Delay(PollInterval, time, cancellation);
        }
    }

    /// <summary>Runs a session, and returns its error as a sentence; null if there is none.</summary>
    async Task<string?> UseAsync(
        ClusterOptions cluster,
        ConnectionSettings pgpool,
        Func<PcpConnection, CancellationToken, Task>? use,
        CancellationToken cancellation
    )
    {
        var pcp = cluster.Managers.Pcp!;
        var remedy = cluster.Managers.IsDiscovered
            ? $"If pgpool runs, check that each NetworkPolicy admits Primacy's pod to its port {pcp.Port}"
            : "Check 'managers: pcp', and pcp_listen_addresses and pcp_port in pgpool.conf";
        using var deadline = new Deadline(use is null ? cluster.Timeout : SessionTimeout, time, cancellation);
        try
        {
            var password = pcp.PasswordFile is { } file ? CredentialFiles.ReadPassword(file) : pcp.Password;
            var session = new SessionParameters(default, cluster.Timeout, cluster.Timeout);
            var address = pgpool with { Port = pcp.Port };
            var socket = await ServerSocket.ConnectAsync(address, session, time, deadline.Token);
            using var connection = new PcpConnection(socket);
            await connection.LogInAsync(pcp.User, password, deadline.Token);
            remedy = "See its log";
            if (use is not null)
                await use(connection, deadline.Token);
            await connection.CloseAsync(deadline.Token);
            return null;
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            if (e is ManagerClientException && e.Message.Contains("authenticat", StringComparison.Ordinal))
                remedy = pcp.PasswordFile is null
                    ? "Restart pgpool, so that it reads the password in its Secret"
                    : $"Put {pcp.User} into pcp.conf, with the MD5 hash of the password in {pcp.PasswordFile}";
            var cause = deadline.HasExpired ? "no answer in time" : e.Message.TrimEnd('.');
            return $"The session with {NameOf(cluster, pgpool)} failed: {cause}. {remedy}.";
        }
    }

    static string NameOf(ClusterOptions cluster, ConnectionSettings pgpool) =>
        $"pgpool ({pgpool.Host}, pcp port {cluster.Managers.Pcp!.Port})";

    static Backend Identify(ClusterView view, ManagerOptions managers, PcpBackend backend)
    {
        var host = managers.HostAliases.FirstOrDefault(alias => alias.Matches(backend.Host))?.Host ?? backend.Host;
        return new(backend, view.FindMember(new ReportedMember($"node {backend.Id}", host, backend.Port, null, "")));
    }

    sealed record Backend(PcpBackend State, Member? Member);

    /// <summary>The next request, or the result if there is none.</summary>
    sealed record Change(PcpRequest Request, int Id, string Name, StepResult? Result)
    {
        /// <summary>True if writes go to the right backend without it, so that a repair can go on.</summary>
        public bool IsOptional { get; init; }

        public static Change Of(PcpRequest request, Backend backend) =>
            new(request, backend.State.Id, backend.Member!.Id.Name, null);

        public static Change Done(string outcome) => new(PcpRequest.None, 0, "", StepResult.Done(outcome));

        public static Change Failed(string outcome) => new(PcpRequest.None, 0, "", StepResult.Failed(outcome));

        public override string ToString() => $"{Request.ToString().ToLowerInvariant()} {Name} (node {Id})";
    }

    /// <summary>The steps that point one pgpool to a primary.</summary>
    sealed class PrimaryMove(ClusterView view, InstanceId primary, bool awaitsSearch)
    {
        bool _isAttachRequested;

        /// <summary>The backends that were attached at first. A promotion detaches them.</summary>
        int[]? _attached;

        public Change Next(Backend[] backends)
        {
            _attached ??= [.. backends.Where(one => one.State.IsAttached).Select(one => one.State.Id)];
            if (backends.FirstOrDefault(one => one.Member?.Id == primary) is not { } keep)
                return Change.Failed($"has no backend for {primary}: use the same host and port as in pgpool.conf");
            // The report that led here may be older than pgpool's own failover.
            if (view.InPods && backends.FirstOrDefault(IsUnreachablePrimary) is { } unknown)
                return Change.Failed($"sends writes to {unknown.Member!.Id}, which may be a working primary");
            if (_isAttachRequested && !awaitsSearch && !HasPrimary(backends))
                return Change.Done(
                    "has no primary yet, and handles no request while it searches for one. If clients do not get through, restart it with -D"
                );
            if (!keep.State.IsAttached)
            {
                _isAttachRequested = true;
                return Change.Of(PcpRequest.Attach, keep);
            }
            if (!keep.State.IsPrimary)
                return Change.Of(PcpRequest.Promote, keep);
            var followers = view.FollowersOf(keep.Member!).Where(member => member.State is not null).ToArray();
            // Other primaries come first: after each attachment, pgpool chooses again among the attached primaries.
            if (backends.FirstOrDefault(one => one != keep && IsAttachedPrimary(one)) is { } other)
                return Change.Of(PcpRequest.Detach, other) with { IsOptional = true };
            // Their rows are outdated. Only in pods does a probe attach them again when they follow the primary.
            if (view.InPods && backends.FirstOrDefault(IsAttachedElsewhere) is { } outdated)
                return Change.Of(PcpRequest.Detach, outdated) with { IsOptional = true };
            if (backends.FirstOrDefault(one => IsDetachedByMove(one) && followers.Contains(one.Member)) is { } standby)
                return Change.Of(PcpRequest.Attach, standby) with { IsOptional = true };
            return Change.Done($"sends writes to {primary}");

            // After an ordinary failover, a running standby is about to follow the new primary.
            bool IsAttachedElsewhere(Backend one) =>
                one != keep
                && one is { State.IsAttached: true, Member: { } member }
                && !followers.Contains(member)
                && (view.Primaries.Count > 1 || view.IsDown(member));
        }

        bool IsUnreachablePrimary(Backend backend) =>
            backend is { State: { IsAttached: true, IsPrimary: true }, Member: { } member }
            && view.IsUnreachable(member);

        bool IsDetachedByMove(Backend backend) => !backend.State.IsAttached && _attached!.Contains(backend.State.Id);

        static bool IsAttachedPrimary(Backend backend) =>
            backend is { State.IsAttached: true, Member.State.Role: ServerRole.Primary };
    }
}
