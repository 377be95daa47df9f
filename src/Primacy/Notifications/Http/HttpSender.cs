using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Files;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Http;

/// <summary>Sends HTTP requests to receivers and maps responses and errors to delivery outcomes.</summary>
internal sealed class HttpSender(TimeSpan timeout, ClientTls tls, NotifierContext context) : IDisposable
{
    /// <summary>Number of bytes read from a response. Telegram repeats the message, in six bytes a character.</summary>
    const int ResponseBytesMax = 64 * 1024;

    static readonly ProductInfoHeaderValue Agent = new("primacy", ProgramVersion.Number);

    /// <summary>New connections resolve the host name again, in case the receiver moved.</summary>
    readonly HttpClient _pooled = CreateClient(tls, TimeSpan.FromMinutes(2));

    /// <summary>
    /// For HTTP/1.0, whose servers close each connection without a header, while .NET would reuse it.
    /// </summary>
    readonly HttpClient _unpooled = CreateClient(tls, TimeSpan.Zero);

    bool _isHttp10;

    /// <summary>Delay after status 429 without Retry-After; null for the usual one.</summary>
    public TimeSpan? ThrottledDelay { get; init; }

    /// <summary>Sends a request.</summary>
    /// <param name="secrets">Texts to mask in errors, which may quote the response.</param>
    /// <param name="findError">
    /// Checks the body of a 2xx response, which may come from a proxy: returns the error as a phrase whose subject is
    /// the receiver, or null if the body is valid. Null to accept any body.
    /// </param>
    public async Task<DeliveryOutcome> SendAsync(
        HttpRequestMessage request,
        IReadOnlyList<string> secrets,
        Func<ResponseBody, string?>? findError = null
    )
    {
        request.Headers.UserAgent.Add(Agent);
        // A receiver may repeat the request in its response.
        if (request.Headers.Authorization?.Parameter is { } credentials)
            secrets = [.. secrets, credentials];
        using var deadline = new CancellationTokenSource(timeout, context.Time);
        try
        {
            using var response = await (_isHttp10 ? _unpooled : _pooled).SendAsync(
                request,
                HttpCompletionOption.ResponseHeadersRead,
                deadline.Token
            );
            _isHttp10 = response.Version == System.Net.HttpVersion.Version10;
            if (response.IsSuccessStatusCode && findError is null && context.Answered is null)
                return DeliveryOutcome.Accepted;
            var body = await ReadAsync(response, deadline.Token);
            context.Answered?.Invoke($"HTTP {(int)response.StatusCode}{Reason(body, secrets)}");
            if (!response.IsSuccessStatusCode)
                return Outcome(response, body, Reason(body, secrets));
            return findError?.Invoke(body) is { } error
                ? new DeliveryOutcome.Failed(SecretMask.ToSingleLine(error, secrets))
                : DeliveryOutcome.Accepted;
        }
        catch (Exception exception) when (exception is HttpRequestException or SocketException or IOException)
        {
            return new DeliveryOutcome.Failed(SecretMask.ToSingleLine(Describe(exception), secrets));
        }
        catch (OperationCanceledException)
        {
            return new DeliveryOutcome.Failed($"did not respond within {timeout.TotalSeconds:0.###} s");
        }
    }

    public void Dispose()
    {
        _pooled.Dispose();
        _unpooled.Dispose();
    }

    static HttpClient CreateClient(ClientTls tls, TimeSpan connectionLifetime) =>
        new(
            new ClientTlsHandler(
                tls,
                () =>
                    new SocketsHttpHandler
                    {
                        // A redirected POST may become a GET without a body, which looks like a delivery and is none.
                        AllowAutoRedirect = false,
                        PooledConnectionLifetime = connectionLifetime,
                        UseCookies = false,
                    }
            )
        )
        {
            Timeout = Timeout.InfiniteTimeSpan,
        };

    DeliveryOutcome Outcome(HttpResponseMessage response, ResponseBody body, string reason) =>
        (int)response.StatusCode switch
        {
            408 or 425 or 429 or >= 500 => new DeliveryOutcome.Failed(
                $"responded with HTTP {(int)response.StatusCode}{reason}",
                DelayOf(response.Headers.RetryAfter)
                    ?? body.RetryAfter
                    ?? ((int)response.StatusCode == 429 ? ThrottledDelay : null)
            ),
            >= 300 and < 400 => new DeliveryOutcome.Rejected(
                $"responded with HTTP {(int)response.StatusCode}, a redirect: configure the URL that it points to"
            ),
            _ => new DeliveryOutcome.Rejected($"refused it with HTTP {(int)response.StatusCode}{reason}"),
        };

    TimeSpan? DelayOf(RetryConditionHeaderValue? retryAfter) =>
        retryAfter?.Delta ?? (retryAfter?.Date is { } date ? date - context.Time.GetUtcNow() : null);

    static async Task<ResponseBody> ReadAsync(HttpResponseMessage response, CancellationToken deadline)
    {
        await using var body = await response.Content.ReadAsStreamAsync(deadline);
        var bytes = new byte[ResponseBytesMax];
        var count = await body.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, deadline);
        return new ResponseBody(Encoding.UTF8.GetString(bytes, 0, count));
    }

    /// <summary>Returns the body for the error text, unless it is a web page.</summary>
    static string Reason(ResponseBody body, IReadOnlyList<string> secrets) =>
        body.IsPage || string.IsNullOrWhiteSpace(body.Text) ? "" : $": {SecretMask.ToSingleLine(body.Text, secrets)}";

    /// <summary>Describes the innermost exception, because the message of the outer one may contain the URL.</summary>
    static string Describe(Exception exception) =>
        exception switch
        {
            HttpRequestException { HttpRequestError: HttpRequestError.NameResolutionError } =>
                "cannot be reached: its host name does not resolve",
            ClientTlsException => exception.Message,
            IOException => $"closed the connection during its response: {exception.Message}",
            // Also a SocketException, which HttpClient does not wrap if a connection ends right after it was made.
            _ => $"cannot be reached: {exception.GetBaseException().Message}",
        };
}

/// <summary>The beginning of a receiver's response body.</summary>
internal sealed partial record ResponseBody(string Text)
{
    /// <summary>
    /// True for a web page, which proxies and captive portals return in place of the receiver. Only the body counts:
    /// Slack sends its plain "ok" as text/html, and Twilio answers in XML.
    /// </summary>
    public bool IsPage => Page().IsMatch(Text);

    /// <summary>True for HTML or XML, which cannot come from a service that answers in JSON or plain text.</summary>
    public bool IsMarkup => Text.AsSpan().TrimStart('\uFEFF').TrimStart().StartsWith("<");

    /// <summary>The delay that Telegram and Discord ask for in the body of status 429; null for none.</summary>
    public TimeSpan? RetryAfter =>
        (Find("retry_after") ?? (Find("parameters") is JsonObject parameters ? parameters["retry_after"] : null))
            is JsonValue value
        && value.TryGetValue(out double seconds)
        && seconds is >= 0 and < 1e6
            ? TimeSpan.FromSeconds(seconds)
            : null;

    /// <summary>Returns a string property of a JSON object; null if there is none.</summary>
    public string? Field(string name) =>
        Find(name) is JsonValue value && value.TryGetValue(out string? text) ? text : null;

    public int? Number(string name) =>
        Find(name) is JsonValue value && value.TryGetValue(out int number) ? number : null;

    public bool IsTrue(string name) => Find(name) is JsonValue value && value.TryGetValue(out bool flag) && flag;

    /// <summary>A page may begin with a declaration of XML and comments, and may omit its outer elements.</summary>
    [GeneratedRegex(
        @"\A(?>[\s\uFEFF]+|<\?.*?\?>|<!--.*?-->)*<(!doctype\s+html|html|head|body|meta|script|title|h1)[\s>]",
        RegexOptions.IgnoreCase | RegexOptions.Singleline
    )]
    private static partial Regex Page();

    /// <summary>Half of an escaped pair, as in a text that was cut. .NET throws when it reads such a string.</summary>
    [GeneratedRegex(@"\\ud[89ab]..(?!\\ud[c-f])|(?<!\\ud[89ab]..)\\ud[c-f]..", RegexOptions.IgnoreCase)]
    private static partial Regex LoneSurrogate();

    JsonNode? Find(string name)
    {
        try
        {
            return JsonNode.Parse(LoneSurrogate().Replace(Text, @"\ufffd")) is JsonObject json ? json[name] : null;
        }
        catch (Exception e) when (e is JsonException or ArgumentException)
        {
            // A JsonObject reports duplicate properties only when it is read.
            return null;
        }
    }
}
