using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Responses at Patroni's address that the installed version does not return.</summary>
public sealed class PatroniResponseTests
{
    const string Holder = """{"state":"running","role":"primary","patroni":{"version":"4.1.0"}}""";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Roles as versions 4 and 5 report them. A standby cluster has no primary of its own.</summary>
    [Theory]
    [InlineData("leader", nameof(ServerRole.Primary))]
    [InlineData("promoted", nameof(ServerRole.Primary))]
    [InlineData("standby_leader", nameof(ServerRole.Standby))]
    public async Task Report_MapsRolesOfNewerVersions(string leader, string role)
    {
        var cluster = $$"""
            {"scope":"heads","members":[
              {"name":"a","role":"{{leader}}","state":"running","api_url":"http://a:8008/patroni","host":"a","port":5432,"timeline":3},
              {"name":"b","role":"sync_standby","state":"streaming","host":"b","port":5433,"lag":0,"receive_lsn":"0/4000060"},
              {"name":"c","role":"quorum_standby","state":"streaming","host":"c","port":5434,"lag":"unknown","tags":{"nofailover":true} },
              {"name":"d","role":"replica","state":"creating replica"},
              {"name":"e","role":"emperor","state":"running","host":"e","port":99999}]}
            """;

        var report = await ReadReportAsync(Answers(Holder, cluster));

        Assert.Null(report.Error);
        Assert.True(report.HasQuorum);
        Assert.Equal(
            [Enum.Parse<ServerRole>(role), ServerRole.Standby, ServerRole.Standby, ServerRole.Standby, null],
            report.Members.Select(member => member.Role)
        );
        Assert.Equal(
            new ReportedMember("d", null, null, ServerRole.Standby, "replica, creating replica") { Priority = 1 },
            report.Members[3]
        );
        Assert.Null(report.Members[4].Port);
        Assert.Equal([1, 1, 0, 1, 1], report.Members.Select(member => member.Priority));
        Assert.Equal([false, true, true, false, false], report.Members.Select(member => member.IsSynchronous));
    }

    [Theory]
    [InlineData("""{"failover_priority":3,"noloadbalance":true}""", 3, true)]
    [InlineData("""{"failover_priority":"-1","noloadbalance":"off"}""", 0, false)]
    [InlineData("""{"failover_priority":[],"nofailover":null,"rack":{"a":1}}""", 1, false)]
    public async Task Report_TagsOfAnyType_AreRead(string tags, int priority, bool isUnbalanced)
    {
        var cluster = $$"""{"members":[{"name":"a","role":"leader","tags":{{tags}} }]}""";

        var member = Assert.Single((await ReadReportAsync(Answers(Holder, cluster))).Members);

        Assert.Equal((priority, isUnbalanced), (member.Priority, member.IsUnbalanced));
    }

    /// <summary>
    /// While a standby cluster has no leader, or Patroni does not respond, it is still a standby cluster.
    /// </summary>
    [Fact]
    public async Task Report_StandbyCluster_IsRememberedUntilThereIsAnotherLeader()
    {
        var cluster = "";
        await using var server = await StartAsync(context => Answers(Holder, cluster)(context));
        await using var client = CreateClient(UrlOf(server));

        foreach (
            var (role, isStandbyCluster) in ((string, bool)[])
                [
                    ("replica", false),
                    ("standby_leader", true),
                    ("replica", true),
                    ("", true),
                    ("leader", false),
                    ("", false),
                ]
        )
        {
            cluster = role.Length == 0 ? "[]" : $$"""{"members":[{"name":"a","role":"{{role}}"}]}""";
            Assert.Equal(isStandbyCluster, (await client.GetReportAsync(Cancellation)).IsStandbyCluster);
        }
    }

    [Theory]
    [InlineData("""{"failsafe_mode_is_active":true}""")]
    [InlineData("""{"cluster_unlocked":true}""")]
    public async Task Report_LeaderWithoutDcs_HasNoQuorum(string own)
    {
        var report = await ReadReportAsync(
            Answers(own, """{"members":[{"name":"a","role":"leader","state":"running"}]}""")
        );

        Assert.Null(report.Error);
        Assert.False(report.HasQuorum);
    }

    [Theory]
    [InlineData("""{"members":[{"name":"a","role":"replica"}]}""")]
    [InlineData("""{"members":[{"name":"a","role":"leader"},{"name":"b","role":"leader"}]}""")]
    public async Task Report_NotExactlyOneLeader_HasNoQuorum(string cluster) =>
        Assert.False((await ReadReportAsync(Answers(Holder, cluster))).HasQuorum);

    [Fact]
    public async Task Report_TwoHoldersOfLeaderKey_HasNoQuorum()
    {
        const string Cluster = """{"members":[{"name":"a","role":"leader"},{"name":"b","role":"replica"}]}""";
        const string Moved = """{"members":[{"name":"b","role":"leader"}]}""";
        await using var one = await StartAsync(Answers(Holder, Cluster));
        await using var other = await StartAsync(Answers(Holder, Moved));
        await using var client = CreateClient(UrlOf(one), UrlOf(other));

        var report = await client.GetReportAsync(Cancellation);

        Assert.Null(report.Error);
        Assert.False(report.HasQuorum);
        Assert.Equal($"{UrlOf(one)}, {UrlOf(other)}", report.Source);
        Assert.Equal(["a", "b"], report.Primaries().Select(member => member.Name));
        Assert.Equal(2, report.Members.Count);
    }

    [Theory]
    [InlineData("[]", "does not return Patroni's JSON")]
    [InlineData("null", "does not return Patroni's JSON")]
    [InlineData("<html>", "does not return Patroni's JSON")]
    [InlineData("{}", "returns no members")]
    [InlineData("""{"members":[]}""", "returns no members")]
    [InlineData("""{"members":"many"}""", "does not return Patroni's JSON")]
    [InlineData("""{"members":[{"name":{"first":"a"}}]}""", "does not return Patroni's JSON")]
    [InlineData("""{"members":[{"name":"a","port":"x"}]}""", "does not return Patroni's JSON")]
    public async Task Report_UnexpectedJson_ReturnsError(string cluster, string expected)
    {
        var report = await ReadReportAsync(Answers(Holder, cluster));

        Assert.Contains(expected, report.Error, StringComparison.Ordinal);
        Assert.Empty(report.Members);
    }

    [Fact]
    public async Task Report_EndlessResponse_ReturnsError()
    {
        var report = await ReadReportAsync(async context =>
        {
            var much = new byte[1 << 16];
            for (var i = 0; i < 1 << 10; i++)
                await context.Response.Body.WriteAsync(much, context.RequestAborted);
        });

        Assert.Contains("more than 1024 KiB", report.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Report_TooManyMembers_ReturnsError()
    {
        var members = string.Join(',', Enumerable.Repeat("""{"name":"a"}""", 50_000));

        var report = await ReadReportAsync(Answers(Holder, $$"""{"members":[{{members}}]}"""));

        Assert.Contains("implausible number", report.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(401, "set username and passwordFile")]
    [InlineData(403, "restapi.allowlist")]
    [InlineData(404, "is this Patroni's REST API")]
    [InlineData(302, "redirect")]
    [InlineData(500, "returns HTTP 500")]
    public async Task Report_HttpError_SuggestsRemedy(int status, string expected)
    {
        var report = await ReadReportAsync(context =>
        {
            context.Response.StatusCode = status;
            return Task.CompletedTask;
        });

        Assert.Contains(expected, report.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Report_AddressesUnreachable_ErrorNamesEach()
    {
        await using var client = CreateClient(new Uri("http://127.0.0.1:1/"), new Uri("http://nowhere.invalid:8008/"));

        var report = await client.GetReportAsync(Cancellation);

        Assert.Equal("http://127.0.0.1:1/, http://nowhere.invalid:8008/", report.Source);
        Assert.Contains("at http://127.0.0.1:1/ cannot be reached", report.Error, StringComparison.Ordinal);
        Assert.Contains("host name does not resolve", report.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Report_NoResponse_TimesOut()
    {
        await using var server = await StartAsync(context => Task.Delay(-1, context.RequestAborted));
        var options = new PatroniOptions { Urls = [UrlOf(server)] };
        await using var client = new PatroniClient(options, ProbeExtensions.ShortTimeout, TimeProvider.System);

        Assert.StartsWith(
            "did not respond within 0.4 s",
            (await client.GetReportAsync(Cancellation)).Error,
            StringComparison.Ordinal
        );
    }

    /// <summary>The age is taken from Patroni's own clock, which is years behind here.</summary>
    [Theory]
    [InlineData(3, false)]
    [InlineData(9, false)]
    [InlineData(10, true)]
    [InlineData(40, true)]
    [InlineData(null, false)]
    public async Task Report_MembersNotListed_BlamesTheDcsOnlyIfItWasNotSeenForLong(int? seconds, bool isBlamed)
    {
        var now = DateTimeOffset.FromUnixTimeSeconds(1_600_000_000);
        var seen = seconds is null ? "" : $",\"dcs_last_seen\":{now.ToUnixTimeSeconds() - seconds}";
        var isAsked = new TaskCompletionSource();
        await using var server = await StartAsync(context =>
        {
            if (context.Request.Path == "/cluster" && isAsked.TrySetResult())
                return Task.Delay(-1, context.RequestAborted);
            context.Response.GetTypedHeaders().Date = now;
            return context.Response.WriteAsync($$"""{"cluster_unlocked":true{{seen}}}""");
        });
        var time = new FakeTimeProvider();
        var options = new PatroniOptions { Urls = [UrlOf(server)] };
        await using var client = new PatroniClient(options, ProbeExtensions.GenerousTimeout, time);

        var reading = client.GetReportAsync(Cancellation);
        await isAsked.Task.WaitAsync(ProbeExtensions.GenerousTimeout, Cancellation);
        time.Advance(ProbeExtensions.GenerousTimeout);

        Assert.StartsWith(
            isBlamed ? ManagerReports.DcsFault : "did not list its members",
            (await reading).Error,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(200, true, 4, true)]
    [InlineData(503, false, 4, true)]
    [InlineData(503, true, 3, false)]
    [InlineData(200, false, 9, false)]
    public async Task Report_LeaderStepsDownWhileAnotherAnswersFromItsCache_BlamesTheDcsSooner(
        int status,
        bool isUnlocked,
        int seconds,
        bool isBlamed
    )
    {
        const string Cluster = """{"members":[{"name":"a","role":"leader"},{"name":"b","role":"replica"}]}""";
        var now = DateTimeOffset.FromUnixTimeSeconds(1_600_000_000);
        var answer = Answers(Holder, Cluster);
        await using var leader = await StartAsync(context => answer(context));
        await using var other = await StartAsync(Answers("""{"cluster_unlocked":true}""", Cluster));
        await using var client = CreateClient(UrlOf(leader), UrlOf(other));
        Assert.True((await client.GetReportAsync(Cancellation)).HasQuorum);

        answer = context =>
        {
            context.Response.GetTypedHeaders().Date = now;
            context.Response.StatusCode = status;
            var (unlocked, seen) = (isUnlocked ? "true" : "false", now.ToUnixTimeSeconds() - seconds);
            return context.Response.WriteAsync($$"""{"cluster_unlocked":{{unlocked}},"dcs_last_seen":{{seen}}}""");
        };
        var report = await client.GetReportAsync(Cancellation);

        Assert.Null(report.Error);
        Assert.Equal(isBlamed, report.IsLeaderWithoutDcs);
    }

    [Fact]
    public async Task Request_SendsUserNameAndPasswordFromFile()
    {
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(directory["pw"], "s3cret\n", Cancellation);
        await using var server = await StartAsync(async context =>
        {
            var sent = Encoding.UTF8.GetString(
                Convert.FromBase64String($"{context.Request.Headers.Authorization}"[6..])
            );
            var cluster = $$"""{"members":[{"name":"{{sent}}","role":"leader"}]}""";
            await context.Response.WriteAsync(context.Request.Path == "/cluster" ? cluster : Holder);
        });
        var options = new PatroniOptions
        {
            Urls = [UrlOf(server)],
            Username = "me",
            PasswordFile = directory["pw"],
        };
        await using var client = new PatroniClient(options, ProbeExtensions.GenerousTimeout, TimeProvider.System);

        Assert.Equal("me:s3cret", Assert.Single((await client.GetReportAsync(Cancellation)).Members).Name);
        File.Delete(directory["pw"]);
        Assert.Contains(directory["…"], (await client.GetReportAsync(Cancellation)).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Request_CertificateNotSignedByConfiguredCa_IsRejected()
    {
        using var directory = new TemporaryDirectory();
        using var certificate = Certificates.SelfSigned("localhost");
        using var stranger = Certificates.SelfSigned("localhost");
        await using var server = await StartAsync(
            Answers(Holder, """{"members":[{"name":"a","role":"leader"}]}"""),
            certificate
        );
        var authority = directory["ca.pem"];
        var url = new UriBuilder(UrlOf(server)) { Scheme = "https", Host = "localhost" }.Uri;
        var options = new PatroniOptions { Urls = [url], Tls = new(authority) };
        await using var client = new PatroniClient(options, ProbeExtensions.GenerousTimeout, TimeProvider.System);

        Assert.Contains(authority, (await client.GetReportAsync(Cancellation)).Error, StringComparison.Ordinal);
        await File.WriteAllTextAsync(authority, stranger.ExportCertificatePem(), Cancellation);
        Assert.StartsWith(
            "cannot be trusted",
            (await client.GetReportAsync(Cancellation)).Error,
            StringComparison.Ordinal
        );
        await File.WriteAllTextAsync(authority, certificate.ExportCertificatePem(), Cancellation);
        Assert.True((await client.GetReportAsync(Cancellation)).HasQuorum);
    }

    [Fact]
    public async Task Request_OneCertificateRejected_OthersSucceed()
    {
        using var directory = new TemporaryDirectory();
        using var certificate = Certificates.SelfSigned("localhost");
        using var expired = Certificates.SelfSigned("localhost");
        var response = Answers(Holder, """{"members":[{"name":"a","role":"leader"}]}""");
        await using var other = await StartAsync(response, expired);
        await using var leader = await StartAsync(
            async context =>
            {
                // The other member's certificate is rejected first.
                await Task.Delay(TimeSpan.FromMilliseconds(300), TimeProvider.System, context.RequestAborted);
                await response(context);
            },
            certificate
        );
        var authority = directory["ca.pem"];
        await File.WriteAllTextAsync(authority, certificate.ExportCertificatePem(), Cancellation);
        var urls = new[] { leader, other }.Select(server =>
            new UriBuilder(UrlOf(server)) { Scheme = "https", Host = "localhost" }.Uri
        );
        var options = new PatroniOptions { Urls = [.. urls], Tls = new(authority) };
        await using var client = new PatroniClient(options, ProbeExtensions.GenerousTimeout, TimeProvider.System);

        for (var round = 0; round < 3; round++)
            Assert.True((await client.GetReportAsync(Cancellation)) is { Error: null, HasQuorum: true });
    }

    static RequestDelegate Answers(string leader, string cluster) =>
        context => context.Response.WriteAsync(context.Request.Path == "/cluster" ? cluster : leader);

    static async Task<ManagerReport> ReadReportAsync(RequestDelegate response)
    {
        await using var server = await StartAsync(response);
        await using var client = CreateClient(UrlOf(server));
        return await client.GetReportAsync(Cancellation);
    }

    static PatroniClient CreateClient(params IEnumerable<Uri> urls) =>
        new(new PatroniOptions { Urls = [.. urls] }, ProbeExtensions.GenerousTimeout, TimeProvider.System);

    static Uri UrlOf(WebApplication server) => new(server.Urls.Single());

    static async Task<WebApplication> StartAsync(RequestDelegate response, X509Certificate2? certificate = null)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelHttpsConfiguration();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(
                System.Net.IPAddress.Loopback,
                0,
                listen =>
                {
                    if (certificate is { })
                        listen.UseHttps(certificate);
                }
            )
        );
        var server = builder.Build();
        server.Run(response);
        await server.StartAsync(Cancellation);
        return server;
    }
}
