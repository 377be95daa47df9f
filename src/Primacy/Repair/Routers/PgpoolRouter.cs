using System.Collections.Concurrent;
using Primacy.Evidence;
using Primacy.Kubernetes.Discovery;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Routers;

/// <summary>Changes the backends that the pgpools of a cluster use.</summary>
/// <remarks>
/// The primary is changed by a promotion in pgpool's state, not by detaching the former one. That would run
/// failover_command, which usually promotes the attached backend with the lowest number, even if it is a standby.
/// </remarks>
internal sealed partial class PgpoolRouter(ServerLookup lookup, TimeProvider time)
{
    const string NoLogin =
        "Primacy cannot move pgpool without a login: set 'user' and 'passwordFile' under 'managers: pcp'.";

    /// <summary>From 4.3 on, pgpool pings each backend that it reports, for 10 s by default.</summary>
    static readonly TimeSpan SessionTimeout = TimeSpan.FromSeconds(30);

    static readonly TimeSpan ChangeTimeout = TimeSpan.FromMinutes(1);

    /// <summary>A pgpool in a pod is tried again after each report, and a fence waits for the first attempt.</summary>
    static readonly TimeSpan PodChangeTimeout = TimeSpan.FromSeconds(10);

    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>A backend that pgpool has not reached within this time is frozen, or its node is down.</summary>
    static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The time in which pgpool restarts its processes after an attachment, and one second more.</summary>
    static readonly TimeSpan RestartTime = TimeSpan.FromSeconds(2);

    /// <summary>An attachment that is older has ended, also on an overloaded host.</summary>
    static readonly TimeSpan AttachmentMax = TimeSpan.FromSeconds(10);

    static readonly TimeSpan LoginTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The timestamps of the recent requests to attach a backend, by pgpool.</summary>
    readonly ConcurrentDictionary<(string Host, int Port), long> _attachments = new();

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

    /// <summary>Returns the obstacle, and whether a login has used up its time, which proves nothing.</summary>
    public async Task<(string? Obstacle, bool IsSlow)> TryLoginsAsync(string cluster, CancellationToken cancellation)
    {
        // It expires no later than that of each login.
        using var deadline = new Deadline(
            lookup.FindCluster(cluster)?.Timeout * 0.9 ?? SessionTimeout,
            time,
            cancellation
        );
        var obstacle = await FindObstacleAsync(cluster, cancellation);
        return (obstacle, obstacle is not null && deadline.HasExpired);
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
        : await TryLoginsAsync(keep.Cluster, cancellation) is ({ } obstacle, var isSlow)
            ? new ActionAvailability.Impossible(
                obstacle,
                $"Correct that, or make {keep.Instance} the primary in pgpool."
            )
            {
                IsUnknown = isSlow,
            }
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
    ) =>
        ChangeAllAsync(
            view,
            () => new PrimaryMove(view, primary, awaitsSearch, view.InPods).Next,
            view.InPods,
            objection,
            cancellation
        );

    /// <summary>
    /// Moves the pgpools that have missed a failover. No decision about a split has preceded that, and no server's rows
    /// were saved for it.
    /// </summary>
    public Task<StepResult> FollowFailoverAsync(
        ClusterView view,
        InstanceId primary,
        ObjectionCheck objection,
        CancellationToken cancellation
    ) =>
        ChangeAllAsync(
            view,
            () => new PrimaryMove(view, primary, awaitsSearch: true, isCautious: true) { AllowsScript = false }.Next,
            readsApart: true,
            objection,
            cancellation
        );

    /// <summary>
    /// Attaches a standby outside of a plan, in each pgpool that writes to the primary and has just reached that
    /// standby. An attached backend that pgpool cannot reach makes all new sessions fail.
    /// </summary>
    public Task<StepResult> ReattachAsync(
        ClusterView view,
        InstanceId standby,
        InstanceId primary,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        return ChangeAllAsync(view, () => Next, readsApart: true, objection, cancellation);

        Change Next(Backend[] backends)
        {
            var backend = backends.FirstOrDefault(one => one.Member?.Id == standby);
            var obstacle = backend?.State switch
            {
                { IsAttached: true } => null,
                // After an attachment, pgpool 4.3 waits for a frozen server, even if that is detached.
                _ when backends.Any(IsSilent) => "waits for a backend that does not respond",
                null => null,
                { IsReachable: false } => $"cannot resolve or reach {standby}",
                { IsReachable: null } =>
                    $"shows only from 4.3 on, and with a health check, whether it reaches {standby}",
                _ when !HasPrimary([.. backends.Where(one => one.Member?.Id == primary)]) =>
                    $"does not send writes to {primary}",
                _ => null,
            };
            return obstacle is null
                ? NextForStandby(backends, backend, standby)
                : Change.Failed($"{obstacle}, so {standby} was not attached");
        }
    }

    /// <summary>Reads whether a pgpool uses the right primary, and whether it can reach that.</summary>
    public async Task<(RouterState State, bool? ReachesPrimary)> ReadStateAsync(
        ClusterView view,
        ConnectionSettings pgpool,
        InstanceId primary,
        CancellationToken cancellation
    )
    {
        if (lookup.FindCluster(view.Cluster) is not { Managers.Pcp: not null } cluster)
            return (RouterState.Unknown, null);
        Backend[] backends = [];
        await UseAsync(cluster, pgpool, ReadAsync, cancellation);
        if (backends.FirstOrDefault(one => one.Member?.Id == primary)?.State is not { } found)
            return (RouterState.Unknown, backends.Any(IsSilent) ? false : null);
        var state = found switch
        {
            { IsAttached: true, IsPrimary: true } => RouterState.UsesPrimary,
            { IsAttached: false } when !HasPrimary(backends) => RouterState.Hanging,
            // After a search that has timed out, pgpool sends writes to its first backend, which may be the right one.
            _ when !HasPrimary(backends) => RouterState.Unknown,
            _ => RouterState.Elsewhere,
        };
        return (state, found.IsReachable);

        async Task ReadAsync(PcpConnection connection, CancellationToken deadline) =>
            backends = [
                .. from one in await ReadApartAsync(cluster, pgpool, connection, [], deadline)
                select Identify(view, cluster.Managers, one),
            ];
    }

    /// <summary>
    /// Attaches a standby in every pgpool that has detached it. In pods, the failure is passing while a pgpool cannot
    /// resolve its name: new sessions would fail, and pgpool would detach it again.
    /// </summary>
    public async Task<StepResult> AttachAsync(ClusterView view, InstanceId standby, CancellationToken cancellation)
    {
        var isEarly = false;
        var result = await ChangeAllAsync(view, () => Next, view.InPods, () => null, cancellation);
        return result with { IsPassing = isEarly };

        Change Next(Backend[] backends)
        {
            var backend = backends.FirstOrDefault(one => one.Member?.Id == standby);
            if (!view.InPods || backend?.State is not { IsAttached: false, IsReachable: false })
                return NextForStandby(backends, backend, standby);
            isEarly = true;
            return Change.Failed($"cannot resolve or reach {standby}, so that was not attached");
        }
    }

    static Change NextForStandby(Backend[] backends, Backend? backend, InstanceId standby) =>
        backend switch
        {
            null => Change.Done($"has no backend for {standby}"),
            { State.IsAttached: true } => Change.Done($"has {standby} attached"),
            // pgpool would search for a primary, and handle no other request meanwhile.
            _ when !HasPrimary(backends) => Change.Failed(
                $"has no primary, so {standby} was not attached: attach the primary first with pcp_attach_node"
            ),
            _ => Change.Of(PcpRequest.Attach, backend),
        };

    static bool IsSilent(Backend backend) => backend.State == PcpBackend.Silent(backend.State.Id);

    static bool HasPrimary(Backend[] all) => all.Any(one => one.State is { IsAttached: true, IsPrimary: true });

    /// <summary>
    /// Changes one pgpool after the other, since a watchdog passes each change on to the others. Pods have none.
    /// </summary>
    /// <param name="readsApart">True not to wait for a backend while a member is unreachable.</param>
    async Task<StepResult> ChangeAllAsync(
        ClusterView view,
        Func<Func<Backend[], Change>> createGoal,
        bool readsApart,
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
            // Each reading of a frozen server would take 10 s.
            var silent = readsApart && view.Unreachable.Count > 0 ? new ConcurrentBag<int>() : null;
            return ChangeAsync(cluster, pgpool, ReadNextAsync, objection, cancellation);

            async Task<Change> ReadNextAsync(PcpConnection connection, CancellationToken deadline)
            {
                var next = Next(
                    silent is null
                        ? await connection.ReadBackendsAsync(deadline)
                        : await ReadApartAsync(cluster, pgpool, connection, silent, deadline)
                );
                return !next.AllowsScript && await connection.HasFollowCommandAsync(deadline)
                    ? Change.Failed(
                        $"was not moved to {next.Name}, because its follow_primary_command may overwrite other members"
                    )
                    : next;
            }
        }
    }

    /// <summary>Reads the backends and requests the next change, until there is none.</summary>
    async Task<StepResult> ChangeAsync(
        ClusterOptions cluster,
        ConnectionSettings pgpool,
        Func<PcpConnection, CancellationToken, Task<Change>> readNext,
        ObjectionCheck objection,
        CancellationToken cancellation
    )
    {
        var (started, failures) = (time.GetTimestamp(), 0);
        var timeout = cluster.Managers.IsDiscovered ? PodChangeTimeout : ChangeTimeout;
        var (tried, accepted) = (new List<Change>(), new List<Change>());
        Change? next = null;
        var mustPause = false;
        async Task StepAsync(PcpConnection connection, CancellationToken deadline)
        {
            next = await readNext(connection, deadline);
            // pgpool may have changed its backends while they were read one by one.
            if (next.Result is not null && tried.Count > 0)
                next = await readNext(connection, deadline);
            if (next.Result is not null || accepted.Contains(next))
                return;
            // The backends may change during the pause, so they are read again after it.
            mustPause = next.Request is not PcpRequest.Attach && IsAttaching(pgpool);
            if (mustPause)
                return;
            if (objection() is { } reason)
            {
                next = Change.Failed($"was not asked to {next}: {reason.TrimEnd('.')}");
                return;
            }
            // Without an answer, it is unknown whether pgpool has queued the request.
            if (!tried.Contains(next))
                tried.Add(next);
            if (next.Request is PcpRequest.Attach)
                _attachments[(pgpool.Host, pgpool.Port)] = time.GetTimestamp();
            await connection.RequestAsync(next.Request, next.Id, deadline);
            accepted.Add(next);
        }
        while (true)
        {
            var error = await UseAsync(cluster, pgpool, StepAsync, cancellation);
            var requests = tried.Count == 0 ? "Nothing was changed." : $"Requests: {string.Join(", ", tried)}.";
            if (next?.Result is { } result)
                return result with { Outcome = $"{NameOf(cluster, pgpool)} {result.Outcome}. {requests}" };
            if (IsDeleted(cluster, pgpool))
                return StepResult.Done($"The pod of {NameOf(cluster, pgpool)} was deleted. {requests}");
            if (mustPause)
            {
                await AwaitAttachmentAsync(pgpool, cancellation);
                (started, mustPause) = (time.GetTimestamp(), false);
            }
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

    bool IsAttaching(ConnectionSettings pgpool)
    {
        foreach (var ended in _attachments.Where(one => time.GetElapsedTime(one.Value) > AttachmentMax))
            _attachments.TryRemove(ended);
        return _attachments.ContainsKey((pgpool.Host, pgpool.Port));
    }

    /// <summary>
    /// Waits until pgpool has restarted its processes. From 4.4 on, a promotion or detachment can end a process that
    /// still has its parent's exit handler, which then deletes pgpool's sockets. A login waits for the attachment.
    /// </summary>
    async Task AwaitAttachmentAsync(ConnectionSettings pgpool, CancellationToken cancellation)
    {
        using var deadline = new Deadline(LoginTimeout, time, cancellation);
        try
        {
            var login = pgpool with { IsRouter = true };
            await using var session = await PostgresConnection.OpenAsync(login, LoginTimeout, deadline.Token);
        }
        // A rejected login has waited, too.
        catch (Exception fault) when (deadline.HasExpired || ConnectionErrors.IsExpected(fault)) { }
        await Task.Delay(RestartTime, time, cancellation);
        _attachments.TryRemove((pgpool.Host, pgpool.Port), out _);
    }

    /// <summary>Reads each backend in a session of its own, so that a silent one does not delay the others.</summary>
    /// <param name="silent">The backends that are not read again. Further ones are added.</param>
    async Task<PcpBackend[]> ReadApartAsync(
        ClusterOptions cluster,
        ConnectionSettings pgpool,
        PcpConnection counter,
        ConcurrentBag<int> silent,
        CancellationToken cancellation
    )
    {
        return await Task.WhenAll(
            Enumerable.Range(0, await counter.CountBackendsAsync(cancellation)).Select(ReadAsync)
        );

        async Task<PcpBackend> ReadAsync(int id)
        {
            if (silent.Contains(id))
                return PcpBackend.Silent(id);
            using var connection = await ConnectAsync(cluster, pgpool, cancellation);
            using var deadline = new Deadline(PingTimeout, time, cancellation);
            try
            {
                var backend = await connection.ReadBackendAsync(id, deadline.Token);
                await connection.CloseAsync(cancellation);
                return backend;
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                silent.Add(id);
                return PcpBackend.Silent(id);
            }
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
        var (pcp, isLoggedIn) = (cluster.Managers.Pcp!, false);
        using var deadline = new Deadline(use is null ? cluster.Timeout : SessionTimeout, time, cancellation);
        try
        {
            using var connection = await ConnectAsync(cluster, pgpool, deadline.Token);
            isLoggedIn = true;
            if (use is not null)
                await use(connection, deadline.Token);
            await connection.CloseAsync(deadline.Token);
            return null;
        }
        catch (Exception e) when (!cancellation.IsCancellationRequested)
        {
            var remedy = isLoggedIn ? "See its log" : AdviseOnConnection(cluster, pgpool);
            if (e is ManagerClientException && e.Message.Contains("authenticat", StringComparison.Ordinal))
                remedy = pcp.PasswordFile is null
                    ? "Restart pgpool, so that it reads the password in its Secret"
                    : $"Put {pcp.User} into pcp.conf, with the MD5 hash of the password in {pcp.PasswordFile}";
            var cause = deadline.HasExpired ? "no response in time" : e.Message.TrimEnd('.');
            return $"The session with {NameOf(cluster, pgpool)} failed: {cause}. {remedy}.";
        }
    }

    async Task<PcpConnection> ConnectAsync(
        ClusterOptions cluster,
        ConnectionSettings pgpool,
        CancellationToken cancellation
    )
    {
        var pcp = cluster.Managers.Pcp!;
        var password = pcp.PasswordFile is { } file ? CredentialFiles.ReadPassword(file) : pcp.Password;
        var session = new SessionParameters(default, cluster.Timeout, cluster.Timeout);
        var connection = new PcpConnection(
            await ServerSocket.ConnectAsync(pgpool with { Port = pcp.Port }, session, time, cancellation)
        );
        try
        {
            await connection.LogInAsync(pcp.User, password, cancellation);
            return connection;
        }
        catch (Exception)
        {
            connection.Dispose();
            throw;
        }
    }

    string AdviseOnConnection(ClusterOptions cluster, ConnectionSettings pgpool) =>
        !cluster.Managers.IsDiscovered ? "Check 'managers: pcp', and pcp_listen_addresses and pcp_port in pgpool.conf"
        : IsDeleted(cluster, pgpool) ? "Its pod was deleted"
        : FindPod(cluster, pgpool) is { IsReady: false } ? "Its pod is not ready"
        : $"If pgpool runs, check that each NetworkPolicy admits Primacy's pod to its port {cluster.Managers.Pcp!.Port}";

    bool IsDeleted(ClusterOptions cluster, ConnectionSettings pgpool) =>
        cluster.Managers.IsDiscovered && lookup.Kubernetes is not null && FindPod(cluster, pgpool) is null;

    PgpoolAddress? FindPod(ClusterOptions cluster, ConnectionSettings pgpool) =>
        lookup.FindPgpools(cluster.Name).FirstOrDefault(pod => pod.Address == pgpool.Host);

    static string NameOf(ClusterOptions cluster, ConnectionSettings pgpool) =>
        $"pgpool ({pgpool.Host}, pcp port {cluster.Managers.Pcp!.Port})";

    static Backend Identify(ClusterView view, ManagerOptions managers, PcpBackend backend)
    {
        var host = managers.HostAliases.FirstOrDefault(alias => alias.Matches(backend.Host))?.Host ?? backend.Host;
        return new(backend, view.FindMember(new ReportedMember($"node {backend.Id}", host, backend.Port, null, "")));
    }
}
