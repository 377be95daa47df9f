using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Primacy.Files;
using Primacy.Notifications;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Outcomes of valid and invalid HTTP responses.</summary>
public sealed class HttpSenderTests : IDisposable
{
    static NotifierContext Context { get; } = new("on-call", null, new FakeTimeProvider(TestIncidents.Start));

    const string Credentials = "cHJpbWFjeTpzM2NyZXQtcGFzcw==";

    readonly TcpListener _listener = new(IPAddress.Loopback, 0);

    public HttpSenderTests() => _listener.Start();

    public void Dispose() => _listener.Dispose();

    [Theory]
    [InlineData("204 No Content", "")]
    [InlineData("200 OK", "")]
    [InlineData("202 Accepted", "<html>")]
    public async Task Any_2xx_response_is_a_delivery_without_a_response_check(string status, string body) =>
        Assert.Equal(DeliveryOutcome.Accepted, await SendAsync(Answer(status, body)));

    [Theory]
    [InlineData("408 Request Timeout")]
    [InlineData("425 Too Early")]
    [InlineData("429 Too Many Requests")]
    [InlineData("500 Internal Server Error")]
    [InlineData("503 Service Unavailable")]
    public async Task Temporary_error_is_a_failure_with_its_reason(string status)
    {
        var failed = Assert.IsType<DeliveryOutcome.Failed>(await SendAsync(Answer(status, "out\r\nof order")));

        Assert.Equal($"responded with HTTP {status[..3]}: out of order", failed.Reason);
        Assert.Null(failed.RetryAfter);
    }

    [Theory]
    [InlineData("400 Bad Request")]
    [InlineData("401 Unauthorized")]
    [InlineData("404 Not Found")]
    [InlineData("410 Gone")]
    public async Task Client_error_is_rejected_with_its_reason(string status)
    {
        var refused = Assert.IsType<DeliveryOutcome.Rejected>(await SendAsync(Answer(status, """{"error":"no"}""")));

        Assert.Equal($$"""refused it with HTTP {{status[..3]}}: {"error":"no"}""", refused.Reason);
    }

    [Theory]
    [InlineData("ok", false)]
    [InlineData("", false)]
    [InlineData("<!DOCTYPE html><title>Log in</title>", true)]
    [InlineData("\uFEFF \n<html>", true)]
    public void Response_is_a_web_page_only_if_its_body_is_markup(string body, bool isPage) =>
        Assert.Equal(isPage, new ResponseBody(body).IsPage);

    [Fact]
    public async Task Rejection_as_text_html_keeps_its_reason()
    {
        var answer = Answer("404 Not Found", "no_service", "Content-Type: text/html");

        Assert.Equal(
            "refused it with HTTP 404: no_service",
            Assert.IsType<DeliveryOutcome.Rejected>(await SendAsync(answer)).Reason
        );
    }

    [Fact]
    public async Task Redirect_is_rejected_with_advice()
    {
        var outcome = await SendAsync(Answer("302 Found", "", "Location: https://login.example/"));

        Assert.Contains("configure the URL", Assert.IsType<DeliveryOutcome.Rejected>(outcome).Reason);
    }

    [Theory]
    [InlineData("120", 120)]
    [InlineData("Sun, 01 Mar 2026 03:01:30 GMT", 90)]
    public async Task Retry_After_is_returned_with_the_failure(string wish, int seconds)
    {
        var outcome = await SendAsync(Answer("429 Too Many Requests", "", $"Retry-After: {wish}"));

        Assert.Equal(TimeSpan.FromSeconds(seconds), Assert.IsType<DeliveryOutcome.Failed>(outcome).RetryAfter);
    }

    [Theory]
    [InlineData("SSH-2.0-OpenSSH_9.2\r\n")]
    [InlineData("")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nshort")]
    [InlineData("HTTP/1.1 503 Busy\r\nContent-Length: 1000\r\n\r\nshort")]
    public async Task Incomplete_response_is_a_failure(string answer) =>
        Assert.IsType<DeliveryOutcome.Failed>(await SendAsync(answer, _ => null));

    [Fact]
    public async Task Endless_response_is_read_up_to_the_limit()
    {
        var endless = $"HTTP/1.1 400 Bad Request\r\nContent-Length: 100000000\r\n\r\n{new string('x', 1_000_000)}";

        var refused = Assert.IsType<DeliveryOutcome.Rejected>(await SendAsync(endless));

        Assert.InRange(refused.Reason.Length, 100, 400);
    }

    [Fact]
    public async Task Secret_at_the_end_of_a_truncated_reason_is_masked()
    {
        var body = $"{new string('x', 270)} a-long-secret-token";

        var refused = Assert.IsType<DeliveryOutcome.Rejected>(await SendAsync(Answer("400 Bad Request", body)));

        Assert.DoesNotContain("a-long", refused.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Credentials_that_a_response_repeats_are_masked()
    {
        var body = $"Authorization: Basic {Credentials}";

        var refused = Assert.IsType<DeliveryOutcome.Rejected>(await SendAsync(Answer("400 Bad Request", body)));

        Assert.EndsWith("Basic ***", refused.Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a \"b\" c", "client_secret=a+%22b%22+c&x")]
    [InlineData("a \"b\" c", "/hook/a%20%22b%22%20c&x")]
    [InlineData("a \"b\" c", "{\"key\":\"a \\u0022b\\u0022 c&x")]
    [InlineData("s3cret", "AUTH LOGIN czNjcmV0&x")]
    public void Secret_is_masked_in_every_form_that_requests_contain(string secret, string repeated) =>
        Assert.EndsWith("***&x", SecretMask.ToSingleLine(repeated, secret), StringComparison.Ordinal);

    static string Answer(string status, string body, string header = "X-A: b") =>
        $"HTTP/1.1 {status}\r\nContent-Length: {body.Length}\r\n{header}\r\nConnection: close\r\n\r\n{body}";

    async Task<DeliveryOutcome> SendAsync(string answer, Func<ResponseBody, string?>? objection = null)
    {
        var serving = ServeAsync(answer);
        using var sender = new HttpSender(TimeSpan.FromSeconds(20), ClientTls.None, Context);
        var url = new Uri($"http://127.0.0.1:{((IPEndPoint)_listener.LocalEndpoint).Port}/");
        using var request = JsonRequests.Post(url, "{}"u8.ToArray());
        request.Headers.Authorization = new AuthenticationHeaderValue("Basic", Credentials);
        var outcome = await sender.SendAsync(request, ["a-long-secret-token"], objection);
        await serving;
        return outcome;
    }

    async Task ServeAsync(string answer)
    {
        using var client = await _listener.AcceptTcpClientAsync(TestContext.Current.CancellationToken);
        await using var stream = client.GetStream();
        var request = new byte[4096];
        // The request ends with the two bytes of its body.
        for (var count = 0; !request.AsSpan(0, count).EndsWith("{}"u8); )
            count += await stream.ReadAsync(request.AsMemory(count), TestContext.Current.CancellationToken);
        try
        {
            await stream.WriteAsync(Encoding.ASCII.GetBytes(answer), TestContext.Current.CancellationToken);
        }
        catch (IOException)
        {
            // The client closes the connection when it has read enough.
        }
    }
}
