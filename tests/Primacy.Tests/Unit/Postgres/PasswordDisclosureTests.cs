using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using Primacy.Configuration;
using Primacy.Kubernetes.Discovery;
using Primacy.Postgres;
using Primacy.Tests.Kubernetes;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Postgres;

/// <summary>Which servers get a password, and in which form.</summary>
public sealed class PasswordDisclosureTests
{
    const byte ClearText = 3;
    const byte Md5 = 5;
    const byte Sasl = 10;

    static readonly Dictionary<byte, byte[]> Details = new()
    {
        [0] = [],
        [ClearText] = [],
        [Md5] = [1, 2, 3, 4],
        [Sasl] = [.. "SCRAM-SHA-256\0\0"u8],
    };

    [Theory]
    [InlineData(SslMode.Prefer, false)]
    [InlineData(SslMode.Require, true)]
    internal async Task Discovered_server_that_requests_clear_text_gets_no_password(SslMode ssl, bool hasTls)
    {
        using var certificate = hasTls ? Certificates.SelfSigned("localhost") : null;
        var responses = new ConcurrentQueue<string>();
        await using var server = Requesting(ClearText, responses, certificate);

        var failed = await ProbeDiscoveredAsync(server, trusted: ["tenant"], ssl);

        Assert.Equal(ProbeFailure.Authentication, failed.Failure);
        Assert.Equal("the server requests the password in clear text, which is not allowed for it", failed.Detail);
        Assert.Empty(responses);
    }

    [Fact]
    public async Task Discovered_server_gets_the_shared_password_only_in_a_namespace_that_is_configured()
    {
        var responses = new ConcurrentQueue<string>();
        await using var server = Requesting(Md5, responses);

        var refused = await ProbeDiscoveredAsync(server, trusted: ["shop"]);
        Assert.Empty(responses);
        await ProbeDiscoveredAsync(server, trusted: ["tenant"]);

        Assert.Equal(ProbeFailure.Authentication, refused.Failure);
        Assert.Contains("is not sent to the namespace tenant", refused.Detail, StringComparison.Ordinal);
        Assert.StartsWith("md5", Assert.Single(responses), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Sasl, "wrong", 1)]
    [InlineData(Md5, "add 'namespaces: [tenant]' to 'kubernetes'", 0)]
    [InlineData(ClearText, "in clear text", 0)]
    public async Task Discovered_server_without_a_list_of_namespaces_is_answered_by_SCRAM_only(
        byte method,
        string detail,
        int answers
    )
    {
        var responses = new ConcurrentQueue<string>();
        await using var server = Requesting(method, responses);

        var failed = await ProbeDiscoveredAsync(server, trusted: []);

        Assert.Contains(detail, failed.Detail, StringComparison.Ordinal);
        Assert.Equal(answers, responses.Count);
    }

    [Fact]
    public async Task Configured_server_that_requests_clear_text_is_reported_once()
    {
        var (responses, reports) = (new ConcurrentQueue<string>(), new ConcurrentQueue<string>());
        ClearTextLogins.Found += reports.Enqueue;
        await using var server = Requesting(ClearText, responses);
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);

        await probe.ObserveFailureAsync();
        await probe.ObserveFailureAsync();
        ClearTextLogins.Found -= reports.Enqueue;

        Assert.Equal([$"{ProbeExtensions.Secret}\0", $"{ProbeExtensions.Secret}\0"], responses);
        Assert.Single(reports, text => text.StartsWith($"127.0.0.1:{server.Port} gets", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(ClearText)]
    [InlineData(Md5)]
    [InlineData(Sasl)]
    public async Task Server_without_channel_binding_gets_no_response_when_it_is_required(byte method)
    {
        var responses = new ConcurrentQueue<string>();
        await using var server = Requesting(method, responses);
        var settings = ProbeExtensions.Settings(server.Port) with { ChannelBinding = ChannelBinding.Require };
        await using var probe = ProbeExtensions.Of(settings);

        Assert.Equal(ProbeFailure.Authentication, (await probe.ObserveFailureAsync()).Failure);
        Assert.Empty(responses);
    }

    [Fact]
    public async Task Server_that_requests_an_excluded_method_gets_no_response()
    {
        var responses = new ConcurrentQueue<string>();
        await using var server = Requesting(Md5, responses);
        var settings = ProbeExtensions.Settings(server.Port) with { RequireAuth = AuthenticationMethods.ScramSHA256 };
        await using var probe = ProbeExtensions.Of(settings);

        Assert.Equal(ProbeFailure.Authentication, (await probe.ObserveFailureAsync()).Failure);
        Assert.Empty(responses);
    }

    [Fact]
    public async Task Password_that_LDAP_rejects_is_not_sent_again_without_TLS()
    {
        using var certificate = Certificates.SelfSigned("localhost");
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.AuthenticateAsync(ClearText, [], certificate);
            await session.SendErrorAsync("FATAL", "28000", "LDAP authentication failed for user \"primacy\"");
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout, SslMode.Prefer);

        Assert.Equal(ProbeFailure.Authentication, (await probe.ObserveFailureAsync()).Failure);
        Assert.Equal(1, server.Accepted);
    }

    static FakePostgresServer Requesting(
        byte method,
        ConcurrentQueue<string> responses,
        X509Certificate2? certificate = null
    ) =>
        FakePostgresServer.Start(async session =>
        {
            responses.Enqueue(await session.AuthenticateAsync(method, Details[method], certificate));
            await session.SendErrorAsync("FATAL", "28P01", "wrong");
        });

    static async Task<ProbeOutcome.Failed> ProbeDiscoveredAsync(
        FakePostgresServer server,
        string[] trusted,
        SslMode ssl = SslMode.Prefer
    )
    {
        var target = new ClusterTarget(
            new ClusterKey("cloudnativepg", "tenant", "anything"),
            [new ExpectedInstance("anything-1", server.Port) { Address = "127.0.0.1" }]
        );
        var defaults = new DiscoveredClusterDefaults
        {
            Connection = ProbeExtensions.Settings(0) with { SslMode = ssl },
            TrustedNamespaces = [.. trusted],
            Template = new()
            {
                Name = "",
                Instances = [],
                Interval = TimeSpan.FromSeconds(1),
                Timeout = TimeSpan.FromSeconds(1),
            },
        };
        var options = DiscoveredClusterOptions.ToOptions(
            "tenant.anything",
            target,
            defaults,
            new DiscoveredManagersTests.EmptyFeed()
        );
        await using var probe = ProbeExtensions.Of(options.Instances[0].Connection);
        return await probe.ObserveFailureAsync();
    }
}
