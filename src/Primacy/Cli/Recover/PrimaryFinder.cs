using Primacy.Archive;
using Primacy.Configuration;
using Primacy.Configuration.Libpq;
using Primacy.Kubernetes;
using Primacy.Merge;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Cli.Recover;

/// <summary>A superuser's login on the primary.</summary>
/// <param name="System">The system identifier of its cluster.</param>
/// <param name="StartedAt">The start of its postmaster, which identifies it under any name.</param>
internal sealed record PrimaryLogin(string Name, ConnectionSettings Settings, string System, DateTimeOffset StartedAt);

/// <summary>Finds the primary, and a superuser that can log in there. The service hands out no password.</summary>
internal sealed class PrimaryFinder(
    CommandCall call,
    RecoveryDialog dialog,
    RecoveryService? service,
    WatchOptions? configured
)
{
    const string UsualSuperuser = "postgres";

    const string StateSql = $"""
        SELECT pg_is_in_recovery(), current_setting('is_superuser'), system_identifier, {AddressProbe.StartSql}
        FROM pg_control_system()
        """;

    readonly List<string> _refusals = [];

    /// <summary>The given servers that were not found to be the primary.</summary>
    readonly List<(string Name, ConnectionSettings Settings)> _others = [];

    public static bool IsHostGiven(CommandCall call) =>
        ReadGiven(call, new()).Keywords.Any(one => one is "host" or "hostaddr");

    public static bool HasPassword(string conninfo) =>
        ConnectionStringParser.Parse(conninfo, out _).Any(one => one.Keyword is "password" or "sslpassword");

    /// <summary>Returns the primary for a merge or an undo. A dry run only warns if clients use another one.</summary>
    public async Task<PrimaryLogin> FindTargetAsync()
    {
        var primary = await FindAsync();
        if (!RecoverOptions.IsDryRun(call))
            await RequireUsedAsync(primary);
        else if (service is not null && await service.FindOtherUsedServerAsync(primary) is { } warning)
            dialog.Warn(warning);
        return primary;
    }

    public async Task<PrimaryLogin> FindAsync()
    {
        var problems = new Problems();
        var layers = new ConnectionLayers([ReadGiven(call, problems)], call.Services.Environment, problems);
        var own = ConnectionReader.Read(layers, problems);
        var servers = ServerAddressReader.Read(layers, problems);
        if (problems.Any)
            throw new RecoveryException(string.Join("; ", problems.Errors));
        string? reported = null;
        if (service is not null && IsHostGiven(call))
            reported = (await service.ReadClusterAsync()).Instances is [var first, ..] ? first.Security : null;
        else if (service is not null)
        {
            var member = await service.FindPrimaryAsync();
            reported = member.Security;
            if (
                layers.FindExplicit("user") is null
                && await TryConfiguredAsync(service.LeadingSite, member.Name) is { } known
            )
                return known;
            servers = [new(member.Name, member.Host, null, member.Port, new("CLUSTER"))];
            // A server that the user has not named gets no password in clear text.
            if (layers.Find("require_auth") is null)
                own = own with { RequireAuth = own.RequireAuth & ~AuthenticationMethods.Password };
        }
        string[] users = layers.Find("user") is null ? [own.User, UsualSuperuser] : [own.User];
        List<PrimaryLogin> found = [];
        foreach (var server in servers)
        {
            var settings = Secure(server, own, reported, layers.Find("sslrootcert")?.Value);
            var logins = users.Where(user => user.Length > 0).Distinct().Select(user => settings with { User = user });
            var name = server.Name ?? $"{server.Host}:{server.Port}";
            if (await TryAsync(name, [.. logins], dialog.MayAskPassword) is { } login)
                found.Add(login);
            else
                _others.Add((name, settings));
        }
        return found switch
        {
            [var primary] => primary,
            [] => throw new RecoveryException(
                $"a merge needs a superuser on the primary. {string.Join(' ', _refusals)} "
                    + "Set PGUSER and PGPASSWORD, or use --primary 'host=HOST user=NAME'."
            ),
            _ => throw new RecoveryException(
                $"{found[0].Name} and {found[1].Name} are both primaries: name only the one to keep in --primary"
            ),
        };
    }

    /// <summary>
    /// Makes a login as strict as that of the service. The configuration applies as well, because the service may be
    /// down.
    /// </summary>
    ConnectionSettings Secure(ServerAddress server, ConnectionSettings own, string? reported, string? ownRoot)
    {
        var name = service?.LeadingSite ?? call.GetValue(RecoverOptions.Cluster);
        var declared =
            from cluster in configured?.Clusters ?? []
            from member in cluster.Instances
            where cluster.Name == name || (member.Instance.Host, member.Instance.Port) == (server.Host, server.Port)
            select string.Join(' ', member.Instance.Security);
        try
        {
            return declared
                .Append(reported ?? "")
                .Aggregate(server.ApplyTo(own), (login, required) => login.Require(required, ownRoot: ownRoot));
        }
        catch (ConnectionFailureException fault)
        {
            throw new RecoveryException($"{fault.Message} (--primary)", fault);
        }
    }

    /// <summary>Throws after a failover or a split, which can happen while the operator is asked.</summary>
    public async Task CheckAgainAsync(PrimaryLogin primary)
    {
        if (service is not null && !IsHostGiven(call))
        {
            var current = await service.FindPrimaryAsync();
            if (current.Name != primary.Name)
                throw Promoted(current.Name);
        }
        await RequireUsedAsync(primary);
        foreach (var (name, settings) in _others)
        {
            var asSuperuser = settings with { User = primary.Settings.User, Password = primary.Settings.Password };
            if (await IsPrimaryAsync(asSuperuser))
                throw Promoted(name);
        }

        static RecoveryException Promoted(string name) =>
            new($"{name} has become a primary, so nothing was changed: check the cluster, and repeat this");
    }

    async Task RequireUsedAsync(PrimaryLogin primary)
    {
        if (service is not null && await service.FindOtherUsedServerAsync(primary) is { } refusal)
            throw new RecoveryException(refusal);
    }

    /// <summary>A server that is down does not prevent a merge: it is often the loser.</summary>
    async Task<bool> IsPrimaryAsync(ConnectionSettings login)
    {
        try
        {
            return await ReadStateAsync(login) is ["f", ..];
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault) && !call.Cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    static ConnectionLayer ReadGiven(CommandCall call, Problems problems) =>
        ConnectionLayer
            .FromString(new(call.GetValue(RecoverOptions.Primary) ?? "", new("--primary")), problems)
            .AddService(call.Services.Environment, problems);

    async Task<PrimaryLogin?> TryConfiguredAsync(string cluster, string member)
    {
        var logins =
            from options in await FindConfiguredAsync(cluster)
            from instance in options.Instances
            where instance.Instance.Id.Name == member
            from login in new[] { instance.Connection, options.RepairLogin?.ApplyTo(instance.Connection) }
            select login;
        return await TryAsync(member, [.. logins.OfType<ConnectionSettings>().Distinct()], asksPassword: false);
    }

    /// <summary>Returns a discovered cluster twice: with its Secret's login, and with the configured one.</summary>
    async Task<ClusterOptions[]> FindConfiguredAsync(string cluster)
    {
        if (configured?.Clusters.FirstOrDefault(one => one.Name == cluster) is { } declared)
            return [declared];
        if (configured is not { Kubernetes: { } kubernetes, Discovered: { } defaults })
            return [];
        try
        {
            using var connection = KubernetesConnection.Open(kubernetes);
            var discovery = await dialog.WaitAsync(
                "Reading the login from Kubernetes",
                () => SingleDiscovery.RunAsync(call, kubernetes, connection, SingleDiscovery.TimeoutDefault)
            );
            var named = DiscoveredClusterOptions.AssignNames(
                discovery?.Targets ?? [],
                configured.Clusters.Select(one => one.Name)
            );
            if (named.TryGetValue(cluster, out var target))
                return
                [
                    DiscoveredClusterOptions.ToOptions(cluster, target, defaults, reports: null),
                    DiscoveredClusterOptions.ToOptions(
                        cluster,
                        target with
                        {
                            UsesOtherLogin = true,
                        },
                        defaults,
                        reports: null
                    ),
                ];
            _refusals.Add($"Kubernetes did not list {cluster} and its Secret.");
        }
        catch (KubernetesAccessException fault)
        {
            _refusals.Add($"Kubernetes: {fault.Message.TrimEnd('.')}.");
        }
        return [];
    }

    /// <summary>Returns the first login that is a superuser's on a primary, and notes why the others are not.</summary>
    /// <param name="asksPassword">True to ask for the password of the last login, if it has none.</param>
    async Task<PrimaryLogin?> TryAsync(string name, ConnectionSettings[] logins, bool asksPassword)
    {
        foreach (var login in logins)
        {
            try
            {
                var state = await dialog.WaitAsync($"Connecting to {name}", () => ReadStateAsync(login));
                var (isStandby, isSuperuser) = (state[0] is "t", state[1] is "on");
                if (isSuperuser && !isStandby)
                    return new(name, login, state[2] ?? "", AddressProbe.ParseStart(state[3]));
                _refusals.Add(isStandby ? $"{name} is a standby." : $"{login.User} is not a superuser.");
            }
            catch (ConnectionFailureException fault)
                when (fault.Failure is ProbeFailure.Authentication && asksPassword && login == logins[^1])
            {
                var password = await new Prompt(call).AskPasswordAsync(
                    ConsoleOutput.Sanitize($"{login.User} on {name}")
                );
                _refusals.Clear();
                return await TryAsync(name, [login with { Password = password }], asksPassword: false);
            }
            catch (Exception fault)
                when (ConnectionErrors.IsExpected(fault) && !call.Cancellation.IsCancellationRequested)
            {
                _refusals.Add($"As {login.User} on {name}: {ConnectionErrors.Describe(fault).TrimEnd('.')}.");
            }
        }
        return null;
    }

    async Task<string?[]> ReadStateAsync(ConnectionSettings login)
    {
        await using var session = await PostgresConnection.OpenAsync(
            login,
            MergeSession.ConnectTimeout,
            call.Cancellation
        );
        return await session.QueryRowAsync(StateSql);
    }
}
