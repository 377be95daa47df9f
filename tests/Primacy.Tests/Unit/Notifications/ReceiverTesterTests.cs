using Primacy.Notifications;
using Primacy.Tests.Cli;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Tests of receivers by <c>primacy notify test</c>, the API and the page.</summary>
public sealed class ReceiverTesterTests : IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    HttpTestReceiver _pager = null!;
    HttpTestReceiver _chat = null!;

    public async ValueTask InitializeAsync()
    {
        _pager = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.PagerDuty);
        _chat = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Slack);
    }

    public async ValueTask DisposeAsync()
    {
        await _pager.DisposeAsync();
        await _chat.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task Command_with_configuration_file_reports_the_answers()
    {
        _chat.Response = new ServiceResponse(404, "text/html", "no_service");
        var file = _directory["primacy.yaml"];
        await File.WriteAllTextAsync(
            file,
            $$"""
            receivers:
              - name: on-call
                pagerDuty: { routingKey: {{HttpReceiverProfile.Secret}}, url: "{{_pager.Url}}v2/enqueue" }
              - name: dba
                slack: {{_chat.Url}}services/{{HttpReceiverProfile.Secret}}
            clusters: [{ name: orders, host: "db1,db2" }]
            """,
            TestContext.Current.CancellationToken
        );

        var all = await CliRun.Of(["notify", "test", "--config", file]);
        Golden.Verify("notify-test", all.Out);
        Assert.Equal(1, all.Exit);
        var one = await CliRun.Of(["notify", "test", "on-call", "--config", file]);
        Assert.Equal(0, one.Exit);
        Assert.Equal(2, _pager.Posts.Count - 2);
        var unknown = await CliRun.Of(["notify", "test", "oncall", "--config", file]);
        Assert.Equal((1, ""), (unknown.Exit, unknown.Out));
        Assert.Contains("there is no receiver 'oncall'. Did you mean", unknown.Error, StringComparison.Ordinal);

        Assert.All(
            _pager.Posts,
            post => Assert.Contains("TEST: nothing is broken", post.Body, StringComparison.Ordinal)
        );
        Assert.DoesNotContain(_pager.Posts, post => post.Body.Contains("stop client writes", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Service_and_page_send_a_test_for_users_who_may_act()
    {
        await using var server = await WebServer.Start(null, "orders");
        server.Access = WebServer.Tokens;
        server.Receivers = [new Receiver("on-call", _pager.Options(TimeSpan.FromSeconds(20)))];
        var token = _directory["token"];
        await File.WriteAllTextAsync(token, WebServer.Token, TestContext.Current.CancellationToken);

        var run = await CliRun.Of(["notify", "test", "--url", server.Url, "--token-file", token]);
        Assert.Equal((0, ""), (run.Exit, run.Error));
        Assert.Equal(["firing", "resolved"], _pager.Received.Select(line => line.Split(' ')[1]));
        Assert.Equal("receiver.test", server.Acts.ReadAudit(null, 1)[0].Action);
        var unknown = await CliRun.Of(["notify", "test", "x", "--url", server.Url, "--token-file", token]);
        Assert.Contains("There is no receiver 'x'. Receivers: on-call.", unknown.Error, StringComparison.Ordinal);
        Assert.Equal(1, (await CliRun.Of(["notify", "test", "--url", server.Url])).Exit);
    }
}
