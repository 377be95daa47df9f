using Npgsql;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;
using Xunit;
using SslMode = Primacy.Postgres.SslMode;

namespace Primacy.Tests.Monitoring;

public sealed class ProbeFailureTests(SharedServer shared) : IClassFixture<SharedServer>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Probe_ServerFrozen_TimesOutAndKeepsItsSession(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major);
        var probe = servers.Probe(1, TimeSpan.FromSeconds(1));
        // On a busy machine, the first connection and answer may take longer than the timeout.
        var before = await AssertAnswersAsync(probe);

        servers.Lab.Freeze(1);
        var querying = await probe.ObserveFailureAsync();
        var again = await probe.ObserveFailureAsync();
        servers.Lab.Thaw(1);

        Assert.Equal(
            (ProbeFailure.TimedOut, "no response within 1 s while querying"),
            (querying.Failure, querying.Detail)
        );
        Assert.Equal(querying, again);
        Assert.Equal(before.Sessions, (await AssertAnswersAsync(probe)).Sessions);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Probe_ServerKilled_IsRefusedUntilStarted(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major);
        var probe = servers.Probe(1);
        await probe.ObserveStateAsync();

        await servers.KillAsync(1);
        var failure = await probe.ObserveFailureAsync();
        await servers.Lab.StartAsync(1, Cancellation);

        Assert.Equal(ProbeFailure.Refused, failure.Failure);
        Assert.Equal(ServerRole.Primary, (await probe.ObserveStateAsync()).Role);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Probe_ServerRestartedBetweenProbes_Succeeds(int? major)
    {
        await using var servers = await ProbeLab.StartAsync(major);
        var probe = servers.Probe(1);
        var before = await probe.ObserveStateAsync();

        await servers.RestartAsync(1);
        var after = await probe.ObserveStateAsync();

        Assert.True(after.StartedAt > before.StartedAt);
    }

    [Fact]
    public async Task Probe_SessionTerminated_ReconnectsAtOnce()
    {
        await using var servers = await ProbeLab.StartAsync();
        var probe = servers.Probe(1);
        await probe.ObserveStateAsync();

        await servers.RunAsync(
            1,
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'primacy'"
        );

        Assert.Equal(ServerRole.Primary, (await probe.ObserveStateAsync()).Role);
    }

    [Fact]
    public async Task Probe_WrongPassword_ErrorOmitsPassword()
    {
        var servers = shared.Servers;

        var failure = await servers
            .Probe(servers.Settings(1) with { Password = ProbeExtensions.Secret })
            .ObserveFailureAsync();

        Assert.Equal(ProbeFailure.Authentication, failure.Failure);
        Assert.Equal("password authentication failed for user \"primacy\"", failure.Detail);
    }

    [Fact]
    public async Task Probe_PasswordMissing_ReturnsReason()
    {
        var servers = shared.Servers;
        using var directory = new TemporaryDirectory();
        var passFile = directory["pgpass"];
        var probe = servers.Probe(servers.Settings(1) with { Password = null, PassFile = passFile });

        var missing = await probe.ObserveFailureAsync();
        await File.WriteAllTextAsync(passFile, "", Cancellation);
        var empty = await probe.ObserveFailureAsync();

        Assert.Equal(ProbeFailure.Configuration, missing.Failure);
        Assert.Contains(directory["…"], missing.Detail, StringComparison.Ordinal);
        Assert.Equal(ProbeFailure.Authentication, empty.Failure);
        Assert.Equal("the server requires a password, but none is configured", empty.Detail);
    }

    [Fact]
    public async Task Probe_PasswordFileChanged_ReadsItAgain()
    {
        var servers = shared.Servers;
        using var directory = new TemporaryDirectory();
        var file = directory["password"];
        var probe = servers.Probe(servers.Settings(1) with { Password = null, PasswordFile = file });

        var missing = await probe.ObserveFailureAsync();
        await File.WriteAllTextAsync(file, "wrong\n", Cancellation);
        var wrong = await probe.ObserveFailureAsync();
        await File.WriteAllTextAsync(file, servers.Lab.Password + "\n", Cancellation);

        Assert.Equal(ProbeFailure.Configuration, missing.Failure);
        Assert.Equal($"the password file {Path.GetDirectoryName(file)}/… does not exist", missing.Detail);
        Assert.Equal(ProbeFailure.Authentication, wrong.Failure);
        Assert.Equal(ServerRole.Primary, (await probe.ObserveStateAsync()).Role);
    }

    [Fact]
    public async Task Probe_PassFile_IsUsedLikeInLibpq()
    {
        var servers = shared.Servers;
        var settings = servers.Settings(1) with
        {
            Port = servers.Lab.Instances[0].Port,
            Password = null,
            PassFile = servers.Lab.PasswordFile,
        };

        Assert.Equal(ServerRole.Primary, (await servers.Probe(settings).ObserveStateAsync()).Role);
    }

    [Fact]
    public async Task Probe_PasswordFileAndPassFile_UsesPasswordFile()
    {
        var servers = shared.Servers;
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(directory["password"], servers.Lab.Password, Cancellation);
        await File.WriteAllTextAsync(directory["pgpass"], "*:*:*:*:wrong\n", Cancellation);
        var settings = servers.Settings(1) with
        {
            Password = null,
            PasswordFile = directory["password"],
            PassFile = directory["pgpass"],
        };

        Assert.Equal(ServerRole.Primary, (await servers.Probe(settings).ObserveStateAsync()).Role);
    }

    [Fact]
    public async Task Probe_TlsRequiredButNotSupported_ReturnsTlsFailure()
    {
        var servers = shared.Servers;

        var failure = await servers.Probe(servers.Settings(1) with { SslMode = SslMode.Require }).ObserveFailureAsync();

        Assert.Equal((ProbeFailure.Tls, "the server does not support TLS"), (failure.Failure, failure.Detail));
    }

    [Fact]
    public async Task Probe_DatabaseMissing_ErrorNamesDatabase()
    {
        var servers = shared.Servers;

        var failure = await servers.Probe(servers.Settings(1) with { Database = "orders" }).ObserveFailureAsync();

        Assert.Equal(ProbeFailure.DatabaseMissing, failure.Failure);
        Assert.Equal("database \"orders\" does not exist", failure.Detail);
    }

    [Fact]
    public async Task Probe_ConnectionLimitOfRoleReached_ReturnsPermission()
    {
        await using var servers = await ProbeLab.StartAsync();
        await servers.RunAsync(1, $"ALTER ROLE {LabCluster.MonitorRole} CONNECTION LIMIT 0");

        var failure = await servers.Probe(1).ObserveFailureAsync();

        Assert.Equal(
            (ProbeFailure.Permission, $"too many connections for role \"{LabCluster.MonitorRole}\""),
            (failure.Failure, failure.Detail)
        );
    }

    [Fact]
    public async Task Probe_AllConnectionsInUse_ReturnsTooManyClients()
    {
        await using var servers = await ProbeLab.StartAsync();
        await servers.RunAsync(1, "ALTER SYSTEM SET max_connections = 4");
        await servers.RunAsync(1, "ALTER SYSTEM SET superuser_reserved_connections = 3");
        await servers.RestartAsync(1);
        await using var client = new NpgsqlConnection(servers.Lab.ConnectionString(1) + ";Pooling=false");
        await client.OpenAsync(Cancellation);

        Assert.Equal(ProbeFailure.TooManyClients, (await servers.Probe(1).ObserveFailureAsync()).Failure);
    }

    [Fact]
    public async Task Probe_DataDirectoryDamaged_ReturnsServerError()
    {
        await using var servers = await ProbeLab.StartAsync();
        await servers.RunAsync(1, "CREATE DATABASE lost");
        var directory = await servers.QueryAsync(
            1,
            "SELECT current_setting('data_directory') || '/base/' || oid FROM pg_database WHERE datname = 'lost'"
        );
        var probe = servers.Probe(servers.Settings(1) with { Database = "lost" });

        File.Delete($"{directory}/pg_filenode.map");
        var damaged = await probe.ObserveFailureAsync();
        Directory.Delete(directory, recursive: true);
        var removed = await probe.ObserveFailureAsync();

        Assert.Equal((ProbeFailure.ServerError, ProbeFailure.ServerError), (damaged.Failure, removed.Failure));
        Assert.Contains("pg_filenode.map\": No such file or directory; ", damaged.Detail, StringComparison.Ordinal);
        Assert.Contains("is missing. Its data directory is damaged", removed.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Probe_SystemIdentifierNotReadable_ErrorContainsGrant()
    {
        await using var servers = await ProbeLab.StartAsync();
        await servers.RunAsync(1, "REVOKE EXECUTE ON FUNCTION pg_control_system() FROM PUBLIC");

        var failure = await servers.Probe(1).ObserveFailureAsync();

        Assert.Equal(ProbeFailure.Permission, failure.Failure);
        Assert.Contains("GRANT EXECUTE ON FUNCTION pg_control_system()", failure.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Probe_HostNameUnknown_ReturnsNameNotFound()
    {
        await using var probe = ProbeExtensions.Of(
            ProbeExtensions.Settings(5432) with
            {
                Host = "no-such-host.invalid",
            }
        );

        Assert.Equal(ProbeFailure.NameNotFound, (await probe.ObserveFailureAsync()).Failure);
    }

    [Fact]
    public async Task Probe_ConfiguredOptions_AreApplied()
    {
        var servers = shared.Servers;
        var settings = servers.Settings(1) with { Options = "-c no_such_setting=on" };

        var failure = await servers.Probe(settings).ObserveFailureAsync();

        Assert.Equal(
            (ProbeFailure.Configuration, "unrecognized configuration parameter \"no_such_setting\""),
            (failure.Failure, failure.Detail)
        );
    }

    static async Task<ServerState> AssertAnswersAsync(InstanceProbe probe)
    {
        ServerState? state = null;
        for (var attempt = 0; state is null && attempt < 30; attempt++)
            state = (await probe.ObserveAsync()).State;
        Assert.Equal(ServerRole.Primary, state?.Role);
        return state!;
    }
}
