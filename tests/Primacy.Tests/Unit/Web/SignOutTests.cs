using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Hosting;
using Primacy.Peers;
using Primacy.Tests.Hosting;
using Primacy.Web.Access;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Tests sign-outs on the real service.</summary>
[Trait("Category", "Slow")]
public sealed class SignOutTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void SignOuts_ThatCannotBeRead_EndAllEarlierSessions()
    {
        using var state = new TemporaryDirectory();
        Directory.CreateDirectory(state["primacy.sign-outs"]);
        var signOuts = new SignOuts(TimeProvider.System, NullLogger<SignOuts>.Instance);

        signOuts.Load(state.Path);

        var end = (TimeProvider.System.GetUtcNow() + SessionAuthentication.Lifetime).ToUnixTimeSeconds();
        Assert.True(signOuts.Contains($"{end - 3600}.earlier"));
        Assert.False(signOuts.Contains($"{end}.new"));
    }

    [Fact]
    public async Task SignOut_AlsoAfterARestart_EndsOnlyItsOwnSession()
    {
        using var files = new TemporaryDirectory();
        await File.WriteAllTextAsync(files["anna.token"], WebServer.Token, Cancellation);
        await File.WriteAllTextAsync(
            files["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: {{files["state"]}}
            web: { read: login, tokens: [{ name: anna, file: anna.token }] }
            clusters: [{ name: orders, host: 127.0.0.1, port: {{PeerEnvironment.Ports(1)[0]}} }]
            """,
            Cancellation
        );
        using var client = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false, UseCookies = false });
        string phone,
            laptop;
        await using (var first = await TestService.StartAsync(files["primacy.yaml"]))
        {
            (phone, laptop) = (await SubmitAsync(first, WebServer.Token), await SubmitAsync(first, WebServer.Token));
            await SubmitAsync(first, "", phone);
        }

        await using var second = await TestService.StartAsync(files["primacy.yaml"]);

        Assert.Equal(HttpStatusCode.Unauthorized, await ReadAsync(second, phone));
        Assert.Equal(HttpStatusCode.OK, await ReadAsync(second, laptop));

        async Task<string> SubmitAsync(WatchHost host, string token, string cookie = "none=")
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(host.Address!, "/sign-in"));
            request.Headers.Add("Cookie", cookie);
            request.Content = new FormUrlEncodedContent([new("token", token)]);
            using var answer = await client.SendAsync(request, Cancellation);
            return answer.Headers.GetValues("Set-Cookie").Single().Split(';')[0];
        }

        async Task<HttpStatusCode> ReadAsync(WatchHost host, string cookie)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, host.Address);
            request.Headers.Add("Cookie", cookie);
            using var answer = await client.SendAsync(request, Cancellation);
            return answer.StatusCode;
        }
    }
}
