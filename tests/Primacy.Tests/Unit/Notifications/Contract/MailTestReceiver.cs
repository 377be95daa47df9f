using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using MimeKit;
using Primacy.Notifications;
using Primacy.Notifications.Email;

namespace Primacy.Tests.Notifications.Contract;

/// <summary>
/// A mail server that simulates errors. <see cref="EmailTests"/> cover a real one.
/// </summary>
sealed class MailTestReceiver : ITestReceiver
{
    readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    readonly CancellationTokenSource _end = new();
    readonly ConcurrentQueue<string> _mails = new();
    readonly ConcurrentQueue<string> _commands = new();
    readonly Task _accepting;
    int _attempts;
    int _concurrency;
    int _maxConcurrency;

    public MailTestReceiver()
    {
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public ReceiverBehavior Behavior { get; set; }

    public string Secret => "s3cret-token";

    public int Attempts => Volatile.Read(ref _attempts);

    public int MaxConcurrency => Volatile.Read(ref _maxConcurrency);

    public IReadOnlyList<string> Received => [.. _mails.Select(Describe)];

    public static Task<ITestReceiver> StartAsync() => Task.FromResult<ITestReceiver>(new MailTestReceiver());

    /// <summary>All commands of all sessions, in order.</summary>
    public IReadOnlyList<string> Commands => [.. _commands];

    public ReceiverOptions Options(TimeSpan timeout) => MailOptions(timeout);

    public EmailOptions MailOptions(TimeSpan timeout) =>
        new()
        {
            Host = "127.0.0.1",
            Port = ((IPEndPoint)_listener.LocalEndpoint).Port,
            From = "primacy@example.com",
            To = ["on-call@example.com"],
            Security = SmtpSecurity.None,
            Username = "primacy",
            Password = Primacy.Notifications.ReceiverSecret.Of(Secret),
            Timeout = timeout,
        };

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        _listener.Stop();
        await _accepting;
        _end.Dispose();
        _listener.Dispose();
    }

    static string Describe(string text)
    {
        using var bytes = new MemoryStream(System.Text.Encoding.UTF8.GetBytes(text));
        using var mail = MimeMessage.Load(bytes);
        return $"{mail.Headers["X-Primacy-Incident"]} "
            + (mail.Subject!.StartsWith("[RESOLVED]", StringComparison.Ordinal) ? "resolved" : "firing");
    }

    async Task AcceptAsync()
    {
        try
        {
            while (true)
                _ = ServeAsync(await _listener.AcceptTcpClientAsync(_end.Token));
        }
        catch (OperationCanceledException) { }
    }

    async Task ServeAsync(TcpClient client)
    {
        Interlocked.Increment(ref _attempts);
        var concurrency = Interlocked.Increment(ref _concurrency);
        while (concurrency > MaxConcurrency)
            Interlocked.CompareExchange(ref _maxConcurrency, concurrency, MaxConcurrency);
        using (client)
        {
            try
            {
                await using var stream = client.GetStream();
                await HandleSessionAsync(stream, Behavior);
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                // The client has disconnected or the test has ended.
            }
        }
        Interlocked.Decrement(ref _concurrency);
    }

    async Task HandleSessionAsync(NetworkStream stream, ReceiverBehavior behavior)
    {
        using var reader = new StreamReader(stream);
        if (behavior is ReceiverBehavior.Hangs)
            await reader.ReadLineAsync(_end.Token);
        await WriteLineAsync(
            stream,
            behavior is ReceiverBehavior.RespondsUnexpectedly ? "SSH-2.0-OpenSSH_9.2" : "220 here"
        );
        while (await reader.ReadLineAsync(_end.Token) is { } line)
        {
            _commands.Enqueue(line);
            await WriteLineAsync(stream, Answer(line.ToUpperInvariant(), behavior));
            if (line.Equals("DATA", StringComparison.OrdinalIgnoreCase))
            {
                var mail = await ReadMailAsync(reader);
                _mails.Enqueue(mail);
                await WriteLineAsync(stream, "250 taken");
            }
        }
    }

    async Task<string> ReadMailAsync(StreamReader reader)
    {
        var lines = new List<string>();
        while (await reader.ReadLineAsync(_end.Token) is { } line && line != ".")
            lines.Add(line.StartsWith("..", StringComparison.Ordinal) ? line[1..] : line);
        return string.Join("\r\n", lines);
    }

    string Answer(string line, ReceiverBehavior behavior) =>
        line switch
        {
            _ when line.StartsWith("EHLO", StringComparison.Ordinal) => "250-here\r\n250 AUTH PLAIN XOAUTH2",
            _ when line.StartsWith("AUTH", StringComparison.Ordinal) && behavior is ReceiverBehavior.Rejects =>
                $"535 5.7.8 {Secret} is wrong",
            _ when line.StartsWith("AUTH", StringComparison.Ordinal) => "235 welcome",
            _ when line.StartsWith("MAIL", StringComparison.Ordinal) && behavior is ReceiverBehavior.FailsTemporarily =>
                $"451 4.3.0 busy, {Secret}",
            "DATA" => "354 go on",
            "QUIT" => "221 bye",
            _ => "250 ok",
        };

    async Task WriteLineAsync(NetworkStream stream, string line) =>
        await stream.WriteAsync(System.Text.Encoding.ASCII.GetBytes($"{line}\r\n"), _end.Token);
}
