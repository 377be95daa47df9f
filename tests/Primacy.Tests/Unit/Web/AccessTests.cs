using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Primacy.Web.Access;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Tests authentication and authorization.</summary>
public sealed class AccessTests
{
    const string Reload = "/-/reload";

    static string Bearer(string token) => $"Authorization: Bearer {token}";

    static string Basic(string name, string token) =>
        $"Authorization: Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes($"{name}:{token}"))}";

    [Fact]
    public async Task Request_NoUsersConfigured_MayReadButNotAct()
    {
        await using var server = await WebServer.Start();

        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Get, "/"));
        var (status, text, answer) = await server.Send(HttpMethod.Post, Reload, null, Bearer(WebServer.Token));
        Assert.Equal(HttpStatusCode.Forbidden, status);
        Assert.Equal("application/problem+json", answer.Content.Headers.ContentType?.MediaType);
        Golden.Verify("refused-act", text + "\n");
        Assert.Equal(0, server.Reloads);
    }

    [Fact]
    public async Task Token_Valid_IdentifiesUserAndPermissions()
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens;

        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Post, Reload, Bearer(WebServer.Token)));
        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Post, Reload, Basic("anna", WebServer.Token)));
        Assert.Equal(
            HttpStatusCode.Forbidden,
            await Status(server, HttpMethod.Post, Reload, Bearer(WebServer.ReaderToken))
        );
        Assert.Equal(
            [("anna", "basic", "127.0.0.1"), ("anna", "token", "127.0.0.1")],
            server
                .Acts.ReadAudit(null, 9)
                .Select(entry => (entry.Actor.Name, entry.Actor.AuthenticatedBy, entry.Actor.Address))
        );
    }

    [Theory]
    [InlineData("")]
    [InlineData("Authorization: Bearer nonsense")]
    [InlineData("Authorization: Bearer")]
    [InlineData("Authorization: Basic !!!")]
    [InlineData("Authorization: Basic YW5uYQ==")]
    [InlineData("X-Forwarded-User: anna")]
    public async Task Action_InvalidCredentials_Returns401(string header)
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens;

        var (status, _, answer) = await server.Send(HttpMethod.Post, Reload, null, header.Length == 0 ? [] : [header]);
        Assert.Equal(HttpStatusCode.Unauthorized, status);
        Assert.Contains(
            "Bearer realm=\"Primacy\"",
            answer.Headers.WwwAuthenticate.ToString(),
            StringComparison.Ordinal
        );
        Assert.Equal(0, server.Reloads);
    }

    [Theory]
    [InlineData(nameof(Permission.Read), null, HttpStatusCode.Forbidden)]
    [InlineData(nameof(Permission.Report), null, HttpStatusCode.OK)]
    [InlineData(nameof(Permission.Report), "orders", HttpStatusCode.OK)]
    [InlineData(nameof(Permission.Report), "stock", HttpStatusCode.Forbidden)]
    [InlineData(nameof(Permission.Mute), null, HttpStatusCode.OK)]
    public async Task Report_AnyToken_NeedsThePrivilegeForItsCluster(
        string may,
        string? cluster,
        HttpStatusCode expected
    )
    {
        await using var server = await WebServer.Start(null, "orders");
        var token = WebServer.Tokens.Tokens[0] with { Permission = Enum.Parse<Permission>(may), Cluster = cluster };
        server.Access = new() { Tokens = [token] };
        var snapshot = Snapshots.Healthy();
        server.Feed.Publish(snapshot);
        var report = $$"""{"system":"{{snapshot.View.System}}","timeline":1,"host":"db2","commits":0}""";
        using var body = new StringContent(report, Encoding.UTF8, "application/json");

        var (status, _, _) = await server.Send(HttpMethod.Post, "/api/v1/rescues", body, Bearer(WebServer.Token));

        Assert.Equal(expected, status);
    }

    [Theory]
    [InlineData("/api/v1/maintenance")]
    [InlineData("/api/v1/silences")]
    [InlineData("/api/v1/dismissals")]
    [InlineData("/api/v1/prune")]
    public async Task Action_TokenForReports_Returns403(string path)
    {
        await using var server = await WebServer.Start();
        server.Access = new() { Tokens = [WebServer.Tokens.Tokens[0] with { Permission = Permission.Report }] };

        Assert.Equal(HttpStatusCode.Forbidden, await Status(server, HttpMethod.Post, path, Bearer(WebServer.Token)));
    }

    [Fact]
    public async Task BasicAuthentication_TokenOfOtherUser_Returns401()
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens;

        Assert.Equal(
            HttpStatusCode.Unauthorized,
            await Status(server, HttpMethod.Post, Reload, Basic("bert", WebServer.Token))
        );
    }

    [Fact]
    public async Task ProxyHeader_OnlyFromConfiguredAddress_IdentifiesUser()
    {
        await using var server = await WebServer.Start();
        server.Access = Proxy("127.0.0.0/8") with { Actors = ["anna"] };
        string[] asAnna = ["X-Forwarded-User: anna", "X-Forwarded-For: 10.1.1.1, 203.0.113.7"];

        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Post, Reload, asAnna));
        Assert.Equal(HttpStatusCode.Forbidden, await Status(server, HttpMethod.Post, Reload, "X-Forwarded-User: bert"));
        Assert.Equal(HttpStatusCode.Unauthorized, await Status(server, HttpMethod.Post, Reload));
        Assert.Equal(
            HttpStatusCode.Unauthorized,
            await Status(server, HttpMethod.Post, Reload, "X-Forwarded-User: anna", "X-Forwarded-User: bert")
        );
        var entry = Assert.Single(server.Acts.ReadAudit(null, 9));
        Assert.Equal(
            ("anna", "proxy", "203.0.113.7 by 127.0.0.1"),
            (entry.Actor.Name, entry.Actor.AuthenticatedBy, entry.Actor.Address)
        );

        server.Access = Proxy("10.0.0.0/8");
        Assert.Equal(HttpStatusCode.Unauthorized, await Status(server, HttpMethod.Post, Reload, asAnna));
    }

    [Theory]
    [InlineData("", null, 200, 403)]
    [InlineData("anna", null, 200, 200)]
    [InlineData("anna,bert", "bert", 200, 403)]
    [InlineData("bert", "anna", 200, 200)]
    [InlineData("bert", null, 403, 403)]
    public async Task ListenerUser_ApprovesOnlyIfNamed(string actors, string? approvers, int mute, int approve)
    {
        await using var server = await WebServer.StartWith(LoggedInAs("anna"));
        server.Access = new AccessOptions
        {
            Actors = [.. actors.Split(',', StringSplitOptions.RemoveEmptyEntries)],
            Approvers = approvers is null ? null : [approvers],
        };
        const string Silence = """
            {"matchers":[{"name":"cluster","value":"a"}],"endsAt":"2999-01-01T00:00:00Z","comment":"x"}
            """;

        var (muted, text, _) = await server.Send(HttpMethod.Post, "/api/v1/silences", MutingApiClient.Json(Silence));
        // The silence is too long, which is checked after the permission.
        Assert.Equal(mute == 200 ? 422 : mute, (int)muted);
        Assert.NotEmpty(text);
        Assert.Equal(approve, (int)await Status(server, HttpMethod.Post, Reload));
        // Whether the cluster exists is only revealed to those who may approve.
        var (plan, _, _) = await server.Send(HttpMethod.Post, "/api/v1/clusters/none/plan", MutingApiClient.Json("{}"));
        Assert.Equal(approve == 200 ? 400 : approve, (int)plan);
    }

    [Fact]
    public async Task ProxyWithOwnLogin_ActsForUserInHeader()
    {
        await using var server = await WebServer.StartWith(LoggedInAs("gateway"));
        server.Access = Proxy("127.0.0.0/8") with { Actors = ["anna"] };

        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Post, Reload, "X-Forwarded-User: anna"));
        Assert.Equal(HttpStatusCode.Forbidden, await Status(server, HttpMethod.Post, Reload, "X-Forwarded-User: bert"));
        Assert.Equal("anna", Assert.Single(server.Acts.ReadAudit(null, 9)).Actor.Name);
    }

    [Fact]
    public async Task AuditLog_IsForUsersOnly()
    {
        await using var server = await WebServer.Start();
        Assert.Equal(HttpStatusCode.Forbidden, await Status(server, HttpMethod.Get, "/api/v1/audit"));

        server.Access = WebServer.Tokens;
        Assert.Equal(HttpStatusCode.Unauthorized, await Status(server, HttpMethod.Get, "/api/v1/audit"));
        Assert.Equal(
            HttpStatusCode.OK,
            await Status(server, HttpMethod.Get, "/api/v1/audit", Bearer(WebServer.ReaderToken))
        );
    }

    [Theory]
    [InlineData("localhost", 200)]
    [InlineData("[::1]", 200)]
    [InlineData("primacy.example", 200)]
    [InlineData("rebound.example", 421)]
    [InlineData("MACHINE.rebound.example", 421)]
    [InlineData("MACHINE.local", 200)]
    public async Task RequestFromSameMachine_UnknownHostName_IsRejected(string host, int status)
    {
        host = host.Replace("MACHINE", Environment.MachineName, StringComparison.Ordinal);
        await using var server = await WebServer.Start();
        server.Access = new AccessOptions { ExternalHost = "primacy.example" };
        var port = new Uri(server.Url).Port;

        Assert.Equal(status, (int)await Status(server, HttpMethod.Get, "/", $"Host: {host}:{port}"));
        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Get, "/metrics", $"Host: {host}:{port}"));
        // A proxy on this machine keeps the name that the browser uses, with its own port.
        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Get, "/", $"Host: {host}"));
    }

    [Fact]
    public async Task UnknownPath_HasSecurityHeaders()
    {
        await using var server = await WebServer.Start();
        var (status, _, answer) = await server.Send(HttpMethod.Get, "/no-such-page", null);

        Assert.Equal(HttpStatusCode.NotFound, status);
        Assert.True(answer.Headers.Contains("Content-Security-Policy"));
    }

    [Theory]
    [InlineData("Origin: https://elsewhere.example")]
    [InlineData("Origin: null")]
    [InlineData("Sec-Fetch-Site: cross-site")]
    [InlineData("Sec-Fetch-Site: same-site")]
    public async Task Action_CrossSiteRequest_Returns403(string header)
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens;

        var status = await Status(server, HttpMethod.Post, Reload, Basic("anna", WebServer.Token), header);
        Assert.Equal(HttpStatusCode.Forbidden, status);
        Assert.Equal(0, server.Reloads);
    }

    [Fact]
    public async Task Action_SameOriginBehindTlsProxy_Succeeds()
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens;
        var authority = new Uri(server.Url).Authority;

        foreach (var header in (string[])["Sec-Fetch-Site: same-origin", $"Origin: https://{authority}"])
            Assert.Equal(
                HttpStatusCode.OK,
                await Status(server, HttpMethod.Post, Reload, Basic("anna", WebServer.Token), header)
            );
    }

    [Fact]
    public async Task Reading_LoginRequired_ExceptHealthChecks()
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens with { IsLoginRequiredToRead = true };

        foreach (
            var path in (string[])["/", "/metrics", "/api/v1/incidents", "/events", "/openapi.json", "/assets/page.js"]
        )
            Assert.Equal(HttpStatusCode.Unauthorized, await Status(server, HttpMethod.Get, path));
        foreach (var path in (string[])["/healthz", "/readyz"])
            Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Get, path));
        foreach (var path in (string[])["/", "/metrics", "/api/v1/incidents"])
            Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Get, path, Bearer(WebServer.ReaderToken)));
    }

    [Theory]
    [InlineData("/plan?cluster=orders&keep=db2", "/plan?cluster=orders&keep=db2")]
    [InlineData("https://elsewhere.example/", "/")]
    [InlineData("//elsewhere.example/", "/")]
    [InlineData("/\\elsewhere.example/", "/")]
    [InlineData("/\t/elsewhere.example/", "/")]
    public async Task SignIn_ReturnsToOwnPage_WithASessionThatEnds(string to, string location)
    {
        var time = new FakeTimeProvider();
        await using var server = await WebServer.Start(time);
        server.Access = WebServer.Tokens with { IsLoginRequiredToRead = true };
        using var browser = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false });
        using var form = new FormUrlEncodedContent([new("token", WebServer.ReaderToken)]);

        using var answer = await browser.PostAsync(
            $"{server.Url}sign-in?to={Uri.EscapeDataString(to)}",
            form,
            TestContext.Current.CancellationToken
        );

        Assert.Equal(location, answer.Headers.Location!.OriginalString);
        var set = answer.Headers.GetValues("Set-Cookie").Single();
        Assert.Contains("samesite=lax; httponly", set, StringComparison.Ordinal);
        var cookie = $"Cookie: {set.Split(';')[0]}";
        Assert.Equal(HttpStatusCode.OK, await Status(server, HttpMethod.Get, "/", cookie));
        Assert.Equal(HttpStatusCode.Forbidden, await Status(server, HttpMethod.Post, Reload, cookie));
        Assert.Equal(
            HttpStatusCode.Unauthorized,
            await Status(server, HttpMethod.Get, "/", cookie.Replace("=9", "=19", StringComparison.Ordinal))
        );
        time.Advance(TimeSpan.FromHours(12));
        Assert.Equal(HttpStatusCode.Unauthorized, await Status(server, HttpMethod.Get, "/", cookie));
    }

    [Theory]
    [InlineData(0x61, 70_000, HttpStatusCode.RequestEntityTooLarge)]
    [InlineData(0, 1, HttpStatusCode.BadRequest)]
    public async Task SignIn_FormTooLargeOrMalformed_IsRefused(int character, int count, HttpStatusCode expected)
    {
        await using var server = await WebServer.Start();
        using var browser = new HttpClient { DefaultRequestHeaders = { ExpectContinue = true } };
        using var form = new FormUrlEncodedContent([new("token", new((char)character, count))]);

        using var answer = await browser.PostAsync($"{server.Url}sign-in", form, TestContext.Current.CancellationToken);

        Assert.Equal(expected, answer.StatusCode);
    }

    [Theory]
    [InlineData("/clusters/none", 404, "There is no cluster")]
    [InlineData("/no-such-page", 404, "There is no such page.")]
    [InlineData("/plan?cluster=orders", 401, "action=\"/sign-in?to=%2Fplan%3Fcluster%3Dorders\"")]
    public async Task Error_ForABrowser_IsAPage(string path, int status, string text)
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens;

        var (actual, page, answer) = await server.Send(HttpMethod.Get, path, null, "Accept: text/html");

        Assert.Equal((status, "text/html"), ((int)actual, answer.Content.Headers.ContentType?.MediaType));
        Assert.Contains(text, page, StringComparison.Ordinal);
        Assert.DoesNotContain(answer.Headers.WwwAuthenticate, challenge => challenge.Scheme == "Basic");
    }

    [Fact]
    public async Task Challenge_ForAPagesScript_OpensNoPasswordDialog()
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens with { IsLoginRequiredToRead = true };

        var (_, _, answer) = await server.Send(HttpMethod.Get, "/events", null, "X-Requested-With: XMLHttpRequest");

        Assert.Equal("Bearer", Assert.Single(answer.Headers.WwwAuthenticate).Scheme);
    }

    [Fact]
    public void AccessOptions_ToString_OmitsTokenDigests() =>
        Assert.DoesNotContain(
            AccessToken.DigestOf(WebServer.Token),
            WebServer.Tokens.ToString(),
            StringComparison.Ordinal
        );

    [Fact]
    public void AntiforgeryToken_OtherUserOrProcess_IsInvalid()
    {
        var (tokens, anna) = (new AntiforgeryTokens(), new Actor("anna", "basic", "127.0.0.1"));

        Assert.True(tokens.IsValid(anna, tokens.Create(anna)));
        Assert.False(tokens.IsValid(anna with { Name = "bert" }, tokens.Create(anna)));
        Assert.False(new AntiforgeryTokens().IsValid(anna, tokens.Create(anna)));
        Assert.False(tokens.IsValid(anna, ""));
        Assert.True(tokens.IsValid(anna with { Address = "127.0.0.2" }, tokens.Create(anna)));
    }

    /// <summary>Adds a listener that has authenticated every request as one user.</summary>
    static Action<IServiceCollection> LoggedInAs(string name) =>
        services => services.AddSingleton<IStartupFilter>(new ListenerLogin(name));

    sealed class ListenerLogin(string name) : IStartupFilter
    {
        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app =>
            {
                app.Use(following =>
                    context =>
                    {
                        context.Features.Set(new ListenerIdentity(name, "basic"));
                        return following(context);
                    }
                );
                next(app);
            };
    }

    static AccessOptions Proxy(string from) => new() { Proxy = new ProxyOptions { From = [IPNetwork.Parse(from)] } };

    static async Task<HttpStatusCode> Status(
        WebServer server,
        HttpMethod method,
        string path,
        params IEnumerable<string> headers
    )
    {
        var (status, _, answer) = await server.Send(method, path, null, headers);
        answer.Dispose();
        return status;
    }
}
