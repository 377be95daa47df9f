using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using MailKit;
using MailKit.Net.Smtp;
using MailKit.Security;
using MimeKit;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Email;

/// <summary>Sends each notification as an e-mail, in an SMTP session of its own.</summary>
internal sealed class EmailNotifier(EmailOptions options, NotifierContext context) : IGroupNotifier
{
    const int PermanentFrom = 500;

    readonly OAuthTokenSource? _tokens = options.OAuth is { } oauth ? new(oauth, options.Timeout, context) : null;

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        var (password, error) = ("", "");
        if (options.Password is { } secret && !secret.TryRead(out password, out error))
            return new DeliveryOutcome.Rejected(error);
        using var deadline = new CancellationTokenSource(options.Timeout, context.Time);
        try
        {
            if (_tokens is not null)
            {
                var (token, failure) = await _tokens.ReadAsync();
                if (failure is not null)
                    return failure;
                password = token;
            }
            return await SendAsync(group, password, deadline.Token);
        }
        catch (Exception e) when (Outcome(e) is { } outcome)
        {
            // The token may have been revoked.
            if (e is AuthenticationException)
                _tokens?.Forget();
            return Hidden(outcome, password);
        }
    }

    public void Dispose() => _tokens?.Dispose();

    async Task<DeliveryOutcome> SendAsync(DeliveryGroup group, string password, CancellationToken deadline)
    {
        using var mail = EmailMessage.Of(group, options, context);
        using var client = new SmtpSession(options.TrustedRoots);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(options.Host, options.Port, deadline);
            client.LocalDomain = options.Hello ?? DefaultHello((IPEndPoint)socket.LocalEndPoint!);
            await client.ConnectAsync(socket, options.Host, options.Port, Security(options.Security), deadline);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
        if (options is { OAuth: not null, Username: { } mailbox })
            await client.AuthenticateAsync(new SaslMechanismOAuth2(mailbox, password), deadline);
        else if (options.Username is { } user)
            await client.AuthenticateAsync(user, password, deadline);
        try
        {
            var answer = await client.SendAsync(mail, deadline);
            context.Answered?.Invoke(Line($"SMTP 250: {answer}", password));
        }
        catch (SmtpCommandException) when (client.Refusals.Count == options.To.Count)
        {
            // Every address was refused.
            var (_, response) = client.Refusals[^1];
            return Hidden(Answered((int)response.StatusCode, response.Response), password);
        }
        await LeaveAsync(client, deadline);
        return client.Refusals is [var (address, refusal), ..]
            ? new DeliveryOutcome.Delivered(Line($"refused {address}: {refusal.Response}", password))
            : DeliveryOutcome.Accepted;
    }

    /// <summary>Ends the session. The mail has been accepted, so an error no longer matters.</summary>
    static async Task LeaveAsync(SmtpSession client, CancellationToken deadline)
    {
        try
        {
            await client.DisconnectAsync(quit: true, deadline);
        }
        catch (Exception e) when (Outcome(e) is { }) { }
    }

    /// <summary>
    /// Returns the full host name, or the address if the host has none: servers refuse short names. See
    /// https://www.rfc-editor.org/rfc/rfc5321#section-4.1.1.1.
    /// </summary>
    static string DefaultHello(IPEndPoint local)
    {
        var name = Dns.GetHostName();
        var address = local.Address.IsIPv4MappedToIPv6 ? local.Address.MapToIPv4() : local.Address;
        return name.Contains('.', StringComparison.Ordinal) ? name : address.ToString();
    }

    static SecureSocketOptions Security(SmtpSecurity security) =>
        security switch
        {
            SmtpSecurity.Implicit => SecureSocketOptions.SslOnConnect,
            SmtpSecurity.None => SecureSocketOptions.None,
            _ => SecureSocketOptions.StartTls,
        };

    /// <summary>
    /// Maps an exception to an outcome; null if neither the mail server nor the connection caused it.
    /// </summary>
    static DeliveryOutcome? Outcome(Exception exception) =>
        exception switch
        {
            SmtpCommandException command => Answered((int)command.StatusCode, command.Message),
            ServiceNotAuthenticatedException => new DeliveryOutcome.Rejected(
                "requires a login: set 'username' and 'password'"
            ),
            AuthenticationException { InnerException: SmtpCommandException command } => Answered(
                (int)command.StatusCode,
                command.Message
            ),
            AuthenticationException login => new DeliveryOutcome.Rejected($"refused the login: {login.Message}"),
            SslHandshakeException tls => new DeliveryOutcome.Failed(
                $"cannot be reached: TLS failed: {tls.GetBaseException().Message}"
            ),
            NotSupportedException => new DeliveryOutcome.Rejected("does not support STARTTLS or a login: check 'tls'"),
            OperationCanceledException => new DeliveryOutcome.Failed("did not accept the mail in time"),
            SocketException or IOException => new DeliveryOutcome.Failed($"cannot be reached: {exception.Message}"),
            CryptographicException => new DeliveryOutcome.Rejected($"has an invalid certificate: {exception.Message}"),
            ProtocolException or ServiceNotConnectedException => new DeliveryOutcome.Failed(
                $"violated the SMTP protocol: {exception.Message}"
            ),
            _ => null,
        };

    /// <summary>
    /// Maps an SMTP reply to an outcome: 4xx is temporary, 5xx permanent. See
    /// https://www.rfc-editor.org/rfc/rfc5321#section-4.2.1.
    /// </summary>
    static DeliveryOutcome Answered(int code, string response) =>
        code >= PermanentFrom
            ? new DeliveryOutcome.Rejected($"refused it with SMTP {code}: {response}")
            : new DeliveryOutcome.Failed($"responded with SMTP {code}: {response}");

    DeliveryOutcome Hidden(DeliveryOutcome outcome, string password) =>
        outcome is DeliveryOutcome.Undelivered failure
            ? failure with
            {
                Reason = Line(failure.Reason, password),
            }
            : outcome;

    /// <summary>
    /// Returns the text as one line without the password, or the login in the form of the mechanisms PLAIN and XOAUTH2.
    /// </summary>
    string Line(string text, string password) =>
        SecretMask.ToSingleLine(
            text,
            password,
            $"\0{options.Username}\0{password}",
            $"user={options.Username}\u0001auth=Bearer {password}\u0001\u0001"
        );
}

/// <summary>E-mail recipients and the mail server that delivers to them.</summary>
internal sealed record EmailOptions : ReceiverOptions
{
    const int SubmissionPort = 587;

    /// <summary>Host name or address of the mail server.</summary>
    public required string Host { get; init; }

    public required int Port { get; init; }

    public required string From { get; init; }

    public required EquatableArray<string> To { get; init; }

    public SmtpSecurity Security { get; init; }

    /// <summary>PEM file of root certificates that replace those of the system.</summary>
    public string? TrustedRoots { get; init; }

    public string? Username { get; init; }

    public ReceiverSecret? Password { get; init; }

    /// <summary>Login by OAuth 2.0 instead of a password; null for none.</summary>
    public OAuthOptions? OAuth { get; init; }

    /// <summary>Name in the greeting (EHLO); null for the host's full name or address.</summary>
    public string? Hello { get; init; }

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var server = settings.RequiredText("server");
        var (from, to) = (settings.RequiredText("from"), settings.Texts("to"));
        if (to.Count == 0 && !settings.Has("to"))
            settings.AddError("to", "'to' is required: an e-mail address, or a list of them");
        CheckAddresses(settings, from, to);
        var security = settings.OneOf("tls", "startTls", "implicit", "none") switch
        {
            "implicit" => SmtpSecurity.Implicit,
            "none" => SmtpSecurity.None,
            _ => SmtpSecurity.StartTls,
        };
        var (user, password) = (settings.Text("username"), settings.Secret("password"));
        if (password is { } && security is SmtpSecurity.None)
            settings.AddError("tls", "a password requires TLS: use 'tls: startTls', or remove the password");
        var oauth = OAuthOptions.Read(settings);
        if (settings.Has("oauth2") && password is { })
            settings.AddError("oauth2", "'oauth2' and 'password' are mutually exclusive");
        else if ((user is null) != (password is null && !settings.Has("oauth2")))
            settings.AddError(
                "username",
                "'username' and either 'password' (or 'passwordFile') or 'oauth2' must be set together"
            );
        if (oauth is { } && security is SmtpSecurity.None)
            settings.AddError("tls", "'oauth2' requires TLS: use 'tls: startTls'");
        var hello = settings.Text("hello");
        if (hello is not null && Uri.CheckHostName(hello) is UriHostNameType.Unknown)
            settings.AddError("hello", $"'hello' must be a host name such as primacy.example, got '{hello}'");
        var roots = settings.Path("ca");
        if (server is null || from is null || Split(server, settings) is not var (host, port))
            return null;
        return new EmailOptions
        {
            Host = host,
            Port = port,
            From = from,
            To = [.. to],
            Security = security,
            TrustedRoots = roots,
            Username = user,
            Password = password,
            OAuth = oauth,
            Hello = hello,
        };
    }

    public override INotifier Open(NotifierContext context) => new EmailNotifier(this, context);

    static void CheckAddresses(IReceiverSettings settings, string? from, IReadOnlyList<string> to)
    {
        foreach (var (key, address) in to.Select(address => ("to", address)).Append(("from", from ?? "")))
            if (address.Length > 0 && !MailboxAddress.TryParse(address, out _))
                settings.AddError(key, $"'{address}' is not an e-mail address");
    }

    static (string Host, int Port)? Split(string server, IReceiverSettings settings)
    {
        // A scheme without a default port shows whether a port was given.
        if (
            Uri.TryCreate($"mail://{server}", UriKind.Absolute, out var url)
            && url is { Host.Length: > 0, PathAndQuery: "" or "/", UserInfo: "" }
        )
            return (url.DnsSafeHost, url.Port > 0 ? url.Port : SubmissionPort);
        settings.AddError("server", $"'server' must be HOST or HOST:PORT such as mail.example:587, got '{server}'");
        return null;
    }
}

/// <summary>Encryption of the connection to a mail server.</summary>
internal enum SmtpSecurity
{
    /// <summary>STARTTLS within the session (port 587); a server that does not offer it is not used.</summary>
    StartTls,

    /// <summary>TLS from the first byte (port 465).</summary>
    Implicit,

    /// <summary>No encryption, for a relay on the same machine.</summary>
    None,
}
