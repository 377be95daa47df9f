using System.Net;
using System.Net.Sockets;
using Primacy.Files;
using Primacy.Notifications;
using Primacy.Notifications.Http;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class Http10ReceiverTests
{
    /// <summary>Such a server reads one request, and may close the connection some time after its response.</summary>
    [Fact]
    public async Task Sender_AfterAResponseInHttp10_UsesANewConnectionForEachRequest()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var sender = new HttpSender(
            TimeSpan.FromSeconds(30),
            ClientTls.None,
            new("hook", null, TimeProvider.System)
        );

        using var first = await DeliverAsync();
        using var second = await DeliverAsync();
        using var third = await DeliverAsync();

        async Task<TcpClient> DeliverAsync()
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, $"http://{listener.LocalEndpoint}/");
            var answer = AnswerAsync(listener, TestContext.Current.CancellationToken);
            Assert.Equal(DeliveryOutcome.Accepted, await sender.SendAsync(request, []));
            return await answer;
        }
    }

    static async Task<TcpClient> AnswerAsync(TcpListener listener, CancellationToken cancellation)
    {
        var client = await listener.AcceptTcpClientAsync(cancellation);
        using var head = new StreamReader(client.GetStream(), leaveOpen: true);
        while (await head.ReadLineAsync(cancellation) is { Length: > 0 }) { }
        await client.GetStream().WriteAsync("HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n"u8.ToArray(), cancellation);
        return client;
    }
}
