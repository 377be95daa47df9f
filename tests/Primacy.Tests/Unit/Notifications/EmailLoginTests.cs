using System.Text;
using Primacy.Notifications;
using Primacy.Notifications.Email;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>The greeting and the login by OAuth 2.0.</summary>
public sealed class EmailLoginTests : IAsyncLifetime
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    readonly MailTestReceiver _mail = new();
    HttpTestReceiver _tokens = null!;

    public async ValueTask InitializeAsync() =>
        _tokens = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Custom);

    public async ValueTask DisposeAsync()
    {
        await _mail.DisposeAsync();
        await _tokens.DisposeAsync();
    }

    [Theory]
    [InlineData(null, @"^EHLO (\[127\.0\.0\.1\]|[^ .]+\.[^ ]+)$")]
    [InlineData("primacy.example", "^EHLO primacy\\.example$")]
    public async Task Greeting_has_a_full_name_or_an_address(string? hello, string expected)
    {
        var options = _mail.MailOptions(Timeout) with { Hello = hello };

        Assert.Equal(DeliveryOutcome.Accepted, await SendAsync(options));
        Assert.Matches(expected, _mail.Commands[0]);
    }

    [Fact]
    public async Task Login_by_OAuth_uses_one_token_for_several_mails()
    {
        _tokens.Response = Json(200, """{"token_type":"Bearer","expires_in":3599,"access_token":"the-token"}""");

        Assert.Equal(DeliveryOutcome.Accepted, await SendAsync(OAuth(), mails: 2));
        var login = _mail.Commands.Last(line => line.StartsWith("AUTH XOAUTH2 ", StringComparison.Ordinal));
        Assert.Equal(
            "user=primacy\u0001auth=Bearer the-token\u0001\u0001",
            Encoding.UTF8.GetString(Convert.FromBase64String(login.Split(' ')[2]))
        );
        var request = Assert.Single(_tokens.Posts);
        Assert.Equal("grant_type=client_credentials&client_id=app&client_secret=s3cret&scope=smtp", request.Body);
    }

    [Fact]
    public async Task Refusal_of_the_token_server_is_reported_with_its_text_and_without_the_secret()
    {
        _tokens.Response = Json(401, """{"error":"invalid_client","error_description":"s3cret is wrong"}""");

        var refused = Assert.IsType<DeliveryOutcome.Rejected>(await SendAsync(OAuth()));
        Assert.StartsWith("cannot be notified: the token server 127.0.0.1 refused it", refused.Reason);
        Assert.Contains("invalid_client", refused.Reason, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", refused.Reason, StringComparison.Ordinal);
        Assert.Empty(_mail.Commands);
    }

    EmailOptions OAuth() =>
        _mail.MailOptions(Timeout) with
        {
            Password = null,
            OAuth = new OAuthOptions(new Uri(_tokens.Url, "token"), "app", ReceiverSecret.Of("s3cret"))
            {
                Scope = "smtp",
            },
        };

    static ServiceResponse Json(int status, string body) => new(status, "application/json", body);

    static async Task<DeliveryOutcome> SendAsync(EmailOptions options, int mails = 1)
    {
        using var notifier = options.Open(new NotifierContext("duty", null, TimeProvider.System));
        var outcome = DeliveryOutcome.Accepted;
        for (var number = 0; number < mails; number++)
            outcome = await notifier.DeliverAsync(
                TestDeliveries.Of(TestIncidents.FiredEvent(TestIncidents.Firing("orders", number)))
            );
        return outcome;
    }
}
